/**
 * CLIENT TRACKING REDIRECT to a connection of another process of this machine. Invalidations travel in one call at a time. If a call
 * gets no answer, its keys may be lost, so the next one declares the whole cache void.
 */
import { assert } from '../../../base/assert.ts';
import type { Clock } from '../../../base/clock.ts';
import { count, finite, listOf, orNull, recordOf, type TypeOf, text } from '../../../base/shape.ts';
import type { Procedure, Rpc } from '../../../cluster/transport/rpc.ts';
import type { NodeId, Router } from '../../../cluster/view.ts';

/** `keys` null: all. `created_ms` tells the connection from one that has its id after a restart; 0 while it is not known. */
const invalidation = recordOf({ client: count, created_ms: finite, keys: orNull(listOf(text)) });
export type Invalidation = TypeOf<typeof invalidation>;

/** The result is the connection's `created_ms`, or 0 when there is none. */
export const INVALIDATE: Procedure<Invalidation, number> = {
  name: 'redis-invalidate',
  argument: invalidation,
  result: finite,
};

const ANSWER_MS = 1_000;
const RETRY_MS = 100;
/** Beyond this, voiding the cache is cheaper than naming the keys. */
const WAITING_CHARS_MAX = 4 * 1_048_576;

export interface RedirectServices {
  readonly rpc: Rpc;
  readonly clock: Clock;
  readonly router: Pick<Router, 'view'>;
}

export class SiblingRedirect {
  /** The connection that got the messages has ended. */
  isBroken = false;
  readonly #services: RedirectServices;
  readonly #node: NodeId;
  readonly #target: Omit<Invalidation, 'keys'>;
  readonly #onBroken: () => void;
  #waiting: Set<string> | null = new Set();
  #waitingChars = 0;
  /** Called when the keys that wait now have arrived. */
  #onDelivered: (() => void)[] = [];
  #isSending = false;
  #isClosed = false;

  constructor(services: RedirectServices, node: NodeId, target: Omit<Invalidation, 'keys'>, onBroken: () => void) {
    this.#services = services;
    this.#node = node;
    this.#target = target;
    this.#onBroken = onBroken;
  }

  /** The `created_ms` of a sibling's connection: 0 when there is none, null without an answer. */
  static find({ rpc }: RedirectServices, node: NodeId, client: number): Promise<number | null> {
    return rpc.call(node, INVALIDATE, { client, created_ms: 0, keys: [] }, ANSWER_MS);
  }

  /** Undefined: all keys. */
  send(keys: readonly string[] | undefined): void {
    if (this.isBroken) {
      this.#onBroken();
      return;
    }
    for (const key of keys ?? []) {
      this.#waiting?.add(key);
      this.#waitingChars += key.length + 1;
    }
    if (keys === undefined || this.#waitingChars > WAITING_CHARS_MAX) this.#waiting = null;
    if (!this.#isSending) void this.#sendAll();
  }

  /** Calls `done` when all keys so far have arrived, or never will. */
  whenDelivered(done: () => void): void {
    if (this.#isSending) this.#onDelivered.push(done);
    else done();
  }

  /** Its client no longer tracks keys, so a failed call is not repeated. */
  close(): void {
    this.#isClosed = true;
  }

  async #sendAll(): Promise<void> {
    const { rpc, clock, router } = this.#services;
    assert(!this.#isSending, 'invalidations travel in one call at a time');
    this.#isSending = true;
    while (!this.isBroken && this.#waiting?.size !== 0) {
      const keys = this.#waiting && [...this.#waiting];
      const covered = this.#onDelivered.length;
      [this.#waiting, this.#waitingChars] = [new Set(), 0];
      const created_ms = await rpc.call(this.#node, INVALIDATE, { ...this.#target, keys }, ANSWER_MS);
      if (created_ms === null && !this.#isClosed && router.view().nodes.some(({ id }) => id === this.#node)) {
        this.#waiting = null;
        await new Promise<void>((resolve) => clock.after(RETRY_MS, resolve));
        continue;
      }
      this.isBroken = !created_ms;
      if (this.isBroken && !this.#isClosed) this.#onBroken();
      for (const done of this.#onDelivered.splice(0, covered)) done();
    }
    this.#isSending = false;
    for (const done of this.#onDelivered.splice(0)) done();
  }
}
