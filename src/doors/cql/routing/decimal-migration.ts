/**
 * Tables from before cluster version 3 have decimals in their clustering keys as these were spelled. They are migrated in place:
 *
 *  1. The schema says that the table is keyed by value, and that all its slots are `unmigrated`. Plans use the new keys from then on.
 *  2. No command is evaluated on a slot before its rows have been moved (rows/renew-keys.ts). A command that comes before the
 *     background does a piece of that work itself, and is tried again while there is more; a read gives what it has by then.
 *  3. A command that was planned with the old keys is planned again; a part of a logged batch gets the new ones (rows/older-parts.ts).
 *
 * So a slot that is done stays done, whoever leads it. What a node has done it remembers only in memory, until the schema knows.
 */

import { threshold } from '../../../base/thresholds.ts';
import { SLOT_COUNT } from '../../../cluster/view.ts';
import type { ByteKey } from '../../../storage/ordered-store.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import type { Sweep, TabletRange } from '../../common/background.ts';
import type { Budget } from '../../common/budget.ts';
import { CqlError, ErrorCode } from '../errors.ts';
import type { RowCommand, RowPage, RowRead, RowWrite } from '../rows/commands.ts';
import { headOfToken, slotOfKey, spaceBytes } from '../rows/layout.ts';
import { readRows } from '../rows/read.ts';
import { hasOlderKey, renewRow } from '../rows/renew-keys.ts';
import { tabletHead } from '../rows/tablet-keys.ts';
import type { Table } from '../schema/model.ts';
import { touchesSlots } from '../schema/slot-ranges.ts';
import { firstTokenOf } from '../types/token.ts';
import { walkRows } from './row-walk.ts';
import type { News } from './schema-news.ts';
import type { TablesBySpace } from './tables.ts';

/** Of one command. */
const PIECES_MAX = threshold('cql.migration.pieces', 16);
/** Of a command's piece: rows that are moved, and keys that are looked at. */
const ROWS_MAX = threshold('cql.migration.rows', 200);
const KEYS_MAX = threshold('cql.migration.keys', 2_000);

/** The rows from the beginning of a slot up to a key have been moved, if the transaction commits. */
export interface Piece {
  readonly space: number;
  readonly slot: number;
  readonly end: ByteKey;
  /** It has reached the end of what was asked for. */
  readonly isLast: boolean;
}

interface Progress {
  /** 1 for each slot that is done. */
  readonly done: Uint8Array;
  /** Where the work goes on in slots that are begun. */
  readonly resumed: Map<number, ByteKey>;
}

interface MigrationContext {
  readonly tables: TablesBySpace;
  requireSchema(transaction: Transaction, slotFirst: number): void;
}

type Need = readonly [table: Table, first: number, last: number];

export class DecimalMigration {
  readonly #context: MigrationContext;
  readonly #bySpace = new Map<number, Progress>();

  constructor(context: MigrationContext) {
    this.#context = context;
  }

  /** Moves rows that the command could meet. It may be evaluated if there is no piece, or the last one `isLast`. */
  prepare(transaction: Transaction, command: RowCommand, slotFirst: number): Piece[] {
    const pieces: Piece[] = [];
    for (const [{ space }, first, last] of needsOf(command)) {
      const table = this.#context.tables.tableOfSpace(space);
      const piece = table && this.piece(transaction, [table, first, last], slotFirst);
      if (piece === undefined) continue;
      const isLast = piece.isLast && pieces.length < PIECES_MAX.value;
      pieces.push({ ...piece, isLast });
      if (!isLast) break;
    }
    return pieces;
  }

  /** Undefined when these slots are done. Commands have no `budget`. */
  piece(transaction: Transaction, [table, first, last]: Need, slotFirst: number, budget?: Budget): Piece | undefined {
    const { space, unmigrated } = table;
    if (unmigrated === undefined || !touchesSlots(unmigrated, first, last)) return undefined;
    const progress = this.#bySpace.get(space);
    let slot = first;
    while (slot <= last && (progress?.done[slot] === 1 || !touchesSlots(unmigrated, slot, slot))) slot += 1;
    if (slot > last) return undefined;
    this.#context.requireSchema(transaction, slotFirst);
    const [from, end] = [progress?.resumed.get(slot) ?? tabletHead(space, slot), tabletHead(space, last + 1)];
    let [rows, keys] = [0, 0];
    const spend = (): boolean => ++keys < KEYS_MAX.value && rows < ROWS_MAX.value;
    const next = walkRows(transaction, from, end, budget ?? { spend }, (row) => {
      if (!hasOlderKey(table, row)) return;
      renewRow(transaction, table, row, slotFirst);
      rows += 1;
    });
    return { space, slot, end: next ?? end, isLast: next === undefined };
  }

