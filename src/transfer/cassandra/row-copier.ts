/**
 * A row of the source as statements that write it with its write times and times to live. They have the same effect however often they
 * are sent. Parts of collections that the target has and the source has not are removed, unless they are newer than all of the source's.
 */

import {
  type Cell,
  packCollection,
  packFields,
  splitCollection,
  splitFields,
} from '../../doors/cql/types/composite.ts';
import { fourBytes } from '../../doors/cql/types/functions/native.ts';
import type { RawStatement } from './raw-connection.ts';
import { namesOf, ofKind, type SourceColumn, type SourceTable } from './source-schema.ts';

/** The values for `USING TIMESTAMP ? AND TTL ?`. Unset where the source does not tell. */
type Times = readonly [stamp: Buffer | undefined, ttl: Buffer | undefined];

const UNKNOWN: Times = [undefined, undefined];
const USING = 'USING TIMESTAMP ? AND TTL ?';

interface Key {
  readonly columns: readonly SourceColumn[];
  readonly values: readonly Cell[];
}

/** The first row that a query finds in the target. */
export type ReadTarget = (text: string, values: readonly Cell[]) => Promise<readonly Cell[] | undefined>;

export class RowCopier {
  readonly select: string;
  readonly #table: SourceTable;
  /** Where a column's value stands in a row; its write time and time to live follow, if it is among `#timed`. */
  readonly #places = new Map<SourceColumn, number>();
  readonly #timed: ReadonlySet<SourceColumn>;
  /** What stands for `UNKNOWN` in a row that is inserted: now, and the chosen TTL. */
  readonly #assumed: Times;

