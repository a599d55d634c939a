/** The commands that run a pipeline over the matches of a search (search/aggregate/). */

import type { CommandContext } from '../execution/context.ts';
import { ErrorText, replyError } from '../protocol/errors.ts';
import type { PendingReply } from '../protocol/pending-reply.ts';
import type { Request } from '../protocol/request.ts';
import { AggregateRequest, type CursorOptions, parseCursorOptions } from '../search/aggregate/aggregate-request.ts';
import { aggregateAtOnce } from '../search/aggregate/pipeline.ts';
import { type Plan, planAggregation, planTagValues } from '../search/aggregate/plan.ts';
import { Arguments, quoted, unsupported } from '../search/arguments.ts';
import { AggregateRun } from '../search/cluster/aggregate-run.ts';
import { ARGUMENT_BYTES_MAX, allMatches } from '../search/cluster/search-run.ts';
import type { ClientConnection } from '../server/connection-view.ts';
import type { CommandSpec } from '../table/command-spec.ts';
import { changesAll } from './scripting.ts';
import { open, openInDatabase, shared, wordsFrom } from './search.ts';
import { allMatchesInDatabase } from './search-steps.ts';

function isConnected(connection: ClientConnection): () => boolean {
  return () => !connection.isGone;
}

function parse(request: Request): AggregateRequest {
  if (request.weight() > ARGUMENT_BYTES_MAX)
    throw replyError(`ERR the arguments of an aggregation have at most ${ARGUMENT_BYTES_MAX} bytes`);
  return new AggregateRequest(wordsFrom(request, 2));
}

async function replyTo(connection: ClientConnection, plan: Plan, cursor?: CursorOptions): Promise<Buffer> {
  const { door, resp3 } = connection;
  const run = new AggregateRun(door, plan, (search, isAwaited) =>
    allMatches({ door }, search, isAwaited, search === plan.search ? plan.reduction?.words : undefined),
  );
  if (cursor !== undefined) return door.cursors.open(run, cursor, connection, isConnected(connection));
  return (await run.page({ resp3 }, isConnected(connection))).reply;
}

function replyInDatabase(context: CommandContext, plan: Plan): void {
  const { reply, prng } = context;
  reply.append(aggregateAtOnce(plan, (search) => allMatchesInDatabase(context, search), prng, reply.resp3));
}

export const aggregate = {
  ...shared,
  name: 'FT.AGGREGATE',
  summary: 'Groups, transforms and sorts the documents of an index that match a query.',
  complexity: 'O(N), N matches; with SORTBY O(N log M), M results',
  arity: -3,
  flags: ['readonly'],
  checksRights: true,
  runInDatabase(context: CommandContext): void {
    const request = parse(context.request);
    if (request.cursor !== undefined) throw unsupported('WITHCURSOR in a transaction or script');
    replyInDatabase(context, planAggregation(openInDatabase(context), request));
  },
  start(connection: ClientConnection, given: Request, pending: PendingReply): void {
    const request = parse(given);
    changesAll(pending, replyTo(connection, planAggregation(open(connection, given), request), request.cursor));
  },
} as const satisfies CommandSpec;

export const cursor = {
  ...shared,
  name: 'FT.CURSOR',
  summary: 'Reads the next rows of an aggregation, or ends it.',
  complexity: 'O(N), N matches that the rows need',
  arity: -4,
  flags: ['readonly', 'noscript'],
  note: 'Any node serves a cursor to the user who made it. It ends with the node that made it.',
  start(connection: ClientConnection, request: Request, pending: PendingReply): void {
    const { door, user, resp3, physicalDatabase } = connection;
    const args = new Arguments(wordsFrom(request, 1));
    const action = args.text('FT.CURSOR').toUpperCase();
    if (action !== 'READ' && action !== 'DEL') throw unsupported(`${quoted(action)} of FT.CURSOR`);
    door.executor.indexes.open(physicalDatabase, args.text('the index'), user);
    const id = args.count('the cursor');
    const { pageRows } = parseCursorOptions(args);
    if (!args.isDone) throw replyError(ErrorText.syntax);
    changesAll(pending, door.cursors.perform({ action, id, user, resp3, pageRows }, isConnected(connection)));
  },
} as const satisfies CommandSpec;

export const tagValues = {
  ...shared,
  name: 'FT.TAGVALS',
  summary: 'Lists the different tags in a field of an index.',
  complexity: 'O(N), N different tags',
  arity: 3,
  flags: ['readonly'],
  checksRights: true,
  runInDatabase(context: CommandContext): void {
    replyInDatabase(context, planTagValues(openInDatabase(context), context.request.string(2)));
  },
  start(connection: ClientConnection, request: Request, pending: PendingReply): void {
    changesAll(pending, replyTo(connection, planTagValues(open(connection, request), request.string(2))));
  },
} as const satisfies CommandSpec;
