/** Which terms name the candidates of a query. Of the conditions that all matches fulfil, the one with the fewest entries is taken. */
import type { Transaction } from '../../../tablet/operation.ts';
import { scoreBytes } from '../collections/element-keys.ts';
import { degrees, EARTH_RADIUS_M } from '../geo/distance.ts';
import { afterPrefix } from '../keys/key-layout.ts';
import { FUZZY_FIRST, FuzzyWord } from './fuzzy.ts';
import type { Condition, QueryWord, WordForm } from './query.ts';
import type { Field } from './schema.ts';
import { beginningWith, fieldStart, OPAQUE_TERM, type TermRange, textStart, textTerm } from './terms.ts';
import { textOfForm } from './vocabulary.ts';

const PLANS_MAX = 32;
/** Of the plans of one `or` together, unless the first has more. */
const RANGES_MAX = 4_096;
/** Entries are counted up to each of these in turn, so the count costs little more than the best plan has entries. */
const PROBES = [16, 128, 1_024, 16_384, 131_072];
/** Asked for one of the first keys of a range, the store may count all of them. */
const SCANNED_MAX = 1_024;
/** Rounding must not put a position on the circle outside of its band of latitudes. */
const LATITUDE_MARGIN = 1e-9;
/** What a fuzzy word is taken to cost for each edit, in entries. */
const EDIT_ENTRIES = 1_000;
/** Of a plan with more ranges, so many stand for all. */
const COUNTED_RANGES_MAX = 128;

export class Plan {
  /** They may overlap. */
  readonly ranges: readonly TermRange[];

  constructor(ranges: readonly TermRange[]) {
    this.ranges = [...ranges.filter(({ lo, hi }) => lo < hi), beginningWith(OPAQUE_TERM)];
  }

  /** Undefined beyond `size_max`. A range counts like an entry. */
  size(transaction: Transaction, entries: string, size_max: number): number | undefined {
    const stride = Math.ceil(this.ranges.length / COUNTED_RANGES_MAX);
    const [ranges, limit] = [this.ranges.filter((_, at) => at % stride === 0), Math.floor(size_max / stride)];
    let size = ranges.length;
    for (const { lo, hi, fuzzy } of ranges) {
      if (size > limit) return undefined;
      if (fuzzy !== undefined) size += EDIT_ENTRIES * fuzzy.edits;
      else if (limit <= SCANNED_MAX) transaction.scan(entries + lo, entries + hi, false, () => ++size <= limit);
      else if (transaction.keyAt(entries + lo, entries + hi, limit - size) !== undefined) return undefined;
      else size += transaction.count(entries + lo, entries + hi);
    }
    return size > limit ? undefined : size * stride;
  }
}

/** Each finds all matches. None: every document is a candidate. */
export function plansOf(condition: Condition): Plan[] {
  return choices(condition).map((ranges) => new Plan(ranges));
}

/** `entries`: what the keys of the part's entries begin with. */
export function cheapestPlan(transaction: Transaction, entries: string, plans: readonly Plan[]): Plan {
  for (const limit of plans.length > 1 ? PROBES : []) {
    const sizes = plans.map((plan) => plan.size(transaction, entries, limit) ?? Number.POSITIVE_INFINITY);
    const least = Math.min(...sizes);
    if (least <= limit) return plans[sizes.indexOf(least)] as Plan;
  }
  return plans[0] as Plan;
}

/** Undefined for a pattern that begins with a star. */
export function rangeOfForm({ field, text }: WordForm): TermRange | undefined {
  if (typeof text === 'string') return beginningWith(textTerm(field, field.type === 'TAG' ? text : textOfForm(text)));
  if (text instanceof FuzzyWord)
    return { lo: fieldStart(field) + FUZZY_FIRST, hi: afterPrefix(fieldStart(field)), fuzzy: text };
  return text.isOpenBefore ? undefined : beginningWith(textStart(field, text.text));
}

function choicesOfWord({ forms }: Pick<QueryWord, 'forms'>): TermRange[][] {
  const ranges = forms.map(rangeOfForm);
  return ranges.every((range) => range !== undefined) ? [ranges] : [];
}

function choices(condition: Condition): TermRange[][] {
  if (condition.kind === 'and') return condition.parts.flatMap(choices).slice(0, PLANS_MAX);
  if (condition.kind === 'or') {
    const ofParts = condition.parts.map(choices);
    if (ofParts.some((each) => each.length === 0)) return [];
    const most = ofParts.reduce((most, each) => Math.max(most, each.length), 1);
    const ranges = ofParts.reduce((sum, each) => sum + Math.max(...each.map(({ length }) => length)), 0);
    const length = Math.min(most, Math.ceil(RANGES_MAX / ranges));
    return Array.from({ length }, (_, at) => ofParts.flatMap((each) => each[at] ?? (each[0] as TermRange[])));
  }
  if (condition.kind === 'weighted') return choices(condition.part);
  if (condition.kind === 'word') return choicesOfWord(condition.word);
  if (condition.kind === 'phrase') return condition.words.flatMap(choicesOfWord);
  if (!('field' in condition)) return [];
  const { field } = condition;
  const exactly = (text: string): TermRange => beginningWith(textTerm(field, text));
  switch (condition.kind) {
    case 'missing':
      return [];
    case 'empty':
      return [[exactly('')]];
    case 'tags':
      return [[...condition.tags].map(exactly)];
    case 'pattern':
      return choicesOfWord({ forms: [{ field, text: condition.pattern }] });
    case 'numbers':
      return [[between(field, condition.lo, condition.hi)]];
    case 'circle': {
      const { latitude } = condition.centre;
      const reach = degrees(condition.radius_m / EARTH_RADIUS_M) + LATITUDE_MARGIN;
      return [[between(field, scoreBytes(latitude - reach), afterPrefix(scoreBytes(latitude + reach)))]];
    }
  }
}

function between(field: Field, lo: string, hi: string): TermRange {
  return { lo: fieldStart(field) + lo, hi: fieldStart(field) + hi };
}
