/** Who listens to what on this node. */
import type { NodeId } from '../../../cluster/view.ts';
import type { Sight } from '../acl/sight.ts';
import { globMatches } from '../keys/glob.ts';
import type { PendingReply } from '../protocol/pending-reply.ts';
import { hearsCommandEvents } from './event-names.ts';
import { MessageFrames } from './frames.ts';
import { copyBytesOf, type Kind } from './kinds.ts';

/** When a listener last got a message, and from which node. */
export class Heard {
  /** When it last got one while there was no majority to ask (gap-guard.ts). */
  unguarded_ms = Number.NEGATIVE_INFINITY;
  #from: NodeId = 0;
  #at_ms = Number.NEGATIVE_INFINITY;
  #ofAnother_ms = Number.NEGATIVE_INFINITY;

  note(from: NodeId, now_ms: number): void {
    this.#ofAnother_ms = this.ofOthers_ms(from);
    this.#from = from;
    this.#at_ms = now_ms;
  }

  /** When it last got one from another node than `node`. */
  ofOthers_ms(node: NodeId): number {
    return node === this.#from ? this.#ofAnother_ms : this.#at_ms;
  }
}

/** Of a prepared message in the queue of a listener. */
export interface Place {
  settle(isCommitted: boolean): void;
  /** Nobody will say whether it is committed: the listener is closed, without what is behind it. */
  lose(): void;
}

export interface Listener {
  readonly heard: Heard;
  readonly resp3: boolean;
  /**
   * Most cluster clients subscribe to keyspace events on every master, and expect each event once. All events reach every node that
   * has a subscriber, so `keyspace-events-scope` only has to lift this filter.
   */
  readonly hearsOwnKeysOnly?: boolean;
  /** It gets the keyspace events only of these keys. */
  readonly sight?: Sight | null;
  /** Sends bytes that are no answer, in their order. */
  push(bytes: Buffer): void;
  /** As `push`, but the bytes and all behind them wait until the result is settled. */
  prepare(bytes: Buffer): Place;
  /** What is pushed from now on goes out after this answer. */
  pushBehind(reply: PendingReply): void;
  /** It has missed a message: it listens no more, and is closed when it has been sent what it has got. */
  missedMessage(): void;
}

const KEY_EVENT = /^__key(space|event)@/;

export class Listeners {
  /** How many of the names hear the keyspace events of commands. */
  eventNames = 0;
  /** What the names take on each of the other nodes. */
  copyBytes = 0;
  readonly #byKind: Readonly<Record<Kind, Map<string, Set<Listener>>>> = {
    channel: new Map(),
    pattern: new Map(),
    shard: new Map(),
  };

  add(kind: Kind, name: string, listener: Listener): void {
    const names = this.#byKind[kind];
    const listeners = names.get(name);
    if (listeners === undefined && hearsCommandEvents(kind, name)) this.eventNames += 1;
    if (listeners === undefined) this.copyBytes += copyBytesOf(name);
    if (listeners === undefined) names.set(name, new Set([listener]));
    else listeners.add(listener);
  }

  remove(kind: Kind, name: string, listener: Listener): void {
    const names = this.#byKind[kind];
    const listeners = names.get(name);
    listeners?.delete(listener);
    if (listeners?.size !== 0) return;
    names.delete(name);
    this.copyBytes -= copyBytesOf(name);
    if (hearsCommandEvents(kind, name)) this.eventNames -= 1;
  }

  names(kind: Kind): IterableIterator<string> {
    return this.#byKind[kind].keys();
  }

  count(kind: Kind, name: string): number {
    return this.#byKind[kind].get(name)?.size ?? 0;
  }

  get isEmpty(): boolean {
    return this.#byKind.channel.size + this.#byKind.pattern.size + this.#byKind.shard.size === 0;
  }

  size(kind: Kind): number {
    return this.#byKind[kind].size;
  }

  /** Returns to how many it went. With `places` it is only prepared, and they are added there. */
  deliver(
    kind: 'channel' | 'shard',
    channel: string,
    message: Buffer,
    from: NodeId,
    now_ms: number,
    isOwn: boolean,
    isGuarded: boolean,
    places?: Place[],
  ): number {
    const isEvent = channel.startsWith('__key') && KEY_EVENT.test(channel);
    let count = 0;
    for (const [listeners, pattern] of this.#audience(kind, channel)) {
      const frames = new MessageFrames(pattern === undefined ? kind : 'pattern', channel, message, pattern);
      for (const listener of listeners) {
        if (
          isEvent &&
          ((!isOwn && listener.hearsOwnKeysOnly) || listener.sight?.seesChannel(channel, message) === false)
        )
          continue;
        if (places === undefined) listener.push(frames.of(listener.resp3));
        else places.push(listener.prepare(frames.of(listener.resp3)));
        listener.heard.note(from, now_ms);
        if (!isGuarded) listener.heard.unguarded_ms = now_ms;
      }
      count += listeners.size;
    }
    return count;
  }

  /** Closes those listeners of the channel that have missed a message. */
  close(kind: 'channel' | 'shard', channel: string, hasMissed: (listener: Listener) => boolean): void {
    for (const listener of new Set(this.of(kind, channel).filter(hasMissed))) listener.missedMessage();
  }

  /** Those who get a message of the channel, once for each subscription. */
  of(kind: 'channel' | 'shard', channel: string): Listener[] {
    return this.#audience(kind, channel).flatMap(([listeners]) => [...listeners]);
  }

  hear(kind: 'channel' | 'shard', channel: string): boolean {
    return this.#audience(kind, channel).length > 0;
  }

  closeAll(): void {
    const sets = Object.values(this.#byKind).flatMap((names) => [...names.values()]);
    for (const listener of new Set(sets.flatMap((listeners) => [...listeners]))) listener.missedMessage();
  }

  /** Those who get a message of the channel, and by which pattern. */
  #audience(kind: 'channel' | 'shard', channel: string): [listeners: ReadonlySet<Listener>, pattern?: string][] {
    const named = this.#byKind[kind].get(channel);
    const audience: [ReadonlySet<Listener>, string?][] = named === undefined ? [] : [[named]];
    if (kind === 'shard') return audience;
    for (const [pattern, listeners] of this.#byKind.pattern) {
      if (globMatches(pattern, channel)) audience.push([listeners, pattern]);
    }
    return audience;
  }
}
