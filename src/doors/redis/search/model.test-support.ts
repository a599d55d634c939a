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
  /** Of an item that it finds: by BM25 among `all`, and without them by DISMAX. */
  score?(item: Item, all?: readonly Item[], scoresTags?: boolean): number;
  /** Like `score`, it leaves out what is negated. */
  readonly hasTag?: boolean;
  readonly boostsTag?: boolean;
  /** What it is without its outermost weight. */
  readonly unweighted?: Clause;
}

type Scored = Clause & Required<Pick<Clause, 'score'>>;

type TextField = 'title' | 'body';
/** Words of one field that an index counts together. */
type Form = readonly [field: TextField, fits: (word: string) => boolean];

const FIELDS = {
  title: 'TEXT WEIGHT 2 SORTABLE',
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

const squaredDistance = (a: readonly number[], b: readonly number[]): number =>
  a.reduce((sum, each, at) => sum + (each - (b[at] as number)) ** 2, 0);

const sum = (values: readonly number[]): number => values.reduce((total, each) => total + each, 0);
const lengthOf = ({ title = [], body = [] }: Item): number => title.length + body.length;
const isForm = (item: Item, [field, fits]: Form): string[] => item[field]?.filter(fits) ?? [];

/** `entriesOf`: how many entries the words of an item have that are of one form. */
function wordClause(
  text: string,
  forms: readonly Form[],
  entriesOf = (words: string[]) => new Set(words).size,
): Scored {
  const countIn = (item: Item) => sum(forms.map((form) => isForm(item, form).length * (form[0] === 'title' ? 2 : 1)));
  const score = (item: Item, all?: readonly Item[]): number => {
    const count = countIn(item);
    if (all === undefined) return count;
    const entries = forms.map((form) => sum(all.map((each) => entriesOf(isForm(each, form)))));
    return bm25(count, Math.max(...entries), item, all);
  };
  return { text, finds: (item) => countIn(item) > 0, score };
}

function bm25(count: number, entries: number, item: Item, all: readonly Item[]): number {
  const frequency = Math.min(all.length, Math.max(1, entries));
  const rarity = Math.log(1 + (all.length - frequency + 0.5) / (frequency + 0.5));
  const average = (sum(all.map(lengthOf)) || 1) / all.length;
  return (rarity * count * 2.2) / (count + 1.2 * (0.25 + (0.75 * lengthOf(item)) / average));
}

/** One tag or pattern. One that begins with a star counts as being in half of the items. */
function tagClause(tagsOf: (item: Item) => readonly string[], fits: (tag: string) => boolean, isOpen = false): Clause {
  const entriesOf = (item: Item): number => new Set(tagsOf(item).filter(fits)).size;
  return {
    text: '',
    hasTag: true,
    finds: (item) => entriesOf(item) > 0,
    score(item, all, scoresTags) {
      if (!scoresTags || all === undefined) return Number(scoresTags);
      return bm25(1, isOpen ? all.length / 2 : sum(all.map(entriesOf)), item, all);
    },
  };
}

export function isWithinEdits(a: string, b: string, edits: number): boolean {
  if (edits < 0 || a === '' || b === '') return a.length + b.length <= edits;
  if (a[0] === b[0]) return isWithinEdits(a.slice(1), b.slice(1), edits);
  return [1, 2, 3].some((cut) => isWithinEdits(a.slice(cut & 1), b.slice(cut >> 1), edits - 1));
}

function textClause(prng: Prng): Clause {
  const fields = prng.pick<TextField[]>([['title'], ['body'], ['title', 'body']]);
  const scope = fields.length === 2 && prng.chance(0.5) ? '' : `@${fields.join('|')}:`;
  const inAll = (fits: Form[1]) => fields.map((field): Form => [field, fits]);
  const exactly = (one: string) =>
    wordClause(
      `${scope}"${one}"`,
      inAll((each) => each === one),
    );
  const [first, second] = [word(prng), word(prng)];
  const [stem, ...others] = WORDS.find((each) => each.includes(first)) as string[];
  const forms = fields.flatMap((field): Form[] => [
    [field, (each) => each === (field === 'title' ? stem : first)],
    [field, (each) => field === 'title' && others.includes(each)],
  ]);
  const [start, end, signs] = [first.slice(0, 2), first.slice(-2), '%'.repeat(1 + prng.below(3))];
  const misspelt = first.replace(prng.pick([...first]), prng.pick(['', 'x', 'öö']));
  return prng.pick<Clause>([
    wordClause(scope + first, forms, (words) => Math.min(1, words.length)),
    exactly(first),
    {
      text: `${scope}"${first} ${second}"`,
      finds: (item) => fields.some((field) => ` ${item[field]?.join(' ')} `.includes(` ${first} ${second} `)),
      score: (item, all) => exactly(first).score(item, all) + exactly(second).score(item, all),
    },
    wordClause(
      `${scope}${start}*`,
      inAll((each) => each.startsWith(start)),
    ),
    wordClause(
      `${scope}*${end}`,
      inAll((each) => each.endsWith(end)),
      () => 0.5,
    ),
    wordClause(
      scope + signs + misspelt + signs,
      inAll((each) => isWithinEdits(each, misspelt, signs.length)),
    ),
  ]);
}

const scoreOf = (clause: Clause, item: Item, all?: readonly Item[], scoresTags = false): number =>
  (clause.finds(item) && clause.score?.(item, all, scoresTags)) || 0;

function joined(
  text: string,
  parts: readonly Clause[],
  finds: Clause['finds'],
  total: (scores: number[], isDismax: boolean) => number,
): Clause {
  if (parts.length === 1) return { ...(parts[0] as Clause), text };
  if (parts.every(({ score }) => score === undefined)) return { text, finds };
  return {
    text,
    finds,
    hasTag: parts.some(({ hasTag }) => hasTag),
    boostsTag: parts.some(({ boostsTag }) => boostsTag),
    score: (item, all, scoresTags) =>
      total(
        parts.map((part) => scoreOf(part, item, all, scoresTags)),
        all === undefined,
      ),
  };
}

const every = (text: string, parts: readonly Clause[]): Clause =>
  joined(text, parts, (item) => parts.every((part) => part.finds(item)), sum);

const any = (text: string, parts: readonly Clause[]): Clause =>
  joined(
    text,
    parts,
    (item) => parts.some((part) => part.finds(item)),
    (scores, isDismax) => (isDismax ? Math.max(...scores) : sum(scores)),
  );

function boosted(text: string, part: Clause, finds: Clause['finds'], weight: number): Clause {
  const hasTag = part.hasTag === true;
  return { text, finds, hasTag, boostsTag: hasTag, score: (...args) => scoreOf(part, ...args) * weight };
}

const not = (text: string, part: Clause): Clause => ({ text, finds: (item) => !part.finds(item) });

/** Without the brackets that would make both dialects read it alike. */
function ambiguousClause(prng: Prng, target: readonly number[], dialect: number): Clause {
  const [a, b, c] = [1, 2, 3].map(() => randomClause(prng, target, 1)) as [Clause, Clause, Clause];
  const [either, excluding] = [`(${a.text}) (${b.text})|(${c.text})`, `-(${a.text}) (${b.text}) -(${c.text})`];
  return prng.pick(
    dialect === 1
      ? [every(either, [a, any('', [b, c])]), every(excluding, [not('', every('', [a, b])), not('', c)])]
      : [any(either, [every('', [a, b]), c]), every(excluding, [not('', a), b, not('', c)])],
  );
}

function leaf(prng: Prng, target: readonly number[]): Clause {
  if (prng.chance(0.4)) return textClause(prng);
  const tags = some(prng, 3, () => prng.pick(TAGS));
  const [code, place, low, high] = [prng.pick(CODES), prng.pick(PLACES), number(prng), number(prng)];
  const hasTag = (fits: (tag: string) => boolean, isOpen = false) => tagClause((item) => item.tags ?? [], fits, isOpen);
  const priced = (finds: (price: number) => boolean) => (item: Item) => item.price !== undefined && finds(item.price);
  const radius = Math.abs(low) * 4 + 0.1;
  return prng.pick<Clause>([
    any(
      `@tags:{${tags.map(escaped).join(' | ')}}`,
      [...new Set(tags)].map((one) => hasTag((tag) => tag === one)),
    ),
    any('@tags:{gr*}', [hasTag((tag) => tag.startsWith('gr'))]),
    any('@tags:{*RED}', [hasTag((tag) => tag.endsWith('red'), true)]),
    any('@tags:{*re*|a\\-b}', [hasTag((tag) => tag === 'a-b'), hasTag((tag) => tag.includes('re'), true)]),
    any(`@code:{${code}}`, [
      tagClause(
        (item) => [item.code ?? ''],
        (tag) => tag === code,
      ),
    ]),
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
  const unweighted = first.unweighted ?? first;
  const scored: Clause[] = [
    boosted(`~(${first.text})`, first, () => true, 1),
    { ...boosted(`(${first.text}) => { $weight: 0.5 }`, unweighted, first.finds, 0.5), unweighted },
  ];
  return prng.pick([
    every(texts.join(' '), parts),
    any(texts.join('|'), parts),
    not(`-(${first.text})`, first),
    first.score === undefined ? first : prng.pick(scored),
  ]);
}

export interface RandomSearch {
  /** After the index's name. */
  readonly args: (string | Buffer)[];
  /** The reply: the number of matches, and the keys. */
  expected(items: ReadonlyMap<string, Item>): (number | string)[];
  /** Its order depends on all documents of the index. */
  readonly usesStatistics: boolean;
  /** Of an item that it finds. */
  score(item: Item, items: ReadonlyMap<string, Item>): number;
}

export function randomSearch(prng: Prng): RandomSearch {
  const [target, dialect, usesStatistics] = [randomVector(prng), 1 + prng.below(2), prng.chance(0.5)];
  const drawn = prng.chance(0.2) ? ambiguousClause(prng, target, dialect) : randomClause(prng, target);
  const clause: Clause = prng.chance(0.15) ? { text: '*', finds: () => true } : drawn;
  const nearest = prng.chance(0.25) ? prng.below(8) : undefined;
  const direction = prng.pick([0, 0, 0, 1, -1]);
  const [offset, count] = prng.chance(0.5) ? [0, 1_000] : [prng.below(6), prng.below(6)];
  const query = nearest === undefined ? clause.text : `(${clause.text})=>[KNN ${nearest} @vector $target]`;
  const sort = direction === 0 ? '' : ` SORTBY price ${direction === 1 ? 'ASC' : 'DESC'}`;
  const scorer = usesStatistics ? '' : ' SCORER DISMAX';
  const options = `NOCONTENT LIMIT ${offset} ${count}${sort}${scorer} DIALECT ${dialect} PARAMS 2 target`.split(' ');
  const score: RandomSearch['score'] = (item, items) =>
    scoreOf(clause, item, usesStatistics ? [...items.values()] : undefined, clause.boostsTag);
  const sorted = (found: [string, Item][], rank: (item: Item) => number) =>
    found
      .map((entry) => ({ entry, rank: rank(entry[1]) }))
      .sort((a, b) => a.rank - b.rank)
      .map(({ entry }) => entry);
  return {
    args: [Buffer.from(query), ...options, blobOf(target)],
    usesStatistics,
    score,
    expected(items) {
      let found = [...items].filter(([, item]) => clause.finds(item)).sort(([a], [b]) => (a < b ? -1 : 1));
      if (nearest !== undefined) {
        found = found.filter(([, { vector }]) => vector !== undefined);
        found = sorted(found, ({ vector }) => squaredDistance(vector as number[], target)).slice(0, nearest);
      } else if (direction === 0) found = sorted(found, (item) => -score(item, items));
      if (direction !== 0) found = sorted(found, ({ price }) => (price === undefined ? 100 : price * direction));
      return [found.length, ...found.slice(offset, offset + count).map(([key]) => key)];
    },
  };
}
