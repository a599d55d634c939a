/** The replies of FT.SEARCH and FT.INFO, which differ between RESP2 and RESP3 in more than their types. */
import { oneLine } from '../protocol/errors.ts';
import type { ReplyWriter } from '../protocol/reply-writer.ts';
import type { PartCounts } from './index-part.ts';
import type { Hit } from './ranking.ts';
import type { Field, Schema } from './schema.ts';
import type { SearchRequest } from './search-request.ts';
import { STOP_WORDS } from './words.ts';

export interface Results {
  readonly matches: number;
  readonly hits: readonly Hit[];
}

export function writeResults(reply: ReplyWriter, request: SearchRequest, { matches, hits }: Results): void {
  const { hasContent, hasScores, query, offset } = request;
  // Documents may have come since the count of `*` was read.
  const total = Math.max(Math.min(matches, query.nearest ?? matches), hits.length && offset + hits.length);
  if (reply.resp3) {
    const results = hits.map(({ key, score, content }) => ({
      id: Buffer.from(key, 'latin1'),
      ...(hasScores ? { score: () => reply.double(score) } : {}),
      ...(hasContent ? { extra_attributes: () => writeContent(reply, content) } : {}),
      values: [],
    }));
    write(reply, { attributes: [], total_results: total, format: 'STRING', results, warning: [] });
    return;
  }
  reply.array(1 + hits.length * (1 + Number(hasScores) + Number(hasContent)));
  reply.integer(total);
  for (const { key, score, content } of hits) {
    reply.text(key);
    if (hasScores) reply.double(score);
    if (hasContent) writeContent(reply, content);
  }
}

function writeContent(reply: ReplyWriter, content: Hit['content']): void {
  reply.map(content.length / 2);
  for (const text of content) {
    if (text === undefined) reply.null();
    else reply.text(text);
  }
}

export function writeNames(reply: ReplyWriter, names: readonly string[]): void {
  reply.set(names.length);
  for (const name of names) write(reply, name);
}

export interface IndexState extends PartCounts {
  /** The share of the parts that is complete. */
  readonly built: number;
}

/** The entries of Redis 7.4 in their order, since node-redis 4 reads them by position. What has no meaning here is 0. */
export function writeInfo(reply: ReplyWriter, schema: Schema, { documents, unfit, built }: IndexState): void {
  const decimal = (text: string) => () => reply.decimal(text);
  const zero = decimal('0');
  const stopWords = [...schema.stopWords].map((word) => Buffer.from(word, 'latin1'));
  write(reply, {
    index_name: schema.name,
    index_options: schema.hints,
    index_definition: {
      key_type: schema.isJson ? 'JSON' : 'HASH',
      prefixes: schema.prefixes,
      default_score: decimal(schema.score),
    },
    attributes: schema.fields.map((field) => {
      const options = optionsOf(field, decimal(field.weight));
      return reply.resp3
        ? { ...options, flags: [...field.flags] }
        : [...Object.entries(options).flat(), ...field.flags];
    }),
    num_docs: documents,
    max_doc_id: documents,
    ...all(0, 'num_terms num_records'),
    ...all(zero, 'inverted_sz_mb vector_index_sz_mb'),
    total_inverted_index_blocks: 0,
    ...all(zero, 'offset_vectors_sz_mb doc_table_size_mb sortable_values_size_mb key_table_size_mb'),
    ...all(zero, 'tag_overhead_sz_mb text_overhead_sz_mb total_index_memory_sz_mb geoshapes_sz_mb'),
    ...all(zero, 'records_per_doc_avg bytes_per_record_avg offsets_per_term_avg offset_bits_per_record_avg'),
    hash_indexing_failures: unfit,
    total_indexing_time: zero,
    indexing: built < 1 ? 1 : 0,
    percent_indexed: () => reply.double(built),
    ...all(0, 'number_of_uses cleaning'),
    gc_stats: {
      ...all(zero, 'bytes_collected total_ms_run total_cycles average_cycle_time_ms last_run_time_ms'),
      ...all(zero, 'gc_numeric_trees_missed gc_blocks_denied'),
    },
    cursor_stats: all(0, 'global_idle global_total index_capacity index_total'),
    ...(schema.stopWords === STOP_WORDS ? {} : { stopwords_list: stopWords }),
    dialect_stats: all(0, 'dialect_1 dialect_2 dialect_3 dialect_4'),
    ...errorsOf(unfit),
    'field statistics': schema.fields.map(({ identifier, name }) => ({ identifier, attribute: name, ...errorsOf(0) })),
  });
}

function all(value: Tree, names: string): Record<string, Tree> {
  return Object.fromEntries(names.split(' ').map((name) => [name, value]));
}

function errorsOf(failures: number): Record<string, Tree> {
  const last = { 'last indexing error': 'N/A', 'last indexing error key': Buffer.from('N/A') };
  return { 'Index Errors': { 'indexing failures': failures, ...last } };
}

function optionsOf({ identifier, name, type, separator, vector }: Field, weight: Tree): Record<string, Tree> {
  const common = { identifier, attribute: name, type };
  if (type === 'TEXT') return { ...common, WEIGHT: weight };
  if (type === 'TAG') return { ...common, SEPARATOR: separator };
  if (vector === undefined) return common;
  const { algorithm, dimensions, metric, tuning } = vector;
  const graph = { M: Number(tuning.get('M') ?? 16), ef_construction: Number(tuning.get('EF_CONSTRUCTION') ?? 200) };
  const shape = { algorithm, data_type: vector.type, dim: dimensions, distance_metric: metric };
  return {
    ...common,
    ...shape,
    ...(algorithm === 'HNSW' ? graph : {}),
    ...(vector.isApproximate ? { approximate: 'TRUE' } : {}),
  };
}

/** A function writes its part itself. */
type Tree = string | number | Buffer | (() => void) | readonly Tree[] | { readonly [name: string]: Tree };

/** As in Redis, a text is a status line wherever it can be one: clients that do not decode bulk strings rely on it. */
function write(reply: ReplyWriter, tree: Tree): void {
  if (typeof tree === 'string') {
    if (oneLine(tree) === tree && !/[\x80-\xff]/.test(tree)) reply.status(tree);
    else reply.text(tree);
  } else if (typeof tree === 'number') reply.integer(Math.trunc(tree));
  else if (typeof tree === 'function') tree();
  else if (Buffer.isBuffer(tree)) reply.bulk(tree);
  else if (Array.isArray(tree)) {
    reply.array(tree.length);
    for (const child of tree) write(reply, child);
  } else {
    reply.map(Object.keys(tree).length);
    for (const child of Object.entries(tree).flat()) write(reply, child);
  }
}
