/**
 * A move, and where it stands. The command keeps nothing itself, so it can be killed anywhere and run again on any machine:
 *
 * 1. The publication is made first and removed last. Its comment holds the record, so whatever else a move leaves can be found from it.
 * 2. The schema and the subscription are made in one transaction. A target with the subscription has the schema.
 * 3. The slot is made only in the stage `preparing`, before the subscription is first enabled. A later one would skip changes.
 * 4. The subscription is dropped only in the stage `verified`, or when the move is abandoned.
 *
 * Publication, slot and subscription have one name. It is random, so that the subscription of an earlier move cannot take this slot.
 */
import { randomBytes } from 'node:crypto';
import { FolkmootError } from '../../../base/errors.ts';
import { block, literal, type Side } from './side.ts';

/** A regular expression for SQL. Only such names are read back, so they need no quotes. */
export const MOVE_NAME = "'^folkmoot_move_[0-9a-f]{12}$'";
/** Any number that only moves use. */
const ADVISORY_LOCK = 0x666f_6c6b_6d76;

export const START_ANEW = 'Use --abandon, drop the copy in the target, and begin again.';

export interface Move {
  readonly source: Side;
  readonly target: Side;
  readonly isForced: boolean;
  readonly allowsClients: boolean;
  readonly countsOnly: boolean;
  print(line: string): void;
}

export interface MoveRecord {
  readonly name: string;
  readonly stage: 'preparing' | 'following' | 'verified';
  /** The target, for people. */
  readonly label: string;
  /** The target by whichever node it is reached. */
  readonly identity: string;
  readonly createsDatabase: boolean;
  /** A regular expression for the slots that PostgreSQL makes for the first copy. */
  readonly copySlots?: string;
  /** Of the schemas (schema.ts). */
  readonly harmlessDifferences?: readonly string[] | undefined;
  /** In the stage `verified`: what the source held. */
  readonly verified?: { readonly digest: string; readonly countsOnly: boolean };
}

export function newMoveName(): string {
  return `folkmoot_move_${randomBytes(6).toString('hex')}`;
}

export async function readRecord(source: Side): Promise<MoveRecord | undefined> {
  const [found] = await source.rows<{ name: string; record: MoveRecord }>(
    `SELECT pubname AS name, obj_description(oid, 'pg_publication')::jsonb AS record FROM pg_publication WHERE pubname ~ ${MOVE_NAME}`,
  );
  return found && { ...found.record, name: found.name };
}

/** The tables are listed, since FOR ALL TABLES would break the updates of a later table that has no replica identity. */
export async function createPublication(source: Side, record: MoveRecord, tables: readonly string[]): Promise<void> {
  const list = tables.length === 0 ? '' : `FOR TABLE ${tables.map((table) => `ONLY ${table}`).join(', ')}`;
  const onlyOne = block(`BEGIN PERFORM pg_advisory_xact_lock(${ADVISORY_LOCK});
    IF EXISTS (SELECT FROM pg_publication WHERE pubname ~ ${MOVE_NAME}) THEN RAISE 'another move has just begun'; END IF; END`);
  await changeSource(source, `${onlyOne} CREATE PUBLICATION ${record.name} ${list}; ${comment(record)}`);
}

export async function writeRecord(source: Side, record: MoveRecord): Promise<MoveRecord> {
  await changeSource(source, comment(record));
  return record;
}

export function dropPublication(source: Side, { name }: MoveRecord): Promise<void> {
  return changeSource(source, `DROP PUBLICATION IF EXISTS ${name};`);
}

export function otherTarget({ source }: Move, { label }: MoveRecord): FolkmootError {
  return new FolkmootError(
    'CONFLICT',
    `${source.label} is being moved to another database, ${label}`,
    'Name that one in --to, also to abandon its move.',
  );
}

function comment(record: MoveRecord): string {
  return `COMMENT ON PUBLICATION ${record.name} IS ${literal(JSON.stringify(record))};`;
}

/** The source's event triggers may write to its tables, so they are kept from firing where the user has that right. */
function changeSource(source: Side, statements: string): Promise<void> {
  const withoutTriggers = block(
    'BEGIN SET LOCAL session_replication_role = replica; EXCEPTION WHEN insufficient_privilege THEN END',
  );
  return source.execute(`BEGIN; SET LOCAL lock_timeout = '30s'; ${withoutTriggers} ${statements} COMMIT;`);
}
