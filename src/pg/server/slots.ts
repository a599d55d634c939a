/** The replication slots of a running server. Columns that older versions lack are read through JSON. */
import type { Row, Slot } from './local-server.ts';
import type { Sessions } from './sessions.ts';

/** Standbys can copy logical slots from this version on. */
export const SLOT_COPIES_SINCE = 17;
/** A physical slot whose standby is away for longer is made anew, so that it holds back neither log nor VACUUM. */
const AWAY = '10 s';
const MEMBER_SLOT = /^folkmoot_n\d+$/;

/** A standby cannot drop the copies that it keeps; they follow the new primary. */
export const DROP_SLOTS = `SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots s
  WHERE NOT active AND NOT temporary AND NOT to_jsonb(s) @> '{"synced": true}'`;

/** Of the row `s` of pg_replication_slots. */
export const IS_INVALID = "wal_status = 'lost' OR to_jsonb(s) ->> 'invalidation_reason' IS NOT NULL";

/** From version 19 on, the first logical slot raises the level in effect, while the setting stays `replica`. */
export const WAL_LEVEL = "coalesce(current_setting('effective_wal_level', true), current_setting('wal_level'))";

/** REPACK (CONCURRENTLY) raises the level by a temporary slot. Slots for members would restart all their receivers, twice. */
const HAS_LASTING_SLOT = "EXISTS (SELECT FROM pg_replication_slots WHERE slot_type = 'logical' AND NOT temporary)";

/**
 * A standby keeps its copy of a slot only once the consumer has passed a newer record of the running transactions. PostgreSQL writes
 * one by itself at most every 15 seconds.
 */
export const HASTEN_COPIES =
  'SELECT pg_log_standby_snapshot() FROM pg_replication_slots WHERE failover AND active LIMIT 1';

export function memberSlot(node: number): string {
  return `folkmoot_n${node}`;
}

export async function logicalSlots(sessions: Sessions): Promise<Slot[]> {
  const rows = await ask(
    sessions,
    `SELECT slot_name, database, plugin, active,
      CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_lsn() END - restart_lsn,
      ${IS_INVALID}
    FROM pg_replication_slots s WHERE slot_type = 'logical' AND NOT temporary
      AND (NOT pg_is_in_recovery() OR to_jsonb(s) @> '{"synced": true}') ORDER BY 1`,
  );
  return rows.map(([name, database, plugin, active, retained, invalid]) => ({
    name: name ?? '',
    database: database ?? '',
    plugin: plugin ?? '',
    isActive: active === 't',
    retained_bytes: Math.max(0, Number(retained ?? 0)),
    isInvalid: invalid === 't',
  }));
}

/** For a primary of `SLOT_COPIES_SINCE` or newer. Resolves with those that it has: none without logical decoding. */
export async function keepMemberSlots(sessions: Sessions, names: readonly string[]): Promise<string[]> {
  const [[isDecoding, free] = []] = await ask(
    sessions,
    `SELECT current_setting('wal_level') = 'logical' OR ${HAS_LASTING_SLOT},
    current_setting('max_replication_slots')::int - (SELECT count(*) FROM pg_replication_slots)`,
  );
  const wanted = isDecoding === 't' ? names : [];
  const rows = await ask(
    sessions,
    `SELECT slot_name, active,
      invalidation_reason IS NOT NULL OR restart_lsn IS NOT NULL AND inactive_since < now() - interval '${AWAY}'
    FROM pg_replication_slots WHERE slot_type = 'physical' AND slot_name ~ '${MEMBER_SLOT.source}'`,
  );
  const kept = new Set<string>();
  let room = Number(free);
  for (const [found, active, isStale] of rows) {
    const name = found ?? '';
    if (active === 't' || (wanted.includes(name) && isStale !== 't')) kept.add(name);
    else {
      await ask(sessions, `SELECT pg_drop_replication_slot('${name}')`);
      room += 1;
    }
  }
  for (const name of wanted.filter((each) => !kept.has(each)).slice(0, Math.max(0, room))) {
    await ask(sessions, `SELECT pg_create_physical_replication_slot('${name}')`);
    kept.add(name);
  }
  return wanted.filter((name) => kept.has(name));
}

/** A catalog that a user has locked must not hold up the other questions of the session. */
function ask(sessions: Sessions, sql: string): Promise<readonly Row[]> {
  return sessions.look(`SET LOCAL lock_timeout = '20ms'; ${sql}`);
}
