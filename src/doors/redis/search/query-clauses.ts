/** The clauses of a query that stand in brackets: tags, numbers, circles and vectors. */
import { scoreBytes } from '../collections/element-keys.ts';
import { unitMetres } from '../geo/distance.ts';
import { afterPrefix } from '../keys/key-layout.ts';
import { replyError } from '../protocol/errors.ts';
import { quoted, unsupported } from './arguments.ts';
import type { Condition, Measure, Pattern } from './query.ts';
import type { QueryText } from './query-text.ts';
import type { Field } from './schema.ts';
import { blobBytes, Target, type VectorShape } from './vectors.ts';
import { fold, unescaped } from './words.ts';

export const WILDCARD = /w['"]/y;
const INFINITY = Number.POSITIVE_INFINITY;
/** They tune a graph, and there is none. */
const TUNING = ['EF_RUNTIME', 'EPSILON', 'HYBRID_POLICY', 'BATCH_SIZE', 'SHARD_K_RATIO'];

/** After the opening brace. `counted` is called for each tag with a star: the others are one set. */
export function tagPatterns(text: QueryText, counted: () => void): Pattern[] {
  const patterns: Pattern[] = [];
  do {
    const pattern = tagPattern(text.skipBlanks());
    if (pattern.isOpenBefore || pattern.isOpenAfter) counted();
    patterns.push(pattern);
  } while (text.skipBlanks().accept('|'));
  text.expect('}');
  return patterns;
}

function tagPattern(text: QueryText): Pattern {
  if (text.sees(WILDCARD)) throw unsupported("the wildcard query w'...'");
  const isOpenBefore = text.accept('*');
  const tag = text.parameter() ?? quotedTag(text) ?? plainTag(text);
  return { text: tag, isOpenBefore, isOpenAfter: text.accept('*') };
}

function quotedTag(text: QueryText): string | undefined {
  return text.next === '"' || text.next === "'" ? unescaped(text.inQuotes()) : undefined;
}

/** Its words, with one space between them. */
function plainTag(text: QueryText): string {
  const words: string[] = [];
  while (!'|}*'.includes(text.skipBlanks().next)) words.push(unescaped(text.until('|}* \t\r\n')));
  return words.length === 0 ? text.fail() : words.join(' ');
}

export function tagCondition(field: Field, patterns: readonly Pattern[]): Condition {
  const tags = new Set<string>();
  const parts: Condition[] = [];
  for (const given of patterns) {
    const pattern = field.flags.has('CASESENSITIVE') ? given : { ...given, text: fold(given.text) };
    if (pattern.text === '') requireEmpty(field);
    if (pattern.isOpenBefore || pattern.isOpenAfter) parts.push({ kind: 'pattern', field, pattern });
    else tags.add(pattern.text);
  }
  return { kind: 'or', parts: tags.size === 0 ? parts : [{ kind: 'tags', field, tags }, ...parts] };
}

export function requireEmpty({ flags }: Field): void {
  if (!flags.has('INDEXEMPTY'))
    throw replyError('ERR Use `INDEXEMPTY` in field creation in order to index and query for empty strings');
}

interface Bound {
  readonly value: number;
  readonly isOpen: boolean;
}

/** What is between square brackets, before the field's type is known. */
export type Bracket = { readonly bounds: readonly Bound[]; readonly unit_m: number | undefined };

/** After the opening bracket. */
export function bracket(text: QueryText): Bracket {
  const bounds: Bound[] = [];
  while (bounds.length < 3 && text.skipBlanks().next !== ']') {
    if (bounds.length > 0) text.accept(',');
    const isOpen = text.skipBlanks().accept('(');
    bounds.push({ isOpen, value: text.number() });
  }
  if (bounds.length === 0) text.fail();
  const unit_m = bounds.length === 3 ? (unitMetres(text.name().toUpperCase()) ?? text.fail()) : undefined;
  text.expect(']');
  return { bounds, unit_m };
}

export function bracketCondition(field: Field, { bounds, unit_m }: Bracket): Condition {
  const [first, second = first, third] = bounds as [Bound, Bound?, Bound?];
  if (unit_m === undefined) return numbers(field, first, second);
  const centre = { longitude: first.value, latitude: second.value };
  const radius_m = (third as Bound).value * unit_m;
  if (Math.abs(centre.longitude) > 180 || Math.abs(centre.latitude) > 90 || !(radius_m > 0))
    throw replyError('ERR Invalid GeoFilter: it takes a longitude, a latitude, a positive radius and its unit');
  return { kind: 'circle', field, centre, radius_m };
}

function numbers(field: Field, min: Bound, max: Bound): Condition {
  const past = (value: number): string => afterPrefix(scoreBytes(value));
  const lo = min.isOpen ? past(min.value) : scoreBytes(min.value);
  return { kind: 'numbers', field, lo, hi: max.isOpen ? scoreBytes(max.value) : past(max.value) };
}

/** `sign` is one of == != < <= > >=. */
export function comparison(field: Field, sign: string, value: number): Condition {
  const bound = { value, isOpen: sign.length === 1 };
  if (sign[0] === '<') return numbers(field, { value: -INFINITY, isOpen: false }, bound);
  if (sign[0] === '>') return numbers(field, bound, { value: INFINITY, isOpen: false });
  const equal = numbers(field, bound, bound);
  return sign === '==' ? equal : { kind: 'not', part: equal };
}

/** The parameter that has the vector. */
export function measure(text: QueryText, field: Field): Measure {
  const blob = text.skipBlanks().parameter() ?? text.fail();
  const shape = field.vector as VectorShape;
  if (blob.length !== blobBytes(shape)) {
    const sizes = `query vector blob size (${blob.length}) does not match index's expected size (${blobBytes(shape)})`;
    throw replyError(`ERR Error parsing vector similarity query: ${sizes}.`);
  }
  return { field, target: new Target(shape, blob) };
}

/** The name of the distance, if the attribute gives one. */
export function vectorAttribute(text: QueryText, name: string): string | undefined {
  const attribute = name.toUpperCase();
  if (attribute === 'AS' || attribute === 'YIELD_DISTANCE_AS') return text.name();
  if (!TUNING.includes(attribute)) throw unsupported(`the query attribute ${quoted(name)}`);
  if (text.skipBlanks().parameter() === undefined && text.match(/[\w.+-]+/y) === undefined) text.fail();
  return undefined;
}

const ATTRIBUTES = /\s*=>\s*\{/y;

export interface Attributes {
  distanceName?: string | undefined;
  weight?: number;
}

/** `=>{$name: value; ...}`, if it follows. */
export function attributes(text: QueryText): Attributes {
  const found: Attributes = {};
  if (text.match(ATTRIBUTES) === undefined) return found;
  while (!text.skipBlanks().accept('}')) {
    text.expect('$');
    const name = text.word() ?? text.fail();
    text.expect(':');
    if (name.toUpperCase() === 'WEIGHT') found.weight = weight(text);
    else found.distanceName = vectorAttribute(text, name) ?? found.distanceName;
    text.skipBlanks().accept(';');
  }
  return found;
}

function weight(text: QueryText): number {
  const value = text.number();
  if (value < 0 || value === INFINITY) throw replyError('ERR a $weight is a finite number, not negative');
  return value;
}
