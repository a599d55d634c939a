/** Random documents and queries, each query with a plain function that says which documents it finds. It shares no code with the door. */
import type { Prng } from '../../../base/prng.ts';

export interface Item {
  title?: string[];
  body?: string[];
  tags?: string[];
  code?: string;
  price?: number;
  place?: [longitude: number, latitude: number];
  vector?: number[];
}

export interface Clause {
  readonly text: string;
  finds(item: Item): boolean;
}

const FIELDS = {
  title: 'TEXT SORTABLE',
  body: 'TEXT NOSTEM',
  tags: 'TAG INDEXMISSING',
  code: 'TAG CASESENSITIVE SORTABLE',
  price: 'NUMERIC INDEXMISSING SORTABLE',
  place: 'GEO',
  vector: 'VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2',
};
export const FIELD_NAMES = Object.keys(FIELDS) as (keyof Item)[];

/** Each list has the forms of one word. */
const WORDS = [['run', 'running', 'runs'], ['dog', 'dogs'], ['rung'], ['snake_case'], ['größe'], ['42'], ['doge']];
const TAGS = ['red', 'green', 'dark red', 'a-b', 'grün', 'x.y@z'];
const CODES = ['Ab', 'ab', 'AB1', 'c'];
/** Far from each other, and from the circles around the others. */
const PLACES: [number, number][] = [
  [25.47, 65.01],
  [24.94, 60.17],
  [-3.7, 60.17],
];

export function createArguments(name: string, isJson: boolean, prefix: string): string[] {
  const identifier = (field: string) => (isJson ? `$.${field}${field === 'tags' ? '[*]' : ''} AS ${field}` : field);
  const schema = Object.entries(FIELDS).map(([field, type]) => `${identifier(field)} ${type}`);
  return `FT.CREATE ${name} ON ${isJson ? 'JSON' : 'HASH'} PREFIX 1 ${prefix} SCHEMA ${schema.join(' ')}`.split(' ');
}

export const blobOf = (vector: readonly number[]): Buffer => Buffer.from(Float32Array.from(vector).buffer);
const some = <T>(prng: Prng, most: number, one: () => T): T[] => Array.from({ length: 1 + prng.below(most) }, one);
const word = (prng: Prng): string => prng.pick(prng.pick(WORDS));
const number = (prng: Prng): number => (prng.below(21) - 10) / 2;
export const randomVector = (prng: Prng): number[] => [number(prng), number(prng)];

export function randomItem(prng: Prng): Item {
  const item: Item = {
    title: some(prng, 3, () => word(prng)),
    body: some(prng, 4, () => word(prng)),
    tags: some(prng, 3, () => prng.pick(TAGS)),
    code: prng.pick(CODES),
    price: number(prng),
    place: prng.pick(PLACES),
    vector: randomVector(prng),
  };
  for (const field of FIELD_NAMES) if (prng.chance(0.2)) delete item[field];
  return item;
}

/** With capitals, stop words and punctuation that must make no difference. */
export function fieldValue(prng: Prng, item: Item, field: keyof Item, isJson: boolean): unknown {
  const value = item[field];
  const capital = (text: string) => (prng.chance(0.3) ? text.replace(/^\w/, (first) => first.toUpperCase()) : text);
  if (field === 'title' || field === 'body')
    return (value as string[]).map(capital).join(prng.pick([' ', ', the ', '-']));
  if (field === 'tags') return isJson ? (value as string[]).map(capital) : (value as string[]).map(capital).join(' , ');
  if (field === 'vector') return isJson ? value : blobOf(value as number[]);
  return field === 'place' ? (value as number[]).join() : value;
}

export function writeArguments(prng: Prng, key: string, item: Item, isJson: boolean): (string | Buffer)[] {
  const fields = FIELD_NAMES.filter((field) => field in item).map((field) => [
    field,
    fieldValue(prng, item, field, isJson),
  ]);
  if (isJson) return ['JSON.SET', key, '$', Buffer.from(JSON.stringify(Object.fromEntries(fields)))];
  const bytes = fields.flat().map((each) => (Buffer.isBuffer(each) ? each : Buffer.from(String(each))));
  return ['HSET', key, 'other', 'x', ...bytes];
}

const escaped = (tag: string): string => tag.replace(/[-. @]/g, '\\$&');

export const squaredDistance = (a: readonly number[], b: readonly number[]): number =>
  a.reduce((sum, each, at) => sum + (each - (b[at] as number)) ** 2, 0);