  committed({ space, slot, end }: Piece): void {
    const progress = this.#bySpace.get(space) ?? { done: new Uint8Array(SLOT_COUNT), resumed: new Map() };
    this.#bySpace.set(space, progress);
    const begun = slotOfKey(end);
    progress.done.fill(1, slot, begun);
    progress.resumed.delete(slot);
    if (end > tabletHead(space, begun)) progress.resumed.set(begun, end);
  }

  /** What a command that has run out of time is told, if it may have waited for its rows to be moved. */
  delayOf(command: RowCommand): CqlError | undefined {
    // A read gives what it has after each piece.
    if (command.kind === 'read') return undefined;
    for (const [{ space, keyspace, name }, first, last] of needsOf(command)) {
      if (!touchesSlots(this.#context.tables.tableOfSpace(space)?.unmigrated ?? [], first, last)) continue;
      return new CqlError(
        ErrorCode.unavailable,
        `The decimal keys of ${keyspace}.${name} are being migrated after an upgrade, and no leader had the partition ready in time; ` +
          'nothing was done: try again, the migration goes on meanwhile',
      );
    }
    return undefined;
  }

  /** No table is being migrated, or the rows may have been replaced. */
  forget(): void {
    this.#bySpace.clear();
  }
}

/**
 * The rows of the slots that are done with this piece, if any, as a page that has more behind it. So a scan waits for no more than its
 * page needs, and no deadline passes while pieces are committed.
 */
export function readMigrated(transaction: Transaction, read: RowRead, { end }: Piece, slotFirst: number): RowPage {
  const { source, after, table } = read;
  const begun = slotOfKey(end);
  const first = after === null ? needOfRead(read)[1] : slotOfKey(spaceBytes(table.space) + after.row);
  const possible: RowRead =
    source.kind === 'partition' || first >= begun
      ? { ...read, limit: 0 }
      : { ...read, source: { ...source, last: firstTokenOf(begun) - 1n } };
  return { ...readRows(transaction, possible, slotFirst), more: true };
}

function needsOf(command: RowCommand): Need[] {
  switch (command.kind) {
    case 'read':
      return [needOfRead(command)];
    case 'write':
      return needsOfWrite(command);
    case 'stamp':
    case 'part':
      return needsOfWrite(command.write);
    case 'batch':
      // The others are for other tablets.
      return command.parts.slice(0, 1).flatMap(({ write }) => needsOfWrite(write));
    default:
      return [];
  }
}

function needOfRead({ table, source }: RowRead): Need {
  const slotOf = (token: bigint): number => slotOfKey(headOfToken(table.space, token));
  if (source.kind === 'partition') return needOfPartition({ table, partition: source.partition });
  if (source.kind === 'index' && source.partition !== null)
    return needOfPartition({ table, partition: source.partition });
  return [table, slotOf(source.first), slotOf(source.last)];
}

function needsOfWrite({ mutations, conditions }: RowWrite): Need[] {
  return [...mutations, ...(conditions === null ? [] : [conditions])].map(needOfPartition);
}

function needOfPartition({ table, partition }: { readonly table: Table; readonly partition: ByteKey }): Need {
  return [table, slotOfKey(partition), slotOfKey(partition)];
}

/** Migrates the slots that no command has asked for, and tells the schema. */
export class MigrationSweep implements Sweep {
  readonly #migration: DecimalMigration;
  readonly #tables: TablesBySpace;
  readonly #tablet: TabletRange;
  readonly #news: News;
  readonly #isHeld: () => boolean;
  readonly #told = new Set<number>();
  #table: Table | undefined;
  #piece: Piece | undefined;

  constructor(
    migration: DecimalMigration,
    tables: TablesBySpace,
    tablet: TabletRange,
    news: News,
    isHeld: () => boolean,
  ) {
    this.#isHeld = isHeld;
    this.#migration = migration;
    this.#tables = tables;
    this.#tablet = tablet;
    this.#news = news;
  }

  run(transaction: Transaction, budget: Budget): void {
    const { slotFirst, slotLast } = this.#tablet;
    const table = this.#tables.migrating.find(
      ({ space, unmigrated = [] }) => touchesSlots(unmigrated, slotFirst, slotLast) && !this.#told.has(space),
    );
    this.#table = table === undefined || this.#isHeld() ? undefined : table;
    this.#piece =
      this.#table && this.#migration.piece(transaction, [this.#table, slotFirst, slotLast], slotFirst, budget);
  }

  settle(done: boolean): boolean {
    if (!done || this.#table === undefined) return false;
    const { space } = this.#table;
    if (this.#piece !== undefined) this.#migration.committed(this.#piece);
    else {
      this.#told.add(space);
      this.#news.add([space], this.#tablet, () => this.#told.delete(space));
    }
    return true;
  }
}
