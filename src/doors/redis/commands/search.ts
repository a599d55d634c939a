/** The search commands. Any node answers for the whole database, on both ports. */

import type { CommandContext } from '../execution/context.ts';
import { rangesByTablet, runOnRanges } from '../execution/fan-out.ts';
import { DONE, INTEGER_ROWS } from '../execution/step-forms.ts';
import { databaseOf } from '../keys/databases.ts';
import { afterEffect, ErrorText, replyError } from '../protocol/errors.ts';
import type { PendingReply } from '../protocol/pending-reply.ts';
import { Constant, ReplyWriter } from '../protocol/reply-writer.ts';
import type { Request } from '../protocol/request.ts';
import type { StepForm } from '../protocol/step-form.ts';
import { unsupported } from '../search/arguments.ts';
import { purge, rangeOfDatabase, search } from '../search/cluster/search-run.ts';
import { type IndexState, writeInfo, writeNames, writeResults } from '../search/replies.ts';
import { Schema } from '../search/schema.ts';
import { SearchRequest } from '../search/search-request.ts';
import type { ClientConnection } from '../server/connection-view.ts';
import type { CommandSpec } from '../table/command-spec.ts';
import { changeErrorText, changesAll } from './scripting.ts';
import { countsIn, indexesOf, searchInDatabase } from './search-steps.ts';

const merging = new ReplyWriter();
export const shared = { group: 'search', since: '8.0.0', categories: ['search'] } as const;
const ID_DIGITS = 12;
/** Programs compare these errors as a whole, so they go without ERR. */
const INDEX_EXISTS = 'Index already exists';
const NOTHING_TO_DROP = 'Unknown Index name';

export const wordsFrom = (request: Request, first: number): string[] =>
  request.rest(first).map((word) => word.latin1Slice());

export function open({ door, physicalDatabase, user }: ClientConnection, request: Request): Schema {
  return door.executor.indexes.open(physicalDatabase, request.string(1), user);
}

export function openInDatabase(context: CommandContext): Schema {
  return indexesOf(context).open(databaseOf(context.slot), context.request.string(1), context.user);
}

/** Runs a step that takes the index's id on all its tablets. Rejects with `ReplyError`. */
function onTablets<Result>(
  { door }: ClientConnection,
  { definition }: Schema,
  name: string,
  form: StepForm<Result>,
): Promise<readonly Result[]> {
  return new Promise((resolve, reject) =>
    runOnRanges(
      door,
      rangesByTablet(door, rangeOfDatabase(definition.database)),
      { name, form, args: [definition.id] },
      (results, error) => (error === undefined ? resolve(results) : reject(replyError(error))),
    ),
  );
}

function finishWhen<T>(
  { resp3 }: ClientConnection,
  pending: PendingReply,
  result: Promise<T>,
  write: (value: T) => void,
): void {
  result.then(
    (value) => pending.finishMerged(merging, resp3, () => write(value)),
    (error: unknown) => pending.finishError(changeErrorText(error)),
  );
}

export const create = {
  ...shared,
  name: 'FT.CREATE',
  summary: 'Makes an index over the hashes or JSON documents with some prefixes.',
  complexity: 'O(1); existing keys are indexed in the background',
  arity: -5,
  flags: ['write', 'denyoom', 'noscript'],
  startsInTransaction: 'before',
  start(connection: ClientConnection, request: Request, pending: PendingReply): void {
    const { door, physicalDatabase: database, user } = connection;
    const { indexes } = door.executor;
    const schema = new Schema({ id: door.randomHex(ID_DIGITS), database, args: wordsFrom(request, 1) });
    indexes.requireRights(schema, user, 'read');
    // What that step does not get done, the background does.
    const begin = () => onTablets(connection, schema, '@FT.BUILD', DONE).catch(() => undefined);
    const created = indexes.create(schema.definition).then(begin, (error: Error) => {
      throw error.message === INDEX_EXISTS ? replyError(INDEX_EXISTS) : error;
    });
    finishWhen(connection, pending, created, () => merging.ok());
  },
} as const satisfies CommandSpec;

export const find = {
  ...shared,
  name: 'FT.SEARCH',
  summary: 'Finds the documents of an index that match a query.',
  complexity: 'O(N), N documents that fulfil the most selective condition',
  arity: -3,
  flags: ['readonly'],
  checksRights: true,
  note: 'Results are ordered by SORTBY, by the distance of KNN, or else by score. Ties are in the order of keys.',
  runInDatabase(context: CommandContext): void {
    const schema = openInDatabase(context);
    const request = new SearchRequest(schema, wordsFrom(context.request, 2));
    writeResults(context.reply, request, searchInDatabase(context, request));
  },
  start(connection: ClientConnection, given: Request, pending: PendingReply): void {
    const request = new SearchRequest(open(connection, given), wordsFrom(given, 2));
    finishWhen(connection, pending, search(connection, request), (results) => writeResults(merging, request, results));
  },
} as const satisfies CommandSpec;

