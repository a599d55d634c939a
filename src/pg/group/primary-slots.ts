/** Asks the primary's server itself for its slots: its node's report lacks the newest, and does not tell which are copied. */
import type { Duplex } from 'node:stream';
import type { Clock } from '../../base/clock.ts';
import { ownParameters } from '../../base/postgres-own-session.ts';
import { IS_INVALID } from '../server/slots.ts';
import { WireClient } from '../server/wire-client.ts';
import type { SlotAtStake } from './successor.ts';

const ANSWER_MS = 2_000;
const READ = `SELECT slot_name, active, to_jsonb(s) @> '{"failover": true}' FROM pg_replication_slots s
  WHERE slot_type = 'logical' AND NOT temporary AND (${IS_INVALID}) IS NOT TRUE ORDER BY 1`;

/** Closes the stream. Null when there is no answer in time. */
export async function readPrimarySlots(
  stream: Duplex,
  majorVersion: number,
  clock: Clock,
): Promise<SlotAtStake[] | null> {
  const timer = clock.after(ANSWER_MS, () => stream.destroy());
  try {
    const client = await WireClient.open(stream, { ...ownParameters(majorVersion), database: 'postgres' });
    const rows = await client.query(READ);
    client.terminate();
    return rows.map(([name, active, failover]) => ({
      name: name ?? '',
      isActive: active === 't',
      isFailover: failover === 't',
    }));
  } catch {
    return null;
  } finally {
    timer.cancel();
    stream.destroy();
  }
}
