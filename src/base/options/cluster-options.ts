/** The cluster that a node forms or joins. */
import { LOCAL, type OptionSpec, START } from './option-spec.ts';

export const CLUSTER_OPTIONS = {
  join: {
    group: 'Cluster',
    type: 'list',
    default: [],
    placeholder: 'HOST,...',
    description:
      'Seed nodes (HOST or HOST:PEER-PORT): all initial members, this node included, or members of the cluster to join. Without it the node forms its own cluster.',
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
    description: 'How many nodes to start.',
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
    description: 'Number of tablets (shards) of a new cluster. 0: four per initial node.',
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
      'Replicas of each tablet in a new cluster, reached as nodes join; `folkmoot replication-factor` changes it later. A majority of them must be up; an even number survives no more than the odd one below.',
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
      'Rebalance replicas and leaders to a node once it has been up this long; 0 disables it. Use the same value on all nodes.',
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
      'Rebuild the replicas of a node elsewhere once it has been dead this long; 0 disables it. Use the same value on all nodes.',
    commands: LOCAL,
    reloadable: false,
  },
  'auto-init': {
    group: 'Cluster',
    type: 'boolean',
    default: false,
    placeholder: '',
    description:
      'Instead of `folkmoot init`: the first node of --join forms the cluster, with --superuser, once all of them answer and none belongs to one.',
    commands: START,
    reloadable: false,
  },
} as const satisfies Record<string, OptionSpec>;
