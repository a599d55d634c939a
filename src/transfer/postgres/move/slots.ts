/** The replication slots that a move has in the source: its own, and one for each table that is being copied. */
import { FolkmootError } from '../../../base/errors.ts';
import { type MoveRecord, START_ANEW } from './move.ts';
import { block, literal, Outage, type Side } from './side.ts';

const DROP_TRIES = 100;

export interface SlotState {
  /** How far the source's log is written. */
  readonly sourceLsn: string;
  /** How far the target has it safe. */
  readonly confirmedLsn: string;
  readonly isActive: boolean;
  readonly lag_bytes: number;
  readonly retained_bytes: number;
  /** Until the source gives the slot up; null without a limit. */
  readonly room_bytes: number | null;
}

/** It waits for the transactions that are open in the source. */
export async function ensureSlot(source: Side, { name }: MoveRecord): Promise<void> {
  await source.rows(`SELECT pg_create_logical_replication_slot('${name}', 'pgoutput')
    WHERE NOT EXISTS (SELECT FROM pg_replication_slots WHERE slot_name = '${name}')`);
  // The session of a run that was killed may still be making it, and would take it along if it failed.
  const made = await source.rows(
    `SELECT FROM pg_replication_slots WHERE slot_name = '${name}' AND confirmed_flush_lsn IS NOT NULL`,
  );
  if (made.length === 0) throw new Outage('UNAVAILABLE', "the source's open transactions to end", 'End them.');
}

export async function hasSlot(source: Side, record: MoveRecord): Promise<boolean> {
  return (await source.rows(`SELECT FROM pg_replication_slots WHERE ${ownSlot(record)}`)).length > 0;
}

/** Throws if the slot is lost. */
export async function readSlot(source: Side, record: MoveRecord): Promise<SlotState> {
  const [slot] = await source.rows<SlotState>(`
    SELECT now AS "sourceLsn", confirmed_flush_lsn AS "confirmedLsn", active AS "isActive", safe_wal_size AS room_bytes,
      greatest(now - confirmed_flush_lsn, 0) AS lag_bytes, (SELECT max(now - restart_lsn) FROM ${slotsOf(record)}) AS retained_bytes
    FROM pg_replication_slots, pg_current_wal_flush_lsn() now WHERE ${ownSlot(record)} AND wal_status <> 'lost'`);
  if (slot !== undefined) return slot;
  throw new FolkmootError(
    'CONFLICT',
    `the source has lost the slot ${record.name}, as after a failover or beyond max_slot_wal_keep_size, so changes are missing`,
    START_ANEW,
  );
}

export function dropSlots(source: Side, record: MoveRecord): Promise<void> {
  const slots = slotsOf(record);
  return source.execute(
    block(`BEGIN FOR try IN 1..${DROP_TRIES} LOOP BEGIN
      PERFORM pg_terminate_backend(active_pid) FROM ${slots} AND active;
      PERFORM pg_drop_replication_slot(slot_name) FROM ${slots};
      RETURN;
    EXCEPTION WHEN object_in_use OR undefined_object OR insufficient_privilege THEN
      IF try = ${DROP_TRIES} THEN RAISE; END IF;
      PERFORM pg_sleep(0.1);
    END; END LOOP; END`),
  );
}

/** For WHERE. A copy of the database on the same server has the record too. */
function ownSlot({ name }: MoveRecord): string {
  return `slot_name = '${name}' AND database = current_database()`;
}

/** For FROM. */
function slotsOf({ name, copySlots }: MoveRecord): string {
  return `pg_replication_slots WHERE database = current_database()
    AND (slot_name = '${name}' OR slot_name ~ ${copySlots === undefined ? 'NULL' : literal(copySlots)})`;
}
