/** A table by chance, with its key, types, indexes and views, and statements on it. */
import { Prng } from '../../../base/prng.ts';

const VALUES: Readonly<Record<string, readonly string[]>> = {
  int: ['-1', '0', '7'],
  text: ["'a'", "'ab'", "'ä'"],
  varint: ['-300', '1', '99999999999999999999'],
  double: ['-0.5', '1.5', '1e30'],
  timestamp: ['-1', '0', "'2020-02-29 12:00:00+0000'"],
  date: ["'1969-12-31'", "'1970-01-01'", "'2100-01-01'"],
  blob: ['0x00', '0x0000', '0xff'],
  'frozen<list<int>>': ['[1]', '[1, 2]', '[2]'],
  'frozen<tuple<int, text>>': ["(1, 'a')", "(1, 'b')", "(2, 'a')"],
};

interface Shape {
  readonly name: string;
  readonly partition: readonly string[];
  readonly clustering: readonly string[];
}

export class RandomTable {
  /** Statements that make it. */
  readonly schema: string[] = [];
  readonly #prng: Prng;
  readonly #base: Shape;
  readonly #isCompact: boolean;
  readonly #shapes: Shape[];
  readonly #others: readonly string[];
  readonly #types = new Map<string, string>();

  constructor(seed: number) {
    this.#prng = new Prng(seed);
    const kind = ['views', 'indexes', 'compact', 'attached'][seed % 4];
    const partition = ['p', 'q'].slice(0, 1 + this.#prng.below(2));
    const clustering = ['a', 'b', 'c'].slice(0, this.#prng.below(4));
    this.#base = { name: `t${seed}`, partition, clustering };
    this.#shapes = [this.#base];
    this.#isCompact = kind === 'compact';
    const statics = clustering.length > 0 && (kind === 'indexes' || kind === 'attached') ? this.#one([[], ['s']]) : [];
    this.#others = this.#isCompact && clustering.length > 0 ? ['v'] : ['v', 'w', ...statics];
    for (const column of [...partition, ...clustering, ...this.#others])
      this.#types.set(column, this.#one(Object.keys(VALUES)));
    const columns = [...this.#types]
      .map(([name, type]) => `${name} ${type}${name === 's' ? ' STATIC' : ''}`)
      .join(', ');
    const compact = kind === 'compact' ? ' AND COMPACT STORAGE' : '';
    this.schema.push(
      `CREATE TABLE ${this.#base.name} (${columns}, ${keyOf(this.#base)}) ${this.#options(this.#base)}${compact}`,
    );
    if (kind === 'views') for (const added of [[], ['v']]) this.#addView(added);
    else if (kind !== 'compact') this.#addIndexes(kind === 'attached' ? " USING 'sai'" : '');
  }

  /** A command of a script. */
  next(): string {
    const { name, partition, clustering } = this.#base;
    const given = this.#isCompact && this.#prng.below(4) === 0 ? 1 + this.#prng.below(2) : clustering.length;
    const key = [...partition, ...clustering.slice(0, given)];
    const column = this.#one(this.#others);
    const all = [...key, ...this.#others];
    const row = (): string => (column === 's' ? partition : key).map((part) => this.#exact(part)).join(' AND ');
    const kind = this.#prng.below(20);
    if (kind < 5)
      return `> INSERT INTO ${name} (${all.join(', ')}) VALUES (${all.map((part) => this.#value(part)).join(', ')})`;
    if (kind < 8) return `> UPDATE ${name} SET ${column} = ${this.#value(column)} WHERE ${row()}`;
    if (kind < 9) return `> DELETE ${column} FROM ${name} WHERE ${row()}`;
    if (kind < 10) return `> DELETE FROM ${name} WHERE ${this.#slice(this.#base)}`;
    if (kind < 11)
      return `> UPDATE ${name} SET v = ${this.#value('v')} WHERE ${row()} IF v ${this.#one(['=', '!=', '<'])} ${this.#value('v')}`;
    if (kind < 14) return this.#shapedSelect(this.#one(this.#shapes));
    return `${this.#one(['>', '# 2'])} ${this.#select(this.#one(this.#shapes))}`;
  }

  /** Groups, orders, distinct partitions, ranges of tokens, and the metadata of a prepared statement. */
  #shapedSelect(shape: Shape): string {
    const { name, partition, clustering } = shape;
    const prefix = clustering.slice(0, this.#prng.below(4));
    const limit = this.#one(['', '', 'LIMIT 3']);
    const limits = `${this.#one(['', '', 'PER PARTITION LIMIT 2'])} ${limit}`;
    const tokens = `token(${partition}) ${this.#one(['<', '<=', '>', '>='])} token(${partition.map((column) => this.#value(column))})`;
    const where = this.#one(['', `WHERE ${tokens}`, `WHERE ${this.#slice(shape)}`]);
    const key = [...partition, ...prefix];
    const order = `${clustering[0] ?? 'v'} ${this.#one(['ASC', 'DESC'])}`;
    return this.#one([
      `# 2 SELECT ${key}, count(*), count(v) FROM ${name} ${where} GROUP BY ${key} ${limits}`,
      `> SELECT * FROM ${name} WHERE ${this.#slice(shape)} ORDER BY ${order} ${limits}`,
      `# 2 SELECT DISTINCT ${this.#one([`${partition}`, `token(${partition})`])} FROM ${name} ${where} ${limit}`,
      `# 3 SELECT JSON * FROM ${name} ${where} ${limits}`,
      `? SELECT * FROM ${name} WHERE ${key.map((column) => `${column} ${this.#one(['=', '=', 'IN'])} ?`).join(' AND ')}`,
    ]);
  }

  #select(shape: Shape): string {
    const start = `SELECT * FROM ${shape.name}`;
    const kind = this.#prng.below(8);
    if (kind === 0) return `${start} ${this.#one(['', 'LIMIT 3', 'PER PARTITION LIMIT 1'])}`;
    if (kind < 4) return `${start} WHERE ${this.#slice(shape)}`;
    const relations = this.#shuffled([...this.#types.keys()])
      .slice(0, 1 + this.#prng.below(2))
      .map((column) => `${column} ${this.#one(['=', '=', '<', '>='])} ${this.#value(column)}`);
    // An index together with the first clustering column needs ALLOW FILTERING in Cassandra, and not here.
    const mayFilter =
      this.#one([false, true]) || (relations.length > 1 && relations.some((text) => text.startsWith('a')));
    return `${start} WHERE ${relations.join(' AND ')}${mayFilter ? ' ALLOW FILTERING' : ''}`;
  }

  #slice({ partition, clustering }: Shape): string {
    const count = this.#prng.below(clustering.length + 1);
    const relations = [...partition, ...clustering.slice(0, count)].map((column) => this.#exact(column));
    const bounded = clustering.slice(count, count + this.#prng.below(3));
    if (bounded.length > 0) {
      relations.push(
        `(${bounded.join(', ')}) ${this.#one(['<', '<=', '>', '>='])} (${bounded.map((column) => this.#value(column)).join(', ')})`,
      );
    }
    return relations.join(' AND ');
  }

  #exact(column: string): string {
    return this.#prng.below(5) === 0
      ? `${column} IN (${this.#value(column)}, ${this.#value(column)})`
      : `${column} = ${this.#value(column)}`;
  }

  #addView(added: readonly string[]): void {
    const { name, partition, clustering } = this.#base;
    const key = this.#shuffled([...partition, ...clustering, ...added]);
    const cut = 1 + this.#prng.below(2);
    const view = { name: `${name}_${this.#shapes.length}`, partition: key.slice(0, cut), clustering: key.slice(cut) };
    const where = key.map((column) =>
      column === 'a' && this.#prng.below(2) === 0 ? `a >= ${this.#value('a')}` : `${column} IS NOT NULL`,
    );
    this.#shapes.push(view);
    this.schema.push(
      `CREATE MATERIALIZED VIEW ${view.name} AS SELECT * FROM ${name} WHERE ${where.join(' AND ')} ${keyOf(view)} ${this.#options(view)}`,
    );
  }

  #addIndexes(using: string): void {
    for (const [column, type] of this.#types) {
      if (column === 'p' || type === 'blob' || this.#prng.below(3) === 0) continue;
      this.schema.push(
        `CREATE INDEX ON ${this.#base.name} (${type.includes('list') ? `full(${column})` : column})${using}`,
      );
    }
  }

  #options({ clustering }: Shape): string {
    if (clustering.length === 0) return "WITH comment = ''";
    return `WITH CLUSTERING ORDER BY (${clustering.map((column) => `${column} ${this.#one(['ASC', 'DESC'])}`).join(', ')})`;
  }

  #value(column: string): string {
    return this.#one(VALUES[this.#types.get(column) ?? ''] ?? []);
  }

  #one<Item>(items: readonly Item[]): Item {
    return items[this.#prng.below(items.length)] as Item;
  }

  #shuffled(items: readonly string[]): string[] {
    const left = [...items];
    return items.flatMap(() => left.splice(this.#prng.below(left.length), 1));
  }
}

function keyOf({ partition, clustering }: Shape): string {
  return `PRIMARY KEY (${[`(${partition.join(', ')})`, ...clustering].join(', ')})`;
}
