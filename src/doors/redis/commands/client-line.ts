/** A connection as CLIENT LIST and CLIENT INFO show it. */

import type { Kind } from '../pubsub/kinds.ts';
import type { ClientConnection } from '../server/connection-view.ts';

export function clientLine(client: ClientConnection, now_ms: number): string {
  const age_s = Math.max(0, Math.floor((now_ms - client.created_ms) / 1000));
  const idle_s = Math.max(0, Math.floor((now_ms - client.lastActive_ms) / 1000));
  return [
    `id=${client.id}`,
    `addr=${client.remote}`,
    `laddr=${client.local}`,
    'fd=0',
    `name=${client.name}`,
    `age=${age_s}`,
    `idle=${idle_s}`,
    `flags=${flagsOf(client)}`,
    `db=${client.database}`,
    `sub=${listensTo(client, 'channel')}`,
    `psub=${listensTo(client, 'pattern')}`,
    `ssub=${listensTo(client, 'shard')}`,
    `multi=${client.queuedCount}`,
    `watch=${client.watchedCount}`,
    `qbuf=${client.inputBytes}`,
    'qbuf-free=0',
    'argv-mem=0',
    'multi-mem=0',
    'rbs=0',
    'rbp=0',
    `obl=${client.outputBytes}`,
    `oll=${client.inFlightCount}`,
    `omem=${client.outputBytes}`,
    `tot-mem=${client.inputBytes + client.outputBytes}`,
    'events=r',
    `cmd=${client.lastCommand}`,
    `user=${client.user}`,
    `redir=${client.tracked?.options.redirect ?? -1}`,
    `resp=${client.resp3 ? 3 : 2}`,
    `lib-name=${client.libraryName}`,
    `lib-ver=${client.libraryVersion}`,
    `tot-net-in=${client.bytesIn}`,
    `tot-net-out=${client.bytesOut}`,
    `tot-cmds=${client.commandCount}`,
  ].join(' ');
}

export function bracketed(address: string | undefined): string {
  if (address === undefined) return '';
  return address.includes(':') ? `[${address}]` : address;
}

function listensTo(client: ClientConnection, kind: Kind): number {
  return client.isListening ? client.subscriptions.size(kind) : 0;
}

function flagsOf(client: ClientConnection): string {
  let flags = '';
  if (client.isListening) flags += 'P';
  if (client.queuedCount >= 0) flags += 'x';
  if (client.blocked?.isWaiting) flags += 'b';
  if (client.tracked !== undefined) flags += 't';
  if (client.door.monitors.has(client)) flags += 'O';
  if (client.readOnly) flags += 'r';
  if (client.noEvict) flags += 'e';
  if (client.noTouch) flags += 'T';
  return flags === '' ? 'N' : flags;
}

const TYPES = ['normal', 'master', 'replica', 'slave', 'pubsub'];

export function isKnownClientType(type: string): boolean {
  return TYPES.includes(type);
}

export function clientType(client: ClientConnection): string {
  return client.isListening ? 'pubsub' : 'normal';
}
