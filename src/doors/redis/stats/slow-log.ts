/** The commands whose evaluation has kept this node busy for long. Waiting for disks and replicas does not count. */
import { keptText } from '../../../base/kept-text.ts';
import type { SlowEntry } from '../../common/door-activity.ts';
import type { ReplyOwner } from '../protocol/pending-reply.ts';
import { Request } from '../protocol/request.ts';
import { commandText } from './command-text.ts';

const RECENT_MAX = 32;
const ARGUMENTS_MAX = 32;
const ARGUMENT_BYTES_MAX = 128;

export interface SlowLogLimits {
  readonly slowCommand_ms: number;
  readonly slowLogEntries_max: number;
}

type Entry = [id: number, at_s: number, took_us: number, words: string[], remote: string, name: string];

export class SlowLog {
  /** As SLOWLOG GET shows them, the oldest first. */
  readonly entries: Entry[] = [];
  readonly limits: SlowLogLimits;
  /** What the console is told beyond SLOWLOG GET. */
  readonly #details = new WeakMap<Entry, Pick<SlowEntry, 'at_ms' | 'client' | 'origin'>>();
  #nextId = 0;

  constructor(limits: SlowLogLimits) {
    this.limits = limits;
  }

  recent(): SlowEntry[] {
    return this.entries.slice(-RECENT_MAX).map((entry) => {
      const [, at_s, took_us, words, client] = entry;
      const text = commandText(words);
      return { at_ms: at_s * 1_000, took_ms: took_us / 1_000, text, client, ...this.#details.get(entry) };
    });
  }

  /** The address of a client of another node is not sent along with its commands. */
  add(request: Request, now_ms: number, took_ms: number, client: ReplyOwner): void {
    const sent = asSentByClient(request);
    if (sent === null) return;
    const words = abridged(sent, ARGUMENTS_MAX, ARGUMENT_BYTES_MAX);
    const { remote = '', requester } = client;
    const name = keptText(client.name ?? '');
    const entry: Entry = [this.#nextId, Math.floor(now_ms / 1_000), Math.round(took_ms * 1_000), words, remote, name];
    const origin = requester?.node === undefined ? undefined : { node: requester.node, lane: requester.laneId ?? 0 };
    this.#details.set(entry, { at_ms: now_ms, client: requester?.remote ?? remote, origin });
    this.entries.push(entry);
    this.#nextId += 1;
    this.entries.splice(0, this.entries.length - this.limits.slowLogEntries_max);
  }
}

/** The door's own steps begin with `@`. Null for those that carry no command of a client. */
function asSentByClient(request: Request): Request | null {
  const name = request.string(0);
  switch (name) {
    case '@ASUSER':
      return request.tail(2);
    case '@BLOCK':
      return request.tail(4);
    case '@EXEC':
      return Request.from(['EXEC']);
    case '@KEYS':
      return Request.from(['KEYS', request.bytes(3)]);
    default:
      return name.startsWith('@') ? null : request;
  }
}

/** The start of each of the first arguments, with notes on what is left out. */
export function abridged(request: Request, arguments_max: number, bytes_max: number): string[] {
  const shown = request.count > arguments_max ? arguments_max - 1 : request.count;
  const words = Array.from({ length: shown }, (_, index) => {
    const rest = request.length(index) - bytes_max;
    return rest > 0
      ? `${request.bytes(index).latin1Slice(0, bytes_max)}... (${rest} more bytes)`
      : request.string(index);
  });
  return shown < request.count ? [...words, `... (${request.count - shown} more arguments)`] : words;
}
