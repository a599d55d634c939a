/** Asks the primary's server itself for its slots: its node's report lacks the newest, and does not tell which are copied. */
import type { Duplex } from 'node:stream';
import type { Clock } from '../../../base/clock.ts';
import { IS_INVALID } from '../../server/slots.ts';
import { askThrough } from '../ask-server.ts';
import type { SlotAtStake } from '../successor.ts';

const READ = `SELECT slot_name, active, to_jsonb(s) @> '{"failover": true}' FROM pg_replication_slots s
  WHERE slot_type = 'logical' AND NOT temporary AND (${IS_INVALID}) IS NOT TRUE ORDER BY 1`;

/** Closes the stream. Null when there is no answer in time. */
export async function readPrimarySlots(
  stream: Duplex,
  majorVersion: number,
  clock: Clock,
): Promise<SlotAtStake[] | null> {
  const rows = await askThrough(() => stream, majorVersion, clock)(READ).catch(() => null);
  if (rows === null) return null;
  return rows.map(([name, active, failover]) => ({
    name: name ?? '',
    isActive: active === 't',
    isFailover: failover === 't',
  }));
}
