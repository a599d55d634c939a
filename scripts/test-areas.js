/** The folders of test/ whose files start nodes. Its other folders have what they share, and tests that run in one process. */
export const END_TO_END_AREAS = [
  'backup',
  'cluster',
  'cql',
  'operations',
  'package',
  'postgres-gateway',
  'postgres-servers',
  'redis',
  'security',
  'upgrades',
];

/** Long tests that only compute and read no real clock, so that they show the same however little of the processor they get. */
export const MODELS = [
  'sim/backup-reshapes.slow.test.ts',
  'sim/lasting-faults.slow.test.ts',
  'sim/simulator.slow.test.ts',
  'src/cluster/placement/planner.slow.test.ts',
  'src/pg/group/group-model.slow.test.ts',
];