  /** `hasPartTimes`: the source tells the times of elements, as Cassandra does since 5.0. */
  constructor(table: SourceTable, hasPartTimes: boolean, unknownTtl_s: number) {
    this.#assumed = [undefined, fourBytes(unknownTtl_s)];
    this.#table = table;
    const others = table.isCounter ? [] : [...ofKind(table.columns, 'static'), ...ofKind(table.columns, 'regular')];
    this.#timed = new Set(others.filter(({ parts }) => hasPartTimes || parts === null));
    const selectors: string[] = [];
    for (const column of table.columns) {
      this.#places.set(column, selectors.push(column.name) - 1);
      if (this.#timed.has(column)) selectors.push(`WRITETIME(${column.name})`, `TTL(${column.name})`);
    }
    this.select = `SELECT ${selectors.join(', ')} FROM ${table.qualified}`;
  }

  /**
   * `before`: the row before it in its page. What is static goes with the first row of a partition. `read`: null where the target's table
   * was empty.
   */
  async statements(
    row: readonly Cell[],
    before: readonly Cell[] | undefined,
    read: ReadTarget | null,
  ): Promise<RawStatement[]> {
    const { columns } = this.#table;
    const partition = ofKind(columns, 'partition_key');
    const clustering = ofKind(columns, 'clustering');
    const keyOf = (parts: readonly SourceColumn[], cells = row): Key => ({
      columns: parts,
      values: parts.map((column) => this.#cell(cells, column)),
    });
    const isFirst =
      before === undefined || !packFields(keyOf(partition).values).equals(packFields(keyOf(partition, before).values));
    const statics = isFirst ? await this.#writes(row, keyOf(partition), ofKind(columns, 'static'), read) : [];
    // None in a partition without rows; not all in some rows of COMPACT STORAGE.
    const given = clustering.filter((column) => this.#cell(row, column) !== null);
    if (given.length === 0 && clustering.length > 0) return statics;
    const key = keyOf([...partition, ...given]);
    const writes = await this.#writes(row, key, ofKind(columns, 'regular'), read);
    if (writes.length === 0 && !this.#table.isCounter) writes.push(this.#insert(key, [], [], UNKNOWN));
    return [...statics, ...writes];
  }

  /** No query tells the TTL of a row that has only its key, nor, before Cassandra 5.0, that of an unfrozen collection. */
  hasUnknownTtl(row: readonly Cell[]): boolean {
    const { columns, isCounter } = this.#table;
    if (isCounter) return false;
    const given = columns.filter((column) => this.#cell(row, column) !== null);
    if (given.some((column) => column.parts !== null && !this.#timed.has(column))) return true;
    const isRow = ofKind(given, 'clustering').length > 0 || ofKind(columns, 'clustering').length === 0;
    return isRow && ofKind(given, 'regular').length === 0;
  }

  #cell(row: readonly Cell[], column: SourceColumn, offset = 0): Cell {
    return row[(this.#places.get(column) as number) + offset] ?? null;
  }

  async #writes(
    row: readonly Cell[],
    key: Key,
    columns: readonly SourceColumn[],
    read: ReadTarget | null,
  ): Promise<RawStatement[]> {
    const inParts = columns.filter(
      (each) => each.parts !== null && this.#timed.has(each) && this.#cell(row, each) !== null,
    );
    const heldRow =
      read === null || inParts.length === 0
        ? undefined
        : await read(`SELECT ${namesOf(inParts)} FROM ${this.#table.qualified} ${whereOf(key)} LIMIT 1`, key.values);
    const together = new Map<string, { times: Times; values: (Cell | undefined)[] }>();
    const apart: RawStatement[][] = [];
    for (const [at, column] of columns.entries()) {
      const value = this.#cell(row, column);
      if (value === null) continue;
      const all = this.#timesOf(row, column);
      const known = all.filter((each) => each !== UNKNOWN);
      const [times = UNKNOWN] = known;
      const held = heldRow?.[inParts.indexOf(column)] ?? null;
      // An assignment would be joined with the parts in the target that have its stamp or a later one.
      if (this.#table.isCounter) apart.push(this.#counter(key, column, value));
      else if (held !== null || known.some((each) => nameOf(each) !== nameOf(times)))
        apart.push(this.#partByPart(key, column, value, all, held));
      else {
        const group = together.get(nameOf(times)) ?? { times, values: columns.map((): Cell | undefined => undefined) };
        together.set(nameOf(times), group);
        group.values[at] = value;
      }
    }
    return [
      ...Array.from(together.values(), ({ times, values }) => this.#insert(key, columns, values, times)),
      ...apart.flat(),
    ];
  }

  /** The times of the value, or of each of its parts. */
  #timesOf(row: readonly Cell[], column: SourceColumn): Times[] {
    if (!this.#timed.has(column)) return [];
    const [stamp, ttl] = [this.#cell(row, column, 1), this.#cell(row, column, 2)];
    if (column.parts === null) return [timesOf(stamp, ttl)];
    const ttls = listWithNulls(ttl);
    return listWithNulls(stamp).map((each, at) => timesOf(each, ttls[at] ?? null));
  }

  #insert(
    key: Key,
    columns: readonly SourceColumn[],
    values: readonly (Cell | undefined)[],
    times: Times,
  ): RawStatement {
    const all = [...key.columns, ...columns];
    const text = `INSERT INTO ${this.#table.qualified} (${namesOf(all)}) VALUES (${all.map(() => '?').join(', ')}) ${USING}`;
    return { text, values: [...key.values, ...values, ...(times === UNKNOWN ? this.#assumed : times)] };
  }

  #counter(key: Key, { name }: SourceColumn, value: Buffer): RawStatement[] {
    const { qualified } = this.#table;
    return [
      ofRow(key, `DELETE ${name} FROM ${qualified}`),
      ofRow(key, `UPDATE ${qualified} SET ${name} = ${name} + ?`, value),
    ];
  }

  /** `held`: what the target has in the column. */
  #partByPart(key: Key, column: SourceColumn, value: Buffer, all: readonly Times[], held: Cell): RawStatement[] {
    const { name, parts } = column;
    const { qualified } = this.#table;
    const update = (assignment: string, times: Times, part: Cell): RawStatement =>
      ofRow(key, `UPDATE ${qualified} ${USING} SET ${assignment}`, ...times, part);
    const known = all.filter((each) => each !== UNKNOWN).sort(byStamp);
    const [oldest = UNKNOWN, newest = UNKNOWN] = [known[0], known.at(-1)];
    // An assignment removes what is older than the oldest part, and its tombstone covers none of them. Other parts have to be named.
    const clear = update(`${name} = ?`, oldest, null);
    if (Array.isArray(parts)) {
      const heldFields = held === null ? [] : splitFields(held, parts.length);
      const write = (field: Cell, at: number): RawStatement | [] => {
        const assignment = `${name}.${parts[at]} = ?`;
        if (field !== null) return update(assignment, all[at] ?? UNKNOWN, field);
        return heldFields[at] ? update(assignment, newest, null) : [];
      };
      return [clear, ...splitFields(value, parts.length).flatMap(write)];
    }
    const width = parts === 'entries' ? 2 : 1;
    const items = splitCollection(value, width);
    const add = (_: unknown, at: number): RawStatement =>
      update(`${name} = ${name} + ?`, all[at] ?? UNKNOWN, packCollection(1, items.slice(at * width, (at + 1) * width)));
    const additions = Array.from({ length: items.length / width }, add);
    const gone = toRemove(column, items, held === null ? [] : splitCollection(held, width));
    if (gone.length === 0) return [clear, ...additions];
    return [clear, update(`${name} = ${name} - ?`, newest, packCollection(gone.length, gone)), ...additions];
  }
}

/** Elements or keys. Those of a list go altogether, also its own of an attempt before: else it would have them twice. */
function toRemove({ type, parts }: SourceColumn, items: readonly Buffer[], held: readonly Buffer[]): Buffer[] {
  if (type.startsWith('list<')) return [...items, ...held];
  const isKey = (_: Buffer, at: number): boolean => parts !== 'entries' || at % 2 === 0;
  const kept = new Set(items.filter(isKey).map((item) => item.latin1Slice()));
  return held.filter(isKey).filter((item) => !kept.has(item.latin1Slice()));
}

function ofRow(key: Key, start: string, ...values: readonly (Cell | undefined)[]): RawStatement {
  return { text: `${start} ${whereOf(key)}`, values: [...values, ...key.values] };
}

function whereOf({ columns }: Key): string {
  return `WHERE ${columns.map(({ name }) => `${name} = ?`).join(' AND ')}`;
}

function byStamp([a]: Times, [b]: Times): number {
  return Number((a as Buffer).readBigInt64BE() - (b as Buffer).readBigInt64BE());
}

function timesOf(stamp: Cell, ttl: Cell): Times {
  // A time to live of 0 would be for ever.
  return stamp === null ? UNKNOWN : [stamp, fourBytes(ttl === null ? 0 : Math.max(1, ttl.readInt32BE()))];
}

function nameOf([stamp, ttl]: Times): string {
  return `${stamp?.latin1Slice()}${ttl?.latin1Slice()}`;
}

function listWithNulls(list: Cell): Cell[] {
  return list === null ? [] : splitFields(list.subarray(4), list.readInt32BE());
}
