/**
 * A header in other words than the table's, such as `Login name,ZIP`, is a valid row of a table of texts. Taken as one, it would also
 * leave the columns in the wrong order. It shows by consisting of labels, and by being unlike the lines below it.
 */
import type { RawColumn } from '../cassandra/raw-connection.ts';
import { folded } from './layout.ts';
import type { Field } from './records.ts';

/** How many lines below it are compared. */
export const SAMPLE_ROWS = 200;
const LABEL_CHARS_MAX = 64;
/** Shorter names of columns are found within too many words. */
const NAME_CHARS_MIN = 3;
const NEARLY_ALL = 0.95;

interface Trait {
  readonly has: (text: string) => boolean;
  /** Fewer values could share it by chance. */
  readonly values_min: number;
}

/** What the values of a column may have in common, and its label then lacks. */
const TRAITS: readonly Trait[] = [
  { has: (text) => /\d/.test(text), values_min: 1 },
  { has: (text) => /@|:\/\//.test(text), values_min: 1 },
  { has: (text) => /^\p{Ll}/u.test(text), values_min: 3 },
  { has: (text) => /^\p{Lu}/u.test(text), values_min: 3 },
];

/** `below`: the first rows after `fields`. */
export function mayBeHeader(
  fields: readonly Field[],
  below: readonly (readonly Field[])[],
  columns: readonly RawColumn[],
): boolean {
  const labels = fields.flatMap((field) => field?.trim() || []);
  if (!labels.every(isLabel) || new Set(labels).size < labels.length) return false;
  const names = columns.map(({ name }) => folded(name));
  const resemblesName = (label: string): boolean =>
    names.some((name) => (name.length < NAME_CHARS_MIN ? label === name : label.includes(name)));
  if (labels.length > 0 && 2 * labels.map(folded).filter(resemblesName).length >= labels.length) return true;
  return fields.some((field, at) => {
    const label = field?.trim();
    return (
      label &&
      isUnlike(
        label,
        below.flatMap((row) => row[at]?.trim() || []),
      )
    );
  });
}

function isLabel(text: string): boolean {
  return text.length <= LABEL_CHARS_MAX && /\p{L}/u.test(text) && !/@|:\/\//.test(text);
}

function isUnlike(label: string, values: readonly string[]): boolean {
  const sameLength: Trait = { has: (text) => text.length === values[0]?.length, values_min: 5 };
  const counts = Map.groupBy(values, (value) => value);
  const ofFewChoices: Trait = { has: (text) => (counts.get(text)?.length ?? 0) > 1, values_min: 10 };
  return [...TRAITS, sameLength, ofFewChoices].some(
    ({ has, values_min }) =>
      values.length >= values_min && !has(label) && values.filter(has).length >= NEARLY_ALL * values.length,
  );
}
