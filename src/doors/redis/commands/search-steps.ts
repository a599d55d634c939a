/** What the leader of a tablet does for the search commands. Arguments begin with the first and the last slot. */
import type { CommandContext } from '../execution/context.ts';
import { INTEGER_ROWS } from '../execution/step-forms.ts';
import type { SlotRange } from '../keys/databases.ts';
import { replyError } from '../protocol/errors.ts';
import { reduceHits } from '../search/aggregate/reduction.ts';
import { Allowance } from '../search/allowance.ts';
import { buildParts } from '../search/building.ts';
import { Candidates } from '../search/candidates.ts';
import type { SearchIndexes } from '../search/cluster/search-indexes.ts';
import type { PiecePlace } from '../search/document-reader.ts';
import { type Piece, type Progress, searchPiece } from '../search/piece.ts';
import { decodeOrder, decodeTallyOrder, PIECE, TALLY } from '../search/piece-codec.ts';
import { type Hit, Ranking } from '../search/ranking.ts';
import type { Results } from '../search/replies.ts';
import type { IndexDefinition } from '../search/schema.ts';
import type { Corpus } from '../search/scoring.ts';
import type { SearchRequest } from '../search/search-request.ts';
import { corpusOf, type Tally, tallyPiece } from '../search/statistics.ts';
import { completePart, partOfIndex } from '../search/tablet-parts.ts';
import type { CommandSpec } from '../table/command-spec.ts';

const step = { group: 'search', since: '8.0.0', internal: true, lastSlotArgument: 2, arity: 4 } as const;

const rangeIn = ({ request }: CommandContext): SlotRange => ({
  first: Number(request.string(1)),
  last: Number(request.string(2)),
});

export function indexesOf({ indexes }: CommandContext): SearchIndexes {
  if (indexes === undefined) throw replyError('ERR there are no search indexes outside of a cluster');
  return indexes;
}

function placeOf(context: CommandContext, id: string, range: SlotRange): PiecePlace {
  const { keyspace } = context;
  const part = indexesOf(context).isSection(range) ? completePart(keyspace.transaction, id, range) : undefined;
  return { keyspace, range, part };
}

function corpusIn(place: PiecePlace, request: SearchRequest): Corpus {
  let tally: Tally | undefined;
  do tally = tallyPiece(place, request, tally);
  while (tally.next !== undefined);
  return corpusOf(request.query, [tally]);
}

function* piecesInDatabase(context: CommandContext, request: SearchRequest, ranking?: Ranking): Generator<Piece> {
  const place = placeOf(context, request.schema.definition.id, { first: context.slot, last: context.slot });
  const corpus = request.isScored ? corpusIn(place, request) : undefined;
  let progress: Progress = { matches: 0 };
  do {
    const piece = searchPiece(place, { request, progress, bound: ranking?.bound, corpus });
    yield piece;
    progress = piece;
  } while (progress.cursor !== undefined);
}

/** A whole search within a transaction or script. */
export function searchInDatabase(context: CommandContext, request: SearchRequest): Results {
  request.checkBoosts();
  const ranking = new Ranking(request);
  let matches = 0;
  for (const piece of piecesInDatabase(context, request, ranking)) {
    for (const hit of piece.hits) if (ranking.admits(hit)) ranking.add(hit);
    ({ matches } = piece);
  }
  return { matches, hits: ranking.page() };
}

/** As `allMatches` (search/cluster/search-run.ts). */
export function* allMatchesInDatabase(context: CommandContext, request: SearchRequest): Generator<readonly Hit[]> {
  if (request.hasScores) request.checkBoosts();
  if (request.query.nearest !== undefined) yield searchInDatabase(context, request.unlimited()).hits;
  else for (const { hits } of piecesInDatabase(context, request.unlimited())) yield hits;
}

/** @FT.TALLY first last order: piece-codec.ts */
export const tallyStep = {
  ...step,
  name: '@FT.TALLY',
  summary: 'Counts the words of a query in a section for a while.',
  flags: ['readonly'],
  run(context: CommandContext): void {
    const [request, before] = decodeTallyOrder(context.request.string(3));
    const place = placeOf(context, request.schema.definition.id, rangeIn(context));
    context.give(TALLY, tallyPiece(place, request, before ?? undefined));
  },
} as const satisfies CommandSpec;

/** @FT.SEARCH first last order: piece-codec.ts */
export const searchStep = {
  ...step,
  name: '@FT.SEARCH',
  summary: 'Searches a section for a while.',
  flags: ['readonly'],
  run(context: CommandContext): void {
    const order = decodeOrder(context.request.string(3));
    const place = placeOf(context, order.request.schema.definition.id, rangeIn(context));
    const piece = searchPiece(place, order);
    const { request, aggregation } = order;
    context.give(PIECE, aggregation ? { ...piece, hits: reduceHits(request.schema, aggregation, piece.hits) } : piece);
  },
} as const satisfies CommandSpec;

/** @FT.PURGE first last order: as @FT.SEARCH for all documents, which it removes. */
export const purgeStep = {
  ...step,
  name: '@FT.PURGE',
  summary: 'Removes documents of an index.',
  flags: ['write'],
  run(context: CommandContext): void {
    const { request, progress } = decodeOrder(context.request.string(3));
    const place = placeOf(context, request.schema.definition.id, rangeIn(context));
    const keys: string[] = [];
    const candidates: Candidates = new Candidates(place, request, {
      visit({ key, bytes, valueBytes }) {
        keys.push(key);
        // To remove its terms costs far more than to read it. Its name has none.
        candidates.allowance.spend(4, 32 * (bytes.length - key.length) + key.length + valueBytes);
      },
    });
    const cursor = candidates.piece(progress.cursor);
    for (const key of keys) {
      const stored = candidates.reader.find(key);
      if (stored !== undefined) context.keyspace.remove(stored.slot, key);
    }
    context.effects.nameEvent('del');
    context.give(PIECE, { matches: 0, cursor, hits: [] });
  },
} as const satisfies CommandSpec;

/** @FT.BUILD first last id: the first piece of the background's work, which is all that a few keys need. */
export const buildStep = {
  ...step,
  name: '@FT.BUILD',
  summary: 'Begins to build an index.',
  flags: ['write'],
  run(context: CommandContext): void {
    const indexes = indexesOf(context);
    const definition = indexes.definitions().find(({ id }) => id === context.request.string(3));
    const sections = definition === undefined ? [] : indexes.sectionsIn(rangeIn(context));
    const { version } = indexes;
    const wanted = sections.map((range) => ({ ...range, definition: definition as IndexDefinition, version }));
    buildParts(context.keyspace, wanted, new Allowance());
    context.reply.ok();
  },
} as const satisfies CommandSpec;

/** For each section: documents, unfit documents, and 1 if its part is complete. */
export function countsIn(context: CommandContext, id: string, range: SlotRange): number[][] {
  const { transaction } = context.keyspace;
  return indexesOf(context)
    .sectionsIn(range)
    .map((section) => {
      const part = partOfIndex(transaction, id, section);
      const { documents = 0, unfit = 0 } = part?.counts(transaction) ?? {};
      return [documents, unfit, Number(completePart(transaction, id, section) !== undefined)];
    });
}

/** @FT.COUNTS first last id: `countsIn` */
export const countsStep = {
  ...step,
  name: '@FT.COUNTS',
  summary: 'Counts the documents of an index.',
  flags: ['readonly'],
  run(context: CommandContext): void {
    context.give(INTEGER_ROWS, countsIn(context, context.request.string(3), rangeIn(context)));
  },
} as const satisfies CommandSpec;
