/** Which terms name the candidates of a query. Of the conditions that all matches fulfil, the one with the fewest entries is taken. */
import type { Transaction } from '../../../tablet/operation.ts';
import { scoreBytes } from '../collections/element-keys.ts';
import { degrees, EARTH_RADIUS_M } from '../geo/distance.ts';
import { afterPrefix } from '../keys/key-layout.ts';
import type { Condition } from './query.ts';
import type { Field } from './schema.ts';
import { beginningWith, fieldStart, OVERSIZED_TERM, STEM_MARK, type TermRange, textStart, textTerm } from './terms.ts';

const PLANS_MAX = 32;
/** Of the plans of one `or` together, unless the first has more: every piece makes them anew. */
const RANGES_MAX = 4_096;
/** Entries are counted up to each of these in turn, so the count costs little more than the best plan has entries. */
const PROBES = [16, 128, 1_024, 16_384, 131_072];
/** Asked for one of the first keys of a range, the store may count all of them. */
const SCANNED_MAX = 1_024;
/** Rounding must not put a position on the circle outside of its band of latitudes. */
const LATITUDE_MARGIN = 1e-9;

interface FieldRange extends TermRange {
  readonly field: Field;
}

export class Plan {
  /** In order, and apart from each other. */
  readonly ranges: TermRange[] = [];
  readonly fields: ReadonlySet<Field>;
  /** No document has two entries in it. */
  readonly isOneTerm: boolean;

  constructor(ranges: readonly FieldRange[]) {
    this.fields = new Set(ranges.map(({ field }) => field));
    const [only] = ranges;
    const isText = only?.field.type === 'TAG' || only?.field.type === 'TEXT';
    this.isOneTerm = ranges.length === 1 && isText && only.lo.length > 2 && only.lo.endsWith('\0');
    const sorted = ranges.filter(({ lo, hi }) => lo < hi).sort((a, b) => (a.lo < b.lo ? -1 : 1));
    for (const { lo, hi } of [...sorted, beginningWith(OVERSIZED_TERM)]) {
      const last = this.ranges.at(-1);
      if (last === undefined || last.hi < lo) this.ranges.push({ lo, hi });
      else if (last.hi < hi) this.ranges.splice(-1, 1, { lo: last.lo, hi });
    }
  }

  includes(term: string): boolean {
    let [low, high] = [0, this.ranges.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.ranges[middle] as TermRange).hi <= term) low = middle + 1;
      else high = middle;
    }
    return low < this.ranges.length && (this.ranges[low] as TermRange).lo <= term;
  }

  /** Undefined beyond `limit`. A range counts like an entry. */
  size(transaction: Transaction, entries: string, limit: number): number | undefined {
    let size = this.ranges.length;
    for (const { lo, hi } of this.ranges) {
      if (size > limit) return undefined;
      if (limit <= SCANNED_MAX) transaction.scan(entries + lo, entries + hi, false, () => ++size <= limit);
      else if (transaction.keyAt(entries + lo, entries + hi, limit - size) !== undefined) return undefined;
      else size += transaction.count(entries + lo, entries + hi);
    }
    return size > limit ? undefined : size;
  }
}

/** Each finds all matches. None: every document is a candidate. The list is the same on every node. */
export function plansOf(condition: Condition): Plan[] {
  return choices(condition).map((ranges) => new Plan(ranges));
}

/** The index of the cheapest. `entries`: what the keys of the part's entries begin with. */
export function choosePlan(transaction: Transaction, entries: string, plans: readonly Plan[]): number {
  for (const limit of plans.length > 1 ? PROBES : []) {
    const sizes = plans.map((plan) => plan.size(transaction, entries, limit) ?? Number.POSITIVE_INFINITY);
    const least = Math.min(...sizes);
    if (least <= limit) return sizes.indexOf(least);
  }
  return 0;
}

function choices(condition: Condition): FieldRange[][] {
  if (condition.kind === 'and') return condition.parts.flatMap(choices).slice(0, PLANS_MAX);
  if (condition.kind === 'or') {
    const ofParts = condition.parts.map(choices);
    if (ofParts.some((each) => each.length === 0)) return [];
    const most = ofParts.reduce((most, each) => Math.max(most, each.length), 1);
    const ranges = ofParts.reduce((sum, each) => sum + Math.max(...each.map(({ length }) => length)), 0);
    const length = Math.min(most, Math.ceil(RANGES_MAX / ranges));
    return Array.from({ length }, (_, at) => ofParts.flatMap((each) => each[at] ?? (each[0] as FieldRange[])));
  }
  if (!('field' in condition)) return [];
  const { field } = condition;
  const exactly = (text: string): FieldRange => ({ field, ...beginningWith(textTerm(field, text)) });
  switch (condition.kind) {
    case 'missing':
      return [];
    case 'empty':
      return [[exactly('')]];
    case 'tags':
      return [[...condition.tags].map(exactly)];
    case 'pattern': {
      const { text, isOpenBefore } = condition.pattern;
      return isOpenBefore ? [] : [[{ field, ...beginningWith(textStart(field, text)) }]];
    }
    case 'word': {
      const { word, stem } = condition;
      return [(stem === undefined ? [word] : [word, stem, STEM_MARK + stem]).map(exactly)];
    }
    case 'phrase':
      return condition.words.slice(0, PLANS_MAX).map((word) => [exactly(word)]);
    case 'numbers':
      return [[between(field, condition.lo, condition.hi)]];
    case 'circle': {
      const { latitude } = condition.centre;
      const reach = degrees(condition.radius_m / EARTH_RADIUS_M) + LATITUDE_MARGIN;
      return [[between(field, scoreBytes(latitude - reach), afterPrefix(scoreBytes(latitude + reach)))]];
    }
  }
}

function between(field: Field, lo: string, hi: string): FieldRange {
  return { field, lo: fieldStart(field) + lo, hi: fieldStart(field) + hi };
}
