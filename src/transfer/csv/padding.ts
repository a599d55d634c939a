/** Spaces beside the delimiters, as in `a, Bergen`. They belong to the values, unless the header shows that the file is written so. */
import type { FileRecord } from './file-records.ts';
import type { ImportOptions } from './import-options.ts';

export interface Padding {
  readonly before: boolean;
  readonly after: boolean;
}

/** Undefined where the header has none. One stray space in a long header says nothing about the rows. */
export function paddingOf({ sources }: FileRecord): Padding | undefined {
  const named = sources.slice(0, sources.findLastIndex((source) => source.trim() !== '') + 1);
  const isUsual = (all: readonly string[], space: RegExp): boolean =>
    all.length > 0 && 2 * all.filter((source) => space.test(source)).length >= all.length;
  const [before, after] = [isUsual(named.slice(1), /^\s/), isUsual(named.slice(0, -1), /\s$/)];
  return before || after ? { before, after } : undefined;
}

/** Values in quotes stay as they are. */
export function withoutPadding(record: FileRecord, { before, after }: Padding, { quote }: ImportOptions): FileRecord {
  const fields = record.fields.map((field, at) => {
    if (field === null || (quote !== 'none' && record.sources[at]?.trimStart().startsWith('"'))) return field;
    const rest = before ? field.trimStart() : field;
    return (after ? rest.trimEnd() : rest) || null;
  });
  return { ...record, fields };
}
