/** A piece of a search between nodes: the order for it is JSON, and what it has found is RESP. */

import { writeTree } from '../protocol/reply-tree.ts';
import type { ReplyWriter } from '../protocol/reply-writer.ts';
import { arrayElements, bulkText } from '../protocol/resp-reader.ts';
import type { StepForm } from '../protocol/step-form.ts';
import type { Order, Piece, Progress } from './piece.ts';
import type { Hit, Rank } from './ranking.ts';
import type { IndexDefinition } from './schema.ts';
import type { Corpus } from './scoring.ts';
import { SearchRequest } from './search-request.ts';
import type { Tally } from './statistics.ts';
import { schemaOf } from './tablet-parts.ts';

/** The last requests, so that their pieces do not parse and plan them again. */
const parsed: WeakRef<SearchRequest>[] = [];
const PARSED_MAX = 16;

/** It has the index's definition, so the leader's catalog does not matter. */
function encode({ schema, args }: SearchRequest, ...rest: readonly unknown[]): Buffer {
  return Buffer.from(JSON.stringify([schema.definition, args, ...rest]), 'latin1');
}

function decode<Rest extends unknown[]>(text: string): [SearchRequest, ...Rest] {
  const [definition, args, ...rest] = JSON.parse(text) as [IndexDefinition, string[], ...Rest];
  const schema = schemaOf(definition);
  for (const each of parsed) {
    const known = each.deref();
    if (
      known?.schema === schema &&
      known.args.length === args.length &&
      known.args.every((word, at) => word === args[at])
    )
      return [known, ...rest];
  }
  const request = new SearchRequest(schema, args);
  if (parsed.unshift(new WeakRef(request)) > PARSED_MAX) parsed.pop();
  return [request, ...rest];
}

export function encodeOrder({ request, progress, bound, corpus, aggregation }: Order): Buffer {
  const rank = bound && { key: bound.key, distance: bound.distance, sortKey: bound.sortKey };
  return encode(request, progress, rank, corpus, request.sampledField?.ordinal, ...(aggregation ? [aggregation] : []));
}

export function decodeOrder(text: string): Order {
  const [plain, progress, bound, corpus, sampled, aggregation] =
    decode<[Progress, Rank | null, (Corpus | null)?, (number | null)?, string[]?]>(text);
  const { schema, args } = plain;
  const request = typeof sampled === 'number' ? new SearchRequest(schema, args, schema.fields[sampled]) : plain;
  return { request, progress, bound: bound ?? undefined, corpus: corpus ?? undefined, aggregation };
}

export const encodeTallyOrder = (request: SearchRequest, before: Tally | undefined): Buffer => encode(request, before);

export const decodeTallyOrder = (text: string): [SearchRequest, Tally | null] => decode<[Tally | null]>(text);

export const TALLY: StepForm<Tally> = {
  write: (reply, tally) => writeTree(reply, JSON.stringify(tally)),
  read: (reply) => JSON.parse(bulkText(reply) as string) as Tally,
};

export const PIECE: StepForm<Piece> = { write: writePiece, read: decodePiece };

function writePiece(reply: ReplyWriter, { hits, ...progress }: Piece): void {
  const rows = hits.map(({ key, distance, sortKey, content }) => [key, distance, sortKey, ...content]);
  const scores = hits.some(({ score }) => score !== 0) ? hits.map(({ score }) => score) : undefined;
  // As texts, since JSON has no infinity.
  const states =
    hits[0]?.state && hits.map(({ state = [] }) => state.map((each) => (Object.is(each, -0) ? '-0' : String(each))));
  writeTree(reply, [JSON.stringify({ ...progress, scores, states }), ...rows]);
}

function decodePiece(reply: Buffer): Piece {
  const [head, ...rows] = arrayElements(reply) as [Buffer, ...Buffer[]];
  const { scores, states, ...progress } = JSON.parse(bulkText(head) as string) as Progress & {
    scores?: number[];
    states?: string[][];
  };
  const hits = rows.map((row, at): Hit => {
    const [key = '', distance = '', sortKey = '', ...content] = (arrayElements(row) as Buffer[]).map(bulkText);
    return { key, distance, sortKey, score: scores?.[at] ?? 0, content, state: states?.[at]?.map(Number) };
  });
  return { ...progress, hits };
}
