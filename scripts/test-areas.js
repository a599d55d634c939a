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
