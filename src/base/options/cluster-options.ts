/** The cluster that a node forms or joins. */
import { LOCAL, type OptionSpec, START } from './option-spec.ts';

export const CLUSTER_OPTIONS = {
  join: {
    group: 'Cluster',
    type: 'list',
    default: [],
    placeholder: 'HOST,...',
    description:
      'The nodes to contact at the start, each as HOST or HOST:PEER-PORT. For a new cluster, list all its nodes, including this one. To join an existing cluster, list some of its members. Without this option the node forms a cluster of its own.',
    commands: START,
    reloadable: false,
  },
  nodes: {
    group: 'Cluster',
    type: 'integer',
    default: 3,
    min: 1,
    max: 9,
    placeholder: 'N',
    description:
      'How many nodes to start. Without it, `up` on an existing --data directory starts all the nodes stored there.',
    commands: ['up', 'verify'],
    reloadable: false,
    flagOnly: true,
  },
  tablets: {
    group: 'Cluster',
    type: 'integer',
    default: 0,
    min: 0,
    max: 2_000,
    placeholder: 'N',
    description:
      'How many tablets a new cluster begins with. A tablet is a shard: a part of the Redis and CQL data that has its own replicas and leader. 0 means four tablets per initial node.',
    commands: LOCAL,
    reloadable: false,
  },
  'replication-factor': {
    group: 'Cluster',
    type: 'integer',
    default: 3,
    min: 1,
    max: 7,
    placeholder: 'N',
    description:
      'How many replicas each tablet of a new cluster gets, once there are enough nodes. `folkmoot replication-factor` changes it later. A majority of the replicas must be up, so an even number survives no more failures than the odd number below it.',
    commands: LOCAL,
    reloadable: false,
  },
  'balance-after-ms': {
    group: 'Cluster',
    type: 'integer',
    default: 30_000,
    min: 0,
    max: 86_400_000,
    placeholder: 'MS',
    description:
      'How long a node must have been up before replicas and leaders are moved to it. 0 turns off rebalancing, and also automatic splits and merges. Use the same value on all nodes.',
    commands: LOCAL,
    reloadable: false,
  },
  'split-bytes': {
    group: 'Cluster',
    type: 'bytes',
    default: 1024 ** 3,
    min: 0,
    max: 1024 ** 4,
    placeholder: 'BYTES',
    description:
      'Split a tablet when it grows beyond this size. From 1,000 tablets on, the size doubles with each further 100. With 0, tablets are split and merged only by `folkmoot tablets`. Use the same value on all nodes.',
    commands: LOCAL,
    reloadable: false,
  },
  'merge-after-ms': {
    group: 'Cluster',
    type: 'integer',
    default: 3_600_000,
    min: 0,
    max: 7 * 86_400_000,
    placeholder: 'MS',
    description:
      'How old tablets must be before they are merged automatically. Only small tablets with little traffic are merged.',
    commands: LOCAL,
    reloadable: false,
  },
  'heal-after-ms': {
    group: 'Cluster',
    type: 'integer',
    default: 600_000,
    min: 0,
    max: 7 * 86_400_000,
    placeholder: 'MS',
    description:
      'How long a node must have been down before its replicas are rebuilt on other nodes. 0 turns this off. Use the same value on all nodes.',
    commands: LOCAL,
    reloadable: false,
  },
  'redis-keys': {
    group: 'Cluster',
    type: 'choice',
    default: 'spread',
    choices: ['spread', 'together'],
    placeholder: 'HOW',
    description:
      'Where a new cluster keeps the keys of Redis database 0. `spread` distributes them over all tablets, as Redis Cluster does. `together` keeps them on one tablet, so that one command can use any keys, as on a single Redis.',
    commands: ['up', 'start', 'init'],
    reloadable: false,
  },
  'sentinel-names': {
    group: 'Cluster',
    type: 'list',
    default: ['mymaster'],
    placeholder: 'NAME,...',
    description:
      'The master names that Sentinel clients may ask for on --sentinel-port. Use the same names on all nodes.',
    commands: LOCAL,
    reloadable: false,
  },
  'hold-cluster-version': {
    group: 'Cluster',
    type: 'integer',
    default: 7,
    min: 3,
    max: 7,
    placeholder: 'N',
    description:
      'During an upgrade, keep the cluster version at N until you run `folkmoot upgrade finish`. While the version is 6, the nodes can return to release 0.6. A value below the version of the cluster is ignored. Use the same value on all nodes.',
    commands: LOCAL,
    reloadable: false,
  },
  'auto-init': {
    group: 'Cluster',
    type: 'boolean',
    default: false,
    placeholder: '',
    description:
      'Form the cluster without `folkmoot init`. The first node in --join does so, with the user from --superuser, once all listed nodes answer and none of them belongs to a cluster.',
    commands: START,
    reloadable: false,
  },
} as const satisfies Record<string, OptionSpec>;
