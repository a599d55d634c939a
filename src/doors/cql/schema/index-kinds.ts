/** What an index holds, and which relations it answers. */

import { CqlError, ErrorCode, invalidRequest } from '../errors.ts';
import { type DataType, isMultiCell, tupleOf, typeText } from '../types/data-type.ts';
import { SIMILARITIES, type Similarity } from '../types/similarity.ts';
import type { TextFolding } from '../types/text-folding.ts';
import type { Column, Index, Table } from './model.ts';

const BOUNDS: ReadonlySet<string> = new Set(['<', '<=', '>', '>=']);

/** Storage-attached (SAI). */
export function isAttachedClass(name: string | undefined): boolean {
  return /(^|\.)(sai|storageattachedindex)$/i.test(name ?? '');
}

/** SSTable-attached (SASI), the kind that answers LIKE. */
export function isSasiClass(name: string | undefined): boolean {
  return name === 'org.apache.cassandra.index.sasi.SASIIndex';
}

export function sasiIndexOn({ indexes }: Table, column: Column): Index | undefined {
  for (const index of indexes)
    if (index.column === column.name && isSasiClass(index.options['class_name'])) return index;
  return undefined;
}

/** Checks the options of a SASI index on values of this type, and says what they do to texts. */
export function sasiFolding(options: Index['options'], type: DataType): TextFolding | undefined {
  if (isMultiCell(type)) throw new CqlError(ErrorCode.configError, 'complex columns are not yet supported by SASI');
  const { mode = 'PREFIX', analyzer_class: analyzer = '.NoOpAnalyzer' } = options;
  if (!/^(PREFIX|CONTAINS|SPARSE)$/i.test(mode))
    throw new CqlError(ErrorCode.configError, `Incorrect index mode: ${mode}`);
  if (analyzer.endsWith('.NoOpAnalyzer')) return undefined;
  if (!/\.(NonTokenizing|Delimiter)Analyzer$/.test(analyzer))
    throw invalidRequest(`Analyzer ${analyzer} is not supported; use NonTokenizingAnalyzer or DelimiterAnalyzer`);
  if (!isText(type))
    throw new CqlError(ErrorCode.configError, `${analyzer.split('.').at(-1)} does not support type ${typeText(type)}`);
  const says = (name: string, value: string): boolean => options[name]?.toLowerCase() === value;
  const lowerCase =
    says('case_sensitive', 'false') || says('normalize_lowercase', 'true') || says('normalize_uppercase', 'true');
  return lowerCase && delimiterOf(options) === undefined ? { lowerCase, normalize: false, ascii: false } : undefined;
}

/** Where a SASI index cuts texts into the terms that LIKE looks at. */
export function delimiterOf(options: Index['options']): string | undefined {
  return options['analyzer_class']?.endsWith('.DelimiterAnalyzer') ? options['delimiter'] || ',' : undefined;
}

/** `hasKey`: the relation is on an element of a map. */
export function serves({ kind }: Index, operator: string, hasKey: boolean): boolean {
  if (hasKey !== (kind === 'entries')) return false;
  return operator === (kind === 'values' ? 'contains' : kind === 'keys' ? 'containsKey' : '=');
}

/** The index that decides what the relation means: one that folds texts before others. */
export function indexFor({ indexes }: Table, column: Column, operator: string, hasKey: boolean): Index | undefined {
  let found: Index | undefined;
  for (const index of indexes) {
    if (!index.isReady || index.column !== column.name || !serves(index, operator, hasKey)) continue;
    if (index.folding !== undefined) return index;
    found ??= index;
  }
  return found;
}

/** The index that finds the rows within a bound. Indexes of all classes are stored alike, so any will do. */
export function rangeIndexFor({ indexes }: Table, column: Column, operator: string): Index | undefined {
  if (!BOUNDS.has(operator) || !hasRanges(column.type)) return undefined;
  return indexes.find((index) => index.isReady && index.column === column.name);
}

/** What the options of a storage-attached index on values of this type ask for. */
export function foldingOf(options: Readonly<Record<string, string>>, type: DataType): TextFolding | undefined {
  const flag = (name: string, otherwise: boolean): boolean => {
    const text = options[name]?.toLowerCase() ?? String(otherwise);
    if (text !== 'true' && text !== 'false')
      throw invalidRequest(`Illegal value for boolean option '${name}': ${options[name]}`);
    return text === 'true';
  };
  const folding = {
    lowerCase: !flag('case_sensitive', true),
    normalize: flag('normalize', false),
    ascii: flag('ascii', false),
  };
  if (!Object.values(folding).includes(true)) return undefined;
  if (!isText(type)) throw invalidRequest(`CQL type ${typeText(type)} cannot be analyzed.`);
  return folding;
}

/** Of a storage-attached index on vectors. */
export function similarityOf({ similarity_function: name = 'cosine' }: Index['options']): Similarity {
  const similarity = SIMILARITIES.find((each) => each === name.toLowerCase());
  if (similarity !== undefined) return similarity;
  throw invalidRequest(`Similarity function ${name} was not recognized. Valid values are: ${SIMILARITIES.join(', ')}`);
}

export function isText(type: DataType): boolean {
  return type.kind === 'native' && (type.name === 'text' || type.name === 'ascii');
}

/** Whether a storage-attached index on such values takes `<` and `>`. */
export function hasRanges(type: DataType): boolean {
  return type.kind === 'native' && !isText(type) && type.name !== 'boolean' && type.name !== 'uuid';
}

export function indexedType(type: DataType, index: Pick<Index, 'kind'>): DataType {
  switch (index.kind) {
    case 'values':
      if (type.kind === 'map') return type.value;
      return type.kind === 'list' || type.kind === 'set' ? type.element : type;
    case 'keys':
      return type.kind === 'map' ? type.key : type;
    case 'entries':
      return type.kind === 'map' ? tupleOf(type.key, type.value) : type;
    default:
      return type;
  }
}

/** Whether an index on this vector column allows a search to miss some of the nearest rows. */
export function isApproximate({ indexes }: Table, { name }: Column): boolean {
  return indexes.some(({ column, options }) => column === name && options['approximate']?.toLowerCase() === 'true');
}