function textClause(prng: Prng): Clause {
  const fields = prng.pick<('title' | 'body')[]>([['title'], ['body'], ['title', 'body']]);
  const scope = fields.length === 2 && prng.chance(0.5) ? '' : `@${fields.join('|')}:`;
  const clause = (text: string, finds: (words: string[], field: string) => boolean): Clause => ({
    text: scope + text,
    finds: (item) => fields.some((field) => finds(item[field] ?? [], field)),
  });
  const [first, second] = [word(prng), word(prng)];
  const forms = WORDS.find((each) => each.includes(first)) as string[];
  const [start, end] = [first.slice(0, 2), first.slice(-2)];
  return prng.pick([
    clause(first, (words, field) => words.some((each) => (field === 'title' ? forms : [first]).includes(each))),
    clause(`"${first}"`, (words) => words.includes(first)),
    clause(`"${first} ${second}"`, (words) => ` ${words.join(' ')} `.includes(` ${first} ${second} `)),
    clause(`${start}*`, (words) => words.some((each) => each.startsWith(start))),
    clause(`*${end}`, (words) => words.some((each) => each.endsWith(end))),
  ]);
}

function leaf(prng: Prng, target: readonly number[]): Clause {
  if (prng.chance(0.3)) return textClause(prng);
  const tags = some(prng, 3, () => prng.pick(TAGS));
  const [code, place, low, high] = [prng.pick(CODES), prng.pick(PLACES), number(prng), number(prng)];
  const hasTag = (finds: (tag: string) => boolean) => (item: Item) => item.tags?.some(finds) === true;
  const priced = (finds: (price: number) => boolean) => (item: Item) => item.price !== undefined && finds(item.price);
  const radius = Math.abs(low) * 4 + 0.1;
  return prng.pick<Clause>([
    { text: `@tags:{${tags.map(escaped).join(' | ')}}`, finds: hasTag((tag) => tags.includes(tag)) },
    { text: '@tags:{gr*}', finds: hasTag((tag) => tag.startsWith('gr')) },
    { text: '@tags:{*RED}', finds: hasTag((tag) => tag.endsWith('red')) },
    { text: '@tags:{*re*|a\\-b}', finds: hasTag((tag) => tag.includes('re') || tag === 'a-b') },
    { text: `@code:{${code}}`, finds: (item) => item.code === code },
    { text: `@price:[${low} ${high}]`, finds: priced((price) => low <= price && price <= high) },
    { text: `@price:[(${low} +inf]`, finds: priced((price) => low < price) },
    { text: `@price:[-inf (${high}]`, finds: priced((price) => price < high) },
    { text: `@price>=${low}`, finds: priced((price) => price >= low) },
    { text: `@price!=${low}`, finds: (item) => item.price !== low },
    { text: 'ismissing(@price)', finds: (item) => item.price === undefined },
    { text: `@place:[${place.join(' ')} 50 km]`, finds: (item) => item.place?.join() === place.join() },
    {
      text: `@vector:[VECTOR_RANGE ${radius} $target]`,
      finds: ({ vector }) => vector !== undefined && squaredDistance(vector, target) <= radius,
    },
  ]);
}

/** It may use the parameter `target`. */
export function randomClause(prng: Prng, target: readonly number[], depth = 3): Clause {
  if (depth === 0 || prng.chance(0.3)) return leaf(prng, target);
  const parts = some(prng, 3, () => randomClause(prng, target, depth - 1));
  const [first] = parts as [Clause];
  const texts = parts.map(({ text }) => `(${text})`);
  return prng.pick<Clause>([
    { text: texts.join(' '), finds: (item) => parts.every((part) => part.finds(item)) },
    { text: texts.join('|'), finds: (item) => parts.some((part) => part.finds(item)) },
    { text: `-(${first.text})`, finds: (item) => !first.finds(item) },
  ]);
}

export interface RandomSearch {
  /** After the index's name. */
  readonly args: (string | Buffer)[];
  /** The reply: the number of matches, and the keys. */
  expected(items: ReadonlyMap<string, Item>): (number | string)[];
}

export function randomSearch(prng: Prng): RandomSearch {
  const target = randomVector(prng);
  const { text, finds } = randomClause(prng, target);
  const nearest = prng.chance(0.2) ? prng.below(8) : undefined;
  const direction = prng.pick([0, 0, 1, -1]);
  const [offset, count] = prng.chance(0.5) ? [0, 1_000] : [prng.below(6), prng.below(6)];
  const query = nearest === undefined ? text : `(${text})=>[KNN ${nearest} @vector $target]`;
  const sort = direction === 0 ? '' : ` SORTBY price ${direction === 1 ? 'ASC' : 'DESC'}`;
  const options = `NOCONTENT LIMIT ${offset} ${count}${sort} DIALECT 2 PARAMS 2 target`.split(' ');
  const by = (rank: (item: Item) => number) => (a: [string, Item], b: [string, Item]) => rank(a[1]) - rank(b[1]);
  return {
    args: [Buffer.from(query), ...options, blobOf(target)],
    expected(items) {
      let found = [...items].filter(([, item]) => finds(item)).sort(([a], [b]) => (a < b ? -1 : 1));
      if (nearest !== undefined) {
        found = found.filter(([, { vector }]) => vector !== undefined);
        found = found.sort(by(({ vector }) => squaredDistance(vector as number[], target))).slice(0, nearest);
      }
      if (direction !== 0) found.sort(by(({ price }) => (price === undefined ? 100 : price * direction)));
      return [found.length, ...found.slice(offset, offset + count).map(([key]) => key)];
    },
  };
}