function stateOf(rows: readonly number[][]): IndexState {
  const sum = (column: number): number => rows.reduce((total, row) => total + (row[column] as number), 0);
  return { documents: sum(0), unfit: sum(1), built: sum(2) / rows.length };
}

/**
 * For an index that is being built, whose parts have counted only some documents. LangChain numbers new keys from `num_docs`, so with
 * too low a count it would overwrite old ones.
 */
function countingAll(schema: Schema): SearchRequest {
  return new SearchRequest(schema, ['*', 'LIMIT', '0', '0']);
}

export const info = {
  ...shared,
  name: 'FT.INFO',
  summary: 'Tells the schema of an index, and how many documents it has.',
  complexity: 'O(T), T tablets; O(N), N keys, while the index is built',
  arity: 2,
  flags: ['readonly'],
  checksRights: true,
  runInDatabase(context: CommandContext): void {
    const schema = openInDatabase(context);
    const rows = countsIn(context, schema.definition.id, { first: context.slot, last: context.slot });
    const state = stateOf(rows);
    const documents = state.built < 1 ? searchInDatabase(context, countingAll(schema)).matches : state.documents;
    writeInfo(context.reply, schema, { ...state, documents });
  },
  start(connection: ClientConnection, request: Request, pending: PendingReply): void {
    const schema = open(connection, request);
    const counted = onTablets(connection, schema, '@FT.COUNTS', INTEGER_ROWS).then(async (ofTablets) => {
      const state = stateOf(ofTablets.flat());
      if (state.built === 1) return state;
      return { ...state, documents: (await search(connection, countingAll(schema))).matches };
    });
    finishWhen(connection, pending, counted, (state) => writeInfo(merging, schema, state));
  },
} as const satisfies CommandSpec;

export const list = {
  ...shared,
  name: 'FT._LIST',
  summary: 'Lists the indexes of the database that the user may read.',
  complexity: 'O(N), N indexes',
  arity: 1,
  flags: ['readonly'],
  answer({ door, physicalDatabase, user }: ClientConnection, _request: Request, reply: ReplyWriter): void {
    writeNames(reply, door.executor.indexes.names(physicalDatabase, user));
  },
} as const satisfies CommandSpec;

export const dropIndex = {
  ...shared,
  name: 'FT.DROPINDEX',
  summary: 'Removes an index, and with DD its documents.',
  complexity: 'O(1); with DD O(N), N documents',
  arity: -2,
  flags: ['write', 'noscript'],
  categories: ['search', 'dangerous'],
  note: 'With DD the documents go first, a few at a time. After an error, repeat the command.',
  start(connection: ClientConnection, request: Request, pending: PendingReply): void {
    const { indexes } = connection.door.executor;
    // redis-py sends an empty argument in the place of DD.
    const option = request.count > 2 ? request.word(2) : '';
    if (request.count > 3 || (option !== 'DD' && option !== '')) throw replyError(ErrorText.syntax);
    if (indexes.find(connection.physicalDatabase, request.string(1)) === undefined) throw replyError(NOTHING_TO_DROP);
    const schema = open(connection, request);
    if (option === 'DD') indexes.requireRights(schema, connection.user, 'write');
    const drop = async (): Promise<Buffer> => {
      if (option === 'DD') await purge(connection, new SearchRequest(schema, ['*']));
      await indexes.drop([schema.definition]);
      return Constant.ok;
    };
    changesAll(
      pending,
      drop().catch((error: unknown) => Promise.reject(replyError(afterEffect(changeErrorText(error))))),
    );
  },
} as const satisfies CommandSpec;

const UNSUPPORTED = `ALTER CONFIG DICTADD DICTDEL DICTDUMP EXPLAIN EXPLAINCLI HYBRID
  PROFILE SPELLCHECK SUGADD SUGDEL SUGGET SUGLEN SYNDUMP SYNUPDATE`.split(/\s+/);

export const refusedSearchCommands: Readonly<Record<string, CommandSpec>> = Object.fromEntries(
  UNSUPPORTED.map((word) => {
    const name = `FT.${word}`;
    const summary = 'Not supported.';
    return [name, { ...shared, name, summary, arity: -1, flags: [], refusal: unsupported(name).message }];
  }),
);
