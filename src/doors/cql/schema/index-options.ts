/**
 * Which options CREATE INDEX takes. An option that we would ignore could change which rows a query finds, so it is refused, unless it
 * only tunes Cassandra's own structures. Indexes that are stored already are not checked again.
 */
import { invalidRequest } from '../errors.ts';
import type { CreateIndex, Properties } from '../language/ast.ts';
import type { DataType } from '../types/data-type.ts';
import { delimiterOf, isAttachedClass, isSasiClass, isText } from './index-kinds.ts';
import type { Index } from './model.ts';

const SASI_OPTIONS = ['mode', 'analyzed', 'analyzer_class'] as const;

const EFFECTIVE = {
  attached: ['case_sensitive', 'normalize', 'ascii'],
  vector: ['similarity_function', 'approximate'],
  sasi: SASI_OPTIONS,
  sasiFolding: [...SASI_OPTIONS, 'case_sensitive', 'normalize_lowercase', 'normalize_uppercase'],
  sasiDelimiter: [...SASI_OPTIONS, 'delimiter'],
} as const;

/** These trade memory or recall for speed, in Cassandra or in DataStax's fork. */
const TUNING: ReadonlySet<string> = new Set([
  'maximum_node_connections',
  'construction_beam_width',
  'optimize_for',
  'source_model',
  'neighborhood_overflow',
  'alpha',
  'enable_hierarchy',
  'bkd_postings_min_leaves',
  'bkd_postings_skip',
  'max_compaction_flush_memory_in_mb',
  'is_literal',
]);

/** The value of each switch with which texts are compared as they are, as every index can do. */
const NEUTRAL: ReadonlyMap<string, string> = new Map([
  ['case_sensitive', 'true'],
  ['normalize', 'false'],
  ['ascii', 'false'],
  ['normalize_lowercase', 'false'],
  ['normalize_uppercase', 'false'],
]);

export function optionsOf(properties: Properties): Record<string, string> {
  const options = properties.get('options');
  return options === undefined || typeof options === 'string' ? {} : Object.fromEntries(options);
}

/** The names of the options that mean something to an index of this class on a column of this type. */
export function effectiveOptions(
  name: string | undefined,
  options: Index['options'],
  type: DataType,
): readonly string[] {
  if (isAttachedClass(name)) return type.kind === 'vector' ? EFFECTIVE.vector : EFFECTIVE.attached;
  if (!isSasiClass(name)) return [];
  if (delimiterOf(options) !== undefined) return EFFECTIVE.sasiDelimiter;
  return options['analyzer_class']?.endsWith('.NonTokenizingAnalyzer') ? EFFECTIVE.sasiFolding : EFFECTIVE.sasi;
}

/** `type`: of the indexed column. */
export function checkIndexOptions({ class: implementation, properties }: CreateIndex, type: DataType): void {
  for (const [name, value] of properties) {
    if (name !== 'options' || typeof value === 'string')
      throw invalidRequest(`Invalid property '${name}'; an index takes only a map, as in WITH OPTIONS = {...}`);
  }
  const options = optionsOf(properties);
  const effective = effectiveOptions(implementation, options, type);
  for (const [name, value] of Object.entries(options)) {
    if ((NEUTRAL.has(name) || name === 'analyzed') && !/^(true|false)$/i.test(value))
      throw invalidRequest(`Illegal value for boolean option '${name}': ${value}`);
    if (effective.includes(name) || TUNING.has(name) || NEUTRAL.get(name) === value.toLowerCase()) continue;
    throw invalidRequest(
      `The option ${name} is not supported on this index, and queries could miss rows without it. The index takes ${effective.join(', ') || 'no options'}`,
    );
  }
  if (isSasiClass(implementation)) checkAnalyzed(options, type);
}

/** In Cassandra `analyzed` turns the named analyzer off, or turns on StandardAnalyzer where none is named. */
function checkAnalyzed({ analyzed, analyzer_class: analyzer }: Index['options'], type: DataType): void {
  if (analyzed?.toLowerCase() === 'true' && analyzer === undefined && isText(type))
    throw invalidRequest(
      'analyzed without analyzer_class means StandardAnalyzer, which is not supported; name NonTokenizingAnalyzer or DelimiterAnalyzer',
    );
  if (analyzed?.toLowerCase() === 'false' && analyzer !== undefined && !analyzer.endsWith('.NoOpAnalyzer'))
    throw invalidRequest("'analyzed': 'false' contradicts analyzer_class; leave one of them out");
}
