/** A piece of a search between nodes: the order for it is JSON, and what it has found is RESP. Version 1. */
import { writeTree } from '../protocol/reply-tree.ts';
import type { ReplyWriter } from '../protocol/reply-writer.ts';
import { arrayElements, bulkPayload } from '../protocol/resp-reader.ts';
import type { Piece, Progress } from './piece.ts';
import type { Hit, Rank } from './ranking.ts';
import type { IndexDefinition } from './schema.ts';
import { SearchRequest } from './search-request.ts';
import { schemaOf } from './tablet-parts.ts';

/** It has the index's definition, so the leader's catalog does not matter. */
type Order = [IndexDefinition, args: readonly string[], Progress, bound: Rank | null];

export function encodeOrder({ schema, args }: SearchRequest, progress: Progress, bound: Rank | undefined): Buffer {
  const rank = bound === undefined ? null : { key: bound.key, distance: bound.distance, sortKey: bound.sortKey };
  return Buffer.from(JSON.stringify([schema.definition, args, progress, rank] satisfies Order), 'latin1');
}

export function decodeOrder(text: string): { request: SearchRequest; progress: Progress; bound: Rank | undefined } {
  const [definition, args, progress, bound] = JSON.parse(text) as Order;
  return { request: new SearchRequest(schemaOf(definition), args), progress, bound: bound ?? undefined };
}

export function writePiece(reply: ReplyWriter, { matches, cursor, hits }: Piece): void {
  const rows = hits.map(({ key, distance, sortKey, content }) => [key, distance, sortKey, ...content]);
  writeTree(reply, [JSON.stringify({ matches, cursor } satisfies Progress), ...rows]);
}

export function decodePiece(reply: Buffer): Piece {
  const textOf = (element: Buffer): string | undefined => bulkPayload(element)?.latin1Slice();
  const [head, ...rows] = arrayElements(reply) as [Buffer, ...Buffer[]];
  const hits = rows.map((row): Hit => {
    const [key = '', distance = '', sortKey = '', ...content] = (arrayElements(row) as Buffer[]).map(textOf);
    return { key, distance, sortKey, content };
  });
  return { ...(JSON.parse(textOf(head) as string) as Progress), hits };
}
