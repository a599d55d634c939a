/** The values of `folkmoot pg set` may be secrets, such as a key that signs tokens. Ordinary users see only the names. */
import type { ClusterStatus, PostgresStatus } from './cluster-status.ts';

const HIDDEN = '(hidden)';

export function withHiddenSettings<Status extends Pick<ClusterStatus, 'postgres' | 'postgresGroups'>>(
  status: Status,
): Status {
  const { postgres, postgresGroups } = status;
  return {
    ...status,
    ...(postgres && { postgres: hidden(postgres) }),
    ...(postgresGroups && { postgresGroups: postgresGroups.map(hidden) }),
  };
}

function hidden<Group extends PostgresStatus>(group: Group): Group {
  return { ...group, settings: Object.fromEntries(Object.keys(group.settings).map((name) => [name, HIDDEN])) };
}
