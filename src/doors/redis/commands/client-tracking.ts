/** CLIENT TRACKING, CACHING and TRACKINGINFO. The table of keys is in notifications/tracking.ts. */

import { admitPrefixes, refuseOverlaps } from '../notifications/prefixes.ts';
import type { SiblingRedirect } from '../notifications/sibling-redirect.ts';
import type { TrackingOptions } from '../notifications/tracking.ts';
import { ErrorText, replyError } from '../protocol/errors.ts';
import type { PendingReply } from '../protocol/pending-reply.ts';
import { writeTree } from '../protocol/reply-tree.ts';
import { Constant } from '../protocol/reply-writer.ts';
import type { Request } from '../protocol/request.ts';
import { changedBy } from '../pubsub/kinds.ts';
import { nodeOfClient } from '../server/client-registry.ts';
import type { ClientConnection } from '../server/connection-view.ts';
import type { Answer } from './server-subcommand.ts';

const MODES = ['bcast', 'optin', 'optout'] as const;

const NO_TARGET = 'ERR The client ID you want redirect to does not exist';

/** Whether that id is one of another process behind the same port. */
function isOfSibling({ kind, door }: ClientConnection, client: number): boolean {
  return kind === 'single' && door.siblings.others().some(({ id }) => id === nodeOfClient(client));
}

function redirectAt(connection: ClientConnection, request: Request, index: number): number {
  const { door } = connection;
  const id = request.integer(index);
  if (id === undefined) throw replyError(ErrorText.notInteger);
  if (isOfSibling(connection, Number(id))) return Number(id);
  door.clients.requireLocal(Number(id));
  if (door.clients.get(Number(id)) === undefined) throw replyError(NO_TARGET);
  return Number(id);
}

function parseOptions(connection: ClientConnection, request: Request): TrackingOptions {
  const words = new Set<string>();
  const prefixes = new Set(connection.tracked?.options.prefixes);
  let redirect = 0;
  for (let index = 3; index < request.count; index += 1) {
    const word = request.string(index).toLowerCase();
    words.add(word);
    if ([...MODES, 'noloop'].includes(word)) continue;
    index += 1;
    if (index === request.count || !['prefix', 'redirect'].includes(word)) throw replyError(ErrorText.syntax);
    if (word === 'prefix') prefixes.add(request.string(index));
    else redirect = redirectAt(connection, request, index);
  }
  const mode = modeOf(words, connection.tracked?.options);
  if (mode === 'bcast' && !words.has('prefix')) prefixes.add('');
  const prefixBytes = admitPrefixes(prefixes);
  const sorted = [...prefixes].sort();
  if (words.has('prefix')) refuseOverlaps(sorted);
  return { mode, prefixes: sorted, prefixBytes, redirect, noLoop: words.has('noloop') };
}

function modeOf(words: ReadonlySet<string>, before: TrackingOptions | undefined): TrackingOptions['mode'] {
  const [mode = 'default', second] = MODES.filter((each) => words.has(each));
  if (words.has('prefix') && mode !== 'bcast') throw replyError('ERR PREFIX option requires BCAST mode to be enabled');
  if (second !== undefined) throw replyError('ERR BCAST, OPTIN and OPTOUT exclude each other');
  const modes = [before?.mode ?? mode, mode];
  if (modes[0] !== mode && (modes.includes('bcast') || !modes.includes('default')))
    throw replyError('ERR switch tracking off before you change its mode');
  return mode;
}

function switchOff(connection: ClientConnection, request: Request): void {
  if (request.word(2) !== 'OFF') throw replyError(ErrorText.syntax);
  connection.stopTracking();
}

export function startTracking(connection: ClientConnection, request: Request, pending: PendingReply): void {
  if (request.word(2) === 'SYNC') {
    sync(connection, request, pending);
    return;
  }
  if (request.word(2) !== 'ON') {
    switchOff(connection, request);
    pending.finishWith(Constant.ok);
    return;
  }
  const options = parseOptions(connection, request);
  const { redirect } = options;
  if (!isOfSibling(connection, redirect)) {
    switchOn(connection, options, undefined, pending);
    return;
  }
  const { tracking, clients } = connection.door;
  void tracking.redirectTo(connection, nodeOfClient(redirect), redirect).then((sibling) => {
    if (sibling === undefined) pending.finishError(`TRYAGAIN the process of client ${redirect} does not answer`);
    // A connection that has closed meanwhile would never be taken out of the table again.
    else if (sibling === null || clients.get(connection.id) === undefined) pending.finishError(NO_TARGET);
    else switchOn(connection, options, sibling, pending);
  });
}

function switchOn(
  connection: ClientConnection,
  options: TrackingOptions,
  sibling: SiblingRedirect | undefined,
  pending: PendingReply,
): void {
  const { router, tracking, acl } = connection.door;
  const ownChanges = changedBy(router.view().self, connection.id);
  const sight = acl.sightOf(connection.user);
  connection.tracked ??= { options, sight, isException: false, keys: new Set(), connection, ownChanges };
  connection.tracked.sibling?.close();
  Object.assign(connection.tracked, { options, sibling });
  tracking.add(connection.tracked, () => pending.finishWith(Constant.ok));
}

/** Other nodes report their changes without anybody waiting, so no other reply proves that all reports have come. */
function sync({ door, tracked }: ClientConnection, request: Request, pending: PendingReply): void {
  if (request.count > 3) throw replyError(ErrorText.syntax);
  if (tracked === undefined) throw replyError('ERR CLIENT TRACKING SYNC needs CLIENT TRACKING ON');
  const finish = (): void => pending.finishWith(Constant.ok);
  door.pubsub.syncInvalidations(() =>
    tracked.sibling === undefined ? finish() : tracked.sibling.whenDelivered(finish),
  );
}

/** A transaction cannot wait for the other nodes. */
export const trackingInTransaction: Answer = (connection, request, reply) => {
  if (['ON', 'SYNC'].includes(request.word(2))) throw replyError(ErrorText.notInMulti);
  switchOff(connection, request);
  reply.ok();
};

export const caching: Answer = ({ tracked }, request, reply) => {
  if (tracked === undefined) {
    throw replyError(
      'ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or OPTOUT mode enabled',
    );
  }
  const word = request.word(2);
  if (word !== 'YES' && word !== 'NO') throw replyError(ErrorText.syntax);
  const mode = word === 'YES' ? 'optin' : 'optout';
  if (tracked.options.mode !== mode) {
    throw replyError(
      `ERR CLIENT CACHING ${word} is only valid when tracking is enabled in ${mode.toUpperCase()} mode.`,
    );
  }
  tracked.isException = true;
  reply.ok();
};

function flagsOf({ tracked, door }: ClientConnection): string[] {
  if (tracked === undefined) return ['off'];
  const { mode, noLoop, redirect } = tracked.options;
  const flags = mode === 'default' ? ['on'] : ['on', mode];
  if (tracked.isException) flags.push(mode === 'optin' ? 'caching-yes' : 'caching-no');
  if (noLoop) flags.push('noloop');
  if (tracked.sibling?.isBroken ?? (redirect !== 0 && door.clients.get(redirect) === undefined))
    flags.push('broken_redirect');
  return flags;
}

export const trackingInfo: Answer = (connection, _request, reply) => {
  const { redirect = -1, prefixes = [] } = connection.tracked?.options ?? {};
  const flags = flagsOf(connection);
  reply.map(3);
  reply.text('flags');
  reply.set(flags.length);
  for (const part of [...flags, 'redirect', redirect, 'prefixes', [...prefixes]]) writeTree(reply, part);
};
