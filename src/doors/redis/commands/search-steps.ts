/** What the leader of a tablet does for the search commands. Arguments begin with the first and the last slot. */
import type { CommandContext } from '../execution/context.ts';
import type { SlotRange } from '../keys/databases.ts';
import { replyError } from '../protocol/errors.ts';
import { writeTree } from '../protocol/reply-tree.ts';
import { buildParts } from '../search/building.ts';
import { Allowance, Candidates } from '../search/candidates.ts';
import { type PiecePlace, searchPiece } from '../search/piece.ts';
import { decodeOrder, writePiece } from '../search/piece-codec.ts';
import type { IndexDefinition } from '../search/schema.ts';
import { findPart } from '../search/tablet-parts.ts';
import type { SearchIndexes } from '../server/search-indexes.ts';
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

export function placeOf(context: CommandContext, id: string, range: SlotRange): PiecePlace {
  const { keyspace } = context;
  const part = indexesOf(context).isSection(range) ? findPart(keyspace.transaction, id, range) : undefined;
  return { keyspace, range, part: part?.buildPosition(keyspace.transaction) === undefined ? part : undefined };
}

/** @FT.SEARCH first last order: piece-codec.ts */
export const searchStep = {
  ...step,
  name: '@FT.SEARCH',
  summary: 'Searches a section for a while.',
  flags: ['readonly'],
  run(context: CommandContext): void {
    const { request, progress, bound } = decodeOrder(context.request.string(3));
    const place = placeOf(context, request.schema.definition.id, rangeIn(context));
    writePiece(context.reply, searchPiece(place, request, progress, bound));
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
    const { keyspace, range, part } = placeOf(context, request.schema.definition.id, rangeIn(context));
    const candidates = new Candidates(keyspace, request, range, part, progress.cursor);
    const keys: string[] = [];
    const cursor = candidates.piece(({ key, bytes }) => {
      keys.push(key);
      // To remove its terms costs far more than to read it.
      candidates.allowance.spend(4, 32 * bytes.length);
    });
    for (const key of keys) {
      const stored = candidates.find(key);
      if (stored !== undefined) keyspace.remove(stored.slot, key);
    }
    context.effects.nameEvent('del');
    writePiece(context.reply, { matches: 0, cursor, hits: [] });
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
      const part = findPart(transaction, id, section);
      const { documents = 0, unfit = 0 } = part?.counts(transaction) ?? {};
      return [documents, unfit, Number(part !== undefined && part.buildPosition(transaction) === undefined)];
    });
}

/** @FT.COUNTS first last id: `countsIn` */
export const countsStep = {
  ...step,
  name: '@FT.COUNTS',
  summary: 'Counts the documents of an index.',
  flags: ['readonly'],
  run(context: CommandContext): void {
    writeTree(context.reply, countsIn(context, context.request.string(3), rangeIn(context)));
  },
} as const satisfies CommandSpec;
