/** The settings of a PostgreSQL group that wait for a restart. */
import { type PostgresStatus, pendingSettingsOf } from '../../src/admin/cluster-status.ts';
import { listed } from '../format.ts';

export function PendingSettings({ servers }: Pick<PostgresStatus, 'servers'>) {
  const pending = pendingSettingsOf({ servers });
  if (pending.length === 0) return null;
  return (
    <p class="notice warning">
      {pending.map(({ setting, names }) => (
        <span key={setting}>
          <code>{setting}</code> is pending on {listed(names)}.{' '}
        </span>
      ))}
      Run <code>folkmoot pg restart</code> to restart the servers one by one.
    </p>
  );
}
