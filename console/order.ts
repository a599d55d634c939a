/** The order in which a table is sorted: numbers by value, then texts, with `user:2` before `user:10`. */
export type Sortable = string | number | null | undefined;

export const NUMERAL = /^-?\d+(\.\d+)?(e[+-]?\d+)?$/i;
/** As Redis, CQL and PostgreSQL write it. */
const INFINITY = /^[+-]?inf(inity)?$/i;

export const compareTexts = new Intl.Collator('en', { numeric: true }).compare;

/** What is missing comes last in both directions. */
export function compare(a: Sortable, b: Sortable, isDescending: boolean): number {
  if (a == null || b == null) return Number(a == null) - Number(b == null);
  return isDescending ? ascending(b, a) : ascending(a, b);
}

/** The doors send numbers as text. Whole ones that a double cannot tell apart are compared by their digits. */
function ascending(a: string | number, b: string | number): number {
  const [first, second] = [numberIn(a), numberIn(b)];
  const byText = (): number => compareTexts(String(a), String(b));
  if (first !== undefined && second !== undefined) return first - second || (first < 0 ? -byText() : byText());
  return Number(first === undefined) - Number(second === undefined) || byText();
}

function numberIn(value: string | number): number | undefined {
  if (typeof value === 'string' && INFINITY.test(value)) return value.startsWith('-') ? -Infinity : Infinity;
  return typeof value === 'number' || NUMERAL.test(value) ? Number(value) : undefined;
}
