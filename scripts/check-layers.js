// Checks that imports between the folders of src/ and sim/ only point down and that there are no cycles (docs/internals/architecture.md, Layers).
import { cruise } from 'dependency-cruiser';

// A layer may import itself and those after it.
const layers = [
  ['cli'],
  ['testing'],
  ['transfer'],
  ['backup'],
  ['node'],
  ['migrations'],
  ['console-api'],
  ['clients'],
  ['doors', 'admin', 'pg'],
  ['cluster', 'postgres-rules'],
  ['tablet'],
  ['storage'],
  ['raft'],
  ['base'],
];

// The rooms of some folders, in the same order; those in one list may import each other. `above` names the files of the folder itself
// that no room may import.
const rooms = {
  'src/cluster': {
    above: 'cluster\\.ts|view-builder\\.ts',
    levels: [
      ['reshape'],
      ['replicas'],
      ['leadership'],
      ['standby'],
      ['backup'],
      ['health'],
      ['membership'],
      ['access'],
      ['catalog'],
      ['routing'],
      ['placement'],
      ['metadata'],
      ['transport'],
      ['liveness'],
    ],
  },
  'src/doors/redis': {
    above: '[^/]+\\.ts',
    levels: [
      ['connection'],
      ['commands'],
      [
        'execution',
        'forwarding',
        'server',
        'table',
        'acl',
        'blocking',
        'eviction',
        'notifications',
        'order',
        'pubsub',
        'restore',
        'scripting',
        'search/cluster',
      ],
      [
        'keys',
        'bitmap',
        'collections',
        'geo',
        'hyperloglog',
        'search(?!/cluster)',
        'json',
        'rdb',
        'streams',
        'strings',
      ],
      ['stats'],
      ['protocol'],
    ],
  },
  'src/tablet': { levels: [['snapshots'], ['replicas'], ['flush'], ['log'], ['room'], ['peers']] },
  'src/storage': { levels: [['lsm', 'thread'], ['overlay'], ['wal']] },
  'src/pg/group': { levels: [['members'], ['failover'], ['standbys'], ['slots']] },
  sim: {
    above: '(?!swarm|focus)[^/]+\\.ts',
    levels: [['faults'], ['cluster', 'doors', 'load', 'oracles', 'transitions'], ['world']],
  },
};

const forbidden = [
  { name: 'no-cycles', severity: 'error', from: {}, to: { circular: true } },
  {
    name: 'the-product-stands-alone',
    severity: 'error',
    from: { path: '^src/', pathNot: '\\.test' },
    to: { path: '^(sim|test|bench|scripts)/|\\.test' },
  },
  {
    name: 'no-door-imports-another',
    severity: 'error',
    from: { path: '^src/doors/([^/]+)/' },
    to: { path: '^src/doors/', pathNot: '^src/doors/($1|common)/' },
  },
  {
    name: 'a-door-imports-only-its-own-old-formats',
    severity: 'error',
    from: { path: '^src/doors/([^/]+)/', pathNot: '\\.test' },
    to: { path: '^src/migrations/', pathNot: '^src/migrations/$1/' },
  },
  {
    name: 'cql-plans-know-one-format',
    severity: 'error',
    from: { path: '^src/doors/cql/(planning|session)/', pathNot: '\\.test' },
    to: { path: '^src/migrations/' },
  },
  {
    name: 'doors-common-points-down',
    severity: 'error',
    from: { path: '^src/doors/common/' },
    to: { path: '^src/(doors/(?!common/)|admin|pg)' },
  },
  {
    name: 'raft-is-pure',
    severity: 'error',
    from: { path: '^src/raft/', pathNot: '\\.test' },
    to: { pathNot: '^src/(raft|base)/' },
  },
  {
    name: 'only-node-touches-the-world',
    severity: 'error',
    from: {
      path: '^src/(raft|tablet|storage|cluster)/',
      pathNot: '(\\.test|test-support|liveness/(worker|udp-network)|storage/(store/|thread/|free-space|volume-space))',
    },
    to: { path: '^(node:)?(fs|net|dgram|child_process|timers|worker_threads)' },
  },
];
for (const [level, folders] of layers.entries()) {
  const above = layers.slice(0, level).flat();
  const beside = (folder) => folders.filter((other) => other !== folder);
  for (const folder of folders) {
    // What is replicated is converted by the door that stores it, from migrations/DOOR/: a rule above covers that.
    const banned = [...above, ...beside(folder)].filter((other) => folder !== 'doors' || other !== 'migrations');
    if (banned.length === 0) continue;
    forbidden.push({
      name: `${folder}-points-down`,
      severity: 'error',
      from: { path: `^src/${folder}/`, pathNot: '\\.test' },
      to: { path: `^src/(${banned.join('|')})/` },
    });
  }
}
for (const [folder, { above, levels }] of Object.entries(rooms)) {
  for (const [level, names] of levels.entries()) {
    const banned = [
      ...(above === undefined ? [] : [above]),
      ...levels
        .slice(0, level)
        .flat()
        .map((name) => `${name}/`),
    ];
    if (banned.length === 0) continue;
    forbidden.push({
      name: `${folder}/${names[0]}-points-down`,
      severity: 'error',
      from: { path: `^${folder}/(${names.join('|')})/`, pathNot: '\\.test' },
      to: { path: `^${folder}/(${banned.join('|')})` },
    });
  }
}

const result = await cruise(['src', 'sim'], {
  exclude: { path: '^sim/dist/' },
  ruleSet: { forbidden },
  validate: true,
  tsPreCompilationDeps: true,
  doNotFollow: { path: 'node_modules' },
  enhancedResolveOptions: { extensions: ['.ts', '.js'] },
});
const { modules, summary } = result.output;
const own = modules.filter((module) => /^(src|sim)\//.test(module.source));
if (own.length < 10 || !own.some((module) => module.dependencies.length > 0)) {
  console.error(`layers: only ${own.length} modules seen; the checker does not see the source`);
  process.exit(1);
}
for (const violation of summary.violations)
  console.error(`layers: ${violation.rule.name}: ${violation.from} -> ${violation.to}`);
console.log(`layers: ${own.length} modules, ${summary.violations.length} violations`);
process.exit(summary.violations.length === 0 ? 0 : 1);
