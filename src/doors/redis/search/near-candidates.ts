/** The candidates of a KNN or VECTOR_RANGE query, by the vector search of both doors. */
import { type Shortlist, shortlist } from '../../common/vectors/shortlist.ts';
import type { VectorSource } from '../../common/vectors/vector-cache.ts';
import { afterPrefix } from '../keys/key-layout.ts';
import { Allowance } from './allowance.ts';
import { Document } from './document.ts';
import { DocumentReader, type PiecePlace } from './document-reader.ts';
import type { IndexPart } from './index-part.ts';
import { Candidate } from './matching.ts';
import type { Condition, Measure, Query } from './query.ts';
import type { Field } from './schema.ts';
import type { SearchRequest } from './search-request.ts';
import { storedElements, type VectorShape } from './vectors.ts';

/** To give up ranking costs far more than a longer piece. */
const MEASURED_PIECES = 4;

/** Every result is among the `count` nearest matches, and within the radius. */
export interface Nearness {
  readonly measure: Measure;
  readonly count: number;
  readonly radius: number;
}

/** `farthest`: the distance of the worst result that still matters to KNN. */
export function nearnessOf({ condition, distances, nearest }: Query, farthest: number): Nearness | undefined {
  if (nearest === undefined) return requiredRange(condition);
  return { measure: distances.at(-1) as Measure, count: Math.max(1, nearest), radius: farthest };
}

function requiredRange(condition: Condition): Nearness | undefined {
  if (condition.kind === 'near') return { ...condition, count: Number.POSITIVE_INFINITY };
  return condition.kind === 'and' ? condition.parts.map(requiredRange).find(Boolean) : undefined;
}

function sourceOf({ vectors }: IndexPart, field: Field): VectorSource {
  const shape = field.vector as VectorShape;
  const vectorsOf: VectorSource['vectorsOf'] = (value, room) => {
    const record = new Document(value);
    return record.isOpaque ? [undefined] : record.vectors(field).map((vector) => storedElements(shape, vector, room()));
  };
  return { prefix: vectors, name: field.name, dimensions: shape.dimensions, metric: shape.metric, vectorsOf };
}

/** Refs stand in the place of keys. `measured` has the documents that have been read for it. */
export function nearRefs(
  place: PiecePlace,
  { schema, query, hasContent }: SearchRequest,
  { measure, count, radius }: Nearness,
  from: string,
): Shortlist & { readonly measured: ReadonlyMap<string, Document> } {
  const part = place.part as IndexPart;
  const reader = new DocumentReader(place, schema, new Allowance(MEASURED_PIECES));
  const measured = new Map<string, Document>();
  const refOf = (key: string): string => key.slice(part.vectors.length);
  const range = { lo: part.vectors + from, hi: afterPrefix(part.vectors) };
  const { keys, next, isRanked } = shortlist(place.keyspace.transaction, sourceOf(part, measure.field), range, {
    target: measure.target.quantized(),
    count,
    bound: radius,
    isSpent: () => reader.allowance.isSpent,
    readsOf: (key) => [key, part.documents + refOf(key)],
    measure(key) {
      const document = reader.ofRef(refOf(key));
      if (document === undefined) return undefined;
      measured.set(refOf(key), document);
      const candidate = new Candidate(schema, document);
      const distance = candidate.passes(query.condition) ? candidate.distance(measure) : undefined;
      reader.allowance.spend(
        0,
        candidate.costInBytes + (hasContent && distance !== undefined ? document.valueBytes : 0),
      );
      return distance;
    },
  });
  return { keys: keys.map(refOf), next: next === undefined ? undefined : refOf(next), isRanked, measured };
}
