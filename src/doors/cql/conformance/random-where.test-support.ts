/** Tables, rows and WHERE by chance, each relation with what it says of a row: an answer is compared with a filter over all rows. */
import { Prng } from '../../../base/prng.ts';
import { partitionKeyBytes } from '../rows/layout.ts';
import { tokenOf, tokenToBigInt } from '../types/token.ts';

export type Row = Readonly<Record<string, number>>;

export interface RandomRelation {
  readonly text: string;
  readonly isToken: boolean;
  holds(row: Row): boolean;
}

/** Values are few, so that relations meet rows. */
const VALUES = 3;
const COMPARISONS = ['=', '<', '<=', '>', '>='] as const;
type Comparison = (typeof COMPARISONS)[number];

export class RandomTable {
  readonly partition: readonly string[];
  readonly clustering: readonly string[];
  readonly statements: readonly string[];
  readonly rows: readonly Row[];
  readonly #prng: Prng;

  constructor(name: string, seed: number, isIndexed: boolean) {
    const prng = new Prng(seed);
    this.#prng = prng;
    this.partition = ['p', 'q'].slice(0, 1 + prng.below(2));
    this.clustering = ['a', 'b', 'c'].slice(0, 1 + prng.below(3));
    const keys = [...this.partition, ...this.clustering];
    const order = this.clustering.map((column) => `${column} ${prng.pick(['ASC', 'DESC'])}`).join(', ');
    const indexed = isIndexed ? [...this.clustering, 'v'].filter(() => prng.chance(0.5)) : [];
    this.rows = keys
      .reduce<Row[]>(
        (rows, column) =>
          rows.flatMap((row) => Array.from({ length: VALUES }, (_, value) => ({ ...row, [column]: value }))),
        [{}],
      )
      .filter(() => prng.chance(0.7))
      .map((row) => ({ ...row, v: prng.below(VALUES) }));
    this.statements = [
      `CREATE TABLE ${name} (${keys.map((column) => `${column} int`).join(', ')}, v int, w int, PRIMARY KEY ((${this.partition.join(', ')}), ${this.clustering.join(', ')})) WITH CLUSTERING ORDER BY (${order})`,
      ...indexed.map((column) => `CREATE INDEX ON ${name} (${column})`),
      ...this.fill(name),
    ];
  }

  /** Makes the table hold all rows, and no others. */
  fill(name: string): string[] {
    const all = Array.from({ length: VALUES }, (_, value) => value).join(', ');
    const inserts = this.rows.map(
      (row) => `INSERT INTO ${name} (${Object.keys(row).join(', ')}) VALUES (${Object.values(row).join(', ')})`,
    );
    const everything = this.partition.map((column) => `${column} IN (${all})`).join(' AND ');
    return [`DELETE FROM ${name} WHERE ${everything}`, `BEGIN UNLOGGED BATCH ${inserts.join('; ')}; APPLY BATCH`];
  }

  /** Mostly such as name partitions, and columns in their order: others are refused, which is told quickly. */
  where(): RandomRelation[] {
    const prng = this.#prng;
    const relations: RandomRelation[] = [];
    if (prng.chance(0.9))
      relations.push(...this.partition.filter(() => prng.chance(0.95)).map((column) => this.#exact(column)));
    if (prng.chance(0.1)) relations.push(this.#token());
    for (let at = 0; at < this.clustering.length && prng.chance(0.85);) {
      const width = prng.chance(0.5) ? 1 : 1 + prng.below(this.clustering.length - at);
      relations.push(this.#clustering(this.clustering.slice(at, at + width)));
      // Now and then a column is left out, or restricted twice.
      at += prng.chance(0.9) ? width : prng.below(3);
    }
    if (prng.chance(0.15)) relations.push(this.#single('v'));
    if (relations.length === 0) relations.push(this.#exact('p'));
    return relations.sort(() => prng.below(3) - 1);
  }

  #value(): number {
    return this.#prng.below(VALUES);
  }

  #exact(column: string): RandomRelation {
    return this.#prng.chance(0.6) ? this.#compared([column], '=', false) : this.#in([column], false);
  }

  #single(column: string): RandomRelation {
    return this.#prng.chance(0.3)
      ? this.#in([column], false)
      : this.#compared([column], this.#prng.pick(COMPARISONS), false);
  }

  #clustering(columns: readonly string[]): RandomRelation {
    const inBrackets = columns.length > 1 || this.#prng.chance(0.3);
    if (this.#prng.chance(0.4)) return this.#in(columns, inBrackets);
    return this.#compared(columns, this.#prng.chance(0.5) ? '=' : this.#prng.pick(COMPARISONS), inBrackets);
  }

  #compared(columns: readonly string[], operator: Comparison, inBrackets: boolean): RandomRelation {
    const values = columns.map(() => this.#value());
    const text = inBrackets
      ? `(${columns.join(', ')}) ${operator} (${values.join(', ')})`
      : `${columns[0]} ${operator} ${values[0]}`;
    return { text, isToken: false, holds: (row) => isSo(order(row, columns, values), operator) };
  }

  #in(columns: readonly string[], inBrackets: boolean): RandomRelation {
    const alternatives = Array.from({ length: 1 + this.#prng.below(3) }, () => columns.map(() => this.#value()));
    const shown = alternatives.map((values) => (inBrackets ? `(${values.join(', ')})` : values.join(', ')));
    return {
      text: `${inBrackets ? `(${columns.join(', ')})` : columns[0]} IN (${shown.join(', ')})`,
      isToken: false,
      holds: (row) => alternatives.some((values) => order(row, columns, values) === 0),
    };
  }

  #token(): RandomRelation {
    const operator = this.#prng.pick(COMPARISONS);
    const values = this.partition.map(() => this.#value());
    const bound = token(values);
    return {
      text: `token(${this.partition.join(', ')}) ${operator} token(${values.join(', ')})`,
      isToken: true,
      holds: (row) => {
        const own = token(this.partition.map((column) => row[column] as number));
        return isSo(own < bound ? -1 : own > bound ? 1 : 0, operator);
      },
    };
  }
}

function order(row: Row, columns: readonly string[], values: readonly number[]): number {
  for (const [i, column] of columns.entries()) {
    const by = (row[column] as number) - (values[i] as number);
    if (by !== 0) return by;
  }
  return 0;
}

function isSo(by: number, operator: Comparison): boolean {
  switch (operator) {
    case '=':
      return by === 0;
    case '<':
      return by < 0;
    case '<=':
      return by <= 0;
    case '>':
      return by > 0;
    case '>=':
      return by >= 0;
  }
}

function token(values: readonly number[]): bigint {
  const parts = values.map((value) => {
    const bytes = Buffer.alloc(4);
    bytes.writeInt32BE(value);
    return bytes;
  });
  return tokenToBigInt(tokenOf(partitionKeyBytes(parts)));
}
