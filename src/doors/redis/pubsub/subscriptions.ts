/** What one connection listens to. */
import type { Permissions } from '../acl/permissions.ts';
import type { PendingReply } from '../protocol/pending-reply.ts';
import { frame } from './frames.ts';
import { KIND_WORDS, KINDS, type Kind } from './kinds.ts';
import type { Listener } from './listeners.ts';
import type { PubSub } from './pubsub.ts';

/** A name's entries here and in `Listeners`. */
const NAME_BYTES = 260;

const subscribedBytes = (name: string): number => NAME_BYTES + name.length;

export class Subscriptions {
  keptBytes = 0;
  readonly #pubsub: PubSub;
  readonly #listener: Listener;
  readonly #onKept: (bytes: number) => void;
  readonly #names: Readonly<Record<Kind, Set<string>>> = { channel: new Set(), pattern: new Set(), shard: new Set() };

  /** `onKept` is told of the bytes of new subscriptions. */
  constructor(pubsub: PubSub, listener: Listener, onKept: (bytes: number) => void) {
    this.#onKept = onKept;
    this.#pubsub = pubsub;
    this.#listener = listener;
  }

  size(kind: Kind): number {
    return this.#names[kind].size;
  }

  get isEmpty(): boolean {
    return KINDS.every((kind) => this.#names[kind].size === 0);
  }

  /** Whether a user with these rights may go on to listen. Null: every right. */
  areAllowed(permissions: Permissions | null): boolean {
    if (permissions === null) return true;
    return KINDS.every((kind) =>
      [...this.#names[kind]].every((name) => permissions.mayListen(name, kind === 'pattern')),
    );
  }

  /** As Redis counts them in its answers: shards by themselves. */
  #countOf(kind: Kind): number {
    return kind === 'shard' ? this.size('shard') : this.size('channel') + this.size('pattern');
  }

  /** The subscription holds on this node at once. `pending` is finished when every node sends messages for these names here. */
  join(kind: Kind, names: readonly string[], pending: PendingReply): void {
    const { join } = KIND_WORDS[kind];
    const fresh = new Set(names.filter((name) => !this.#names[kind].has(name)));
    this.#pubsub.admit(kind, fresh);
    this.#listener.pushBehind(pending);
    const confirmations: Buffer[] = [];
    const before = this.keptBytes;
    for (const name of names) {
      if (!this.#names[kind].has(name)) this.keptBytes += subscribedBytes(name);
      this.#names[kind].add(name);
      confirmations.push(frame(this.#listener.resp3, join, name, this.#countOf(kind)));
    }
    this.#onKept(this.keptBytes - before);
    // Other nodes are told of counts: they have to be true when the news leaves.
    for (const name of fresh) this.#pubsub.listeners.add(kind, name, this.#listener);
    const finish = (): void => pending.finishWith(Buffer.concat(confirmations));
    if (fresh.size === 0) finish();
    else this.#pubsub.changed(kind, fresh, finish);
  }

  /** Without names: from all of that kind. Returns the answer. */
  leave(kind: Kind, names: readonly string[]): Buffer {
    const { leave } = KIND_WORDS[kind];
    const { resp3 } = this.#listener;
    const left = names.length > 0 ? names : [...this.#names[kind]];
    if (left.length === 0) return frame(resp3, leave, null, this.#countOf(kind));
    const answers: Buffer[] = [];
    const gone: string[] = [];
    for (const name of left) {
      if (this.#names[kind].delete(name)) gone.push(name);
      answers.push(frame(resp3, leave, name, this.#countOf(kind)));
    }
    this.#forget(kind, gone);
    return Buffer.concat(answers);
  }

  #forget(kind: Kind, names: readonly string[]): void {
    if (names.length === 0) return;
    for (const name of names) {
      this.#pubsub.listeners.remove(kind, name, this.#listener);
      this.keptBytes -= subscribedBytes(name);
    }
    this.#pubsub.changed(kind, names);
  }

  /** The connection ends, or is reset. */
  leaveAll(): void {
    for (const kind of KINDS) {
      const names = [...this.#names[kind]];
      this.#names[kind].clear();
      this.#forget(kind, names);
    }
  }
}
