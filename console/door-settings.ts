/** The settings of the Redis and CQL doors that hold for the whole cluster. They go through the doors, with the user's rights. */
import type { DoorName } from '../src/admin/console-api.ts';
import { shellLine } from '../src/base/shell-line.ts';
import type { Action } from './actions.ts';
import { query, redis, rowsOf } from './pages/data/queries.ts';
import { bytesOf } from './redis-text.ts';

export const REDIS_SETTINGS = [
  'maxmemory',
  'maxmemory-policy',
  'maxmemory-samples',
  'lfu-log-factor',
  'lfu-decay-time',
  'notify-keyspace-events',
  'keyspace-events-scope',
  'pipeline-order',
  'failover-errors',
];

export interface DoorSetting {
  readonly door: DoorName;
  readonly name: string;
  readonly value: string;
}

export async function loadSettings(): Promise<DoorSetting[]> {
  const [flat, { rows }] = await Promise.all([
    redis<string[]>('0', 'CONFIG', 'GET', ...REDIS_SETTINGS),
    rowsOf('cql', { text: "SELECT value FROM system_views.settings WHERE name = 'write_order'" }),
  ]);
  return [
    ...REDIS_SETTINGS.map((name) => ({ door: 'redis' as const, name, value: flat[flat.indexOf(name) + 1] ?? '' })),
    { door: 'cql', name: 'write_order', value: String(rows[0]?.[0]) },
  ];
}

export function changeSetting({ door, name, value: initial }: DoorSetting, changed: () => void): Action {
  const update = (value: string): string =>
    `UPDATE system_views.settings SET value = '${value.replaceAll("'", "''")}' WHERE name = '${name}'`;
  const mayEvict = name === 'maxmemory' || name === 'maxmemory-policy';
  return {
    title: `Change ${name}`,
    effect: `It applies to all nodes at once.${mayEvict ? ' Unless the policy is noeviction, keys beyond maxmemory are deleted.' : ''}`,
    fields: [{ name: 'value', label: 'Value', initial, isOptional: true }],
    ...(mayEvict && { confirmation: name }),
    command: ({ value = '' }) =>
      door === 'cql' ? shellLine('cqlsh', '-e', update(value)) : shellLine('redis-cli', 'CONFIG', 'SET', name, value),
    button: {
      verb: 'Change',
      async run({ value = '' }) {
        const asked = door === 'cql' ? { text: update(value) } : { words: ['CONFIG', 'SET', name, bytesOf(value)] };
        await query(door, { ...asked, write: true });
        changed();
        return `${name} is changed.`;
      },
    },
  };
}
