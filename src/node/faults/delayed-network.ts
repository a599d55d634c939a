/**
 * Fault injection: distance. The side that dials delays both directions of a connection, since only it knows whom it has reached.
 * Heartbeats are delayed in cluster/liveness/delayed-datagrams.ts.
 */

import { LinkDelays } from '../../base/link-delays.ts';
import type { Connection, Network } from '../../base/network.ts';
import { WrappedConnection } from './wrapped-connection.ts';

/** As TCP's window: a writer is told to wait while so much is on its way. */
const WINDOW_BYTES = 4 * 1024 * 1024;

export function delayedDialler(network: Pick<Network, 'connect'>, delays: LinkDelays): Pick<Network, 'connect'> {
  return {
    connect(host, port) {
      const key = LinkDelays.keyOf(host, port);
      return new DelayedConnection(network.connect(host, port), () => delays.get(key));
    },
  };
}

export function delayedNetwork(network: Network, delays: LinkDelays): Network {
  return { ...delayedDialler(network, delays), listen: (...rest) => network.listen(...rest) };
}

class DelayedConnection extends WrappedConnection {
  readonly #delay_ms: () => number;
  readonly #outgoing = new DelayLine();
  readonly #incoming = new DelayLine();
  #heldBytes = 0;
  #wantsDrain = false;
  #isDestroyed = false;
  /** What has arrived while the reader was paused; null while it is not. */
  #unread: Buffer[] | null = null;

  constructor(inner: Connection, delay_ms: () => number) {
    super(inner);
    this.#delay_ms = delay_ms;
    inner.onConnect = () => this.#incoming.add(2 * delay_ms(), () => this.#isDestroyed || this.onConnect());
    inner.onData = (chunk) => this.#incoming.add(delay_ms(), () => this.#deliver(chunk));
    inner.onDrain = () => this.#drainIfDue();
    inner.onClose = (error) => {
      if (this.#isDestroyed) return this.onClose(error);
      this.#incoming.add(delay_ms(), () => {
        // Nothing is delivered after the end, so a reader that pauses again gets the rest too.
        do this.resume();
        while (this.#unread?.length);
        this.onClose(error);
      });
    };
  }

  #deliver(chunk: Buffer): void {
    if (this.#isDestroyed) return;
    if (this.#unread === null) this.onData(chunk);
    else this.#unread.push(chunk);
  }

  get #isCongested(): boolean {
    return this.#heldBytes > WINDOW_BYTES || this.inner.bytesQueued > 0;
  }

  #drainIfDue(): void {
    if (!this.#wantsDrain || this.bytesQueued > 0) return;
    this.#wantsDrain = false;
    this.onDrain();
  }

  override get bytesQueued(): number {
    return this.#isCongested ? this.#heldBytes + this.inner.bytesQueued : 0;
  }

  override write(bytes: Uint8Array): boolean {
    const delay_ms = this.#delay_ms();
    if (delay_ms === 0 && this.#outgoing.isEmpty) this.inner.write(bytes);
    else {
      const copy = Buffer.from(bytes);
      this.#heldBytes += copy.length;
      this.#outgoing.add(delay_ms, () => {
        this.#heldBytes -= copy.length;
        this.inner.write(copy);
        this.#drainIfDue();
      });
    }
    this.#wantsDrain ||= this.#isCongested;
    return !this.#isCongested;
  }

  override pause(): void {
    this.#unread ??= [];
    this.inner.pause();
  }

  override resume(): void {
    const unread = this.#unread ?? [];
    this.#unread = null;
    this.inner.resume();
    for (const chunk of unread) this.#deliver(chunk);
  }

  override end(): void {
    this.#outgoing.add(this.#delay_ms(), () => this.inner.end());
  }

  override destroy(error?: Error): void {
    this.#isDestroyed = true;
    this.inner.destroy(error);
  }
}

/** Runs steps in their order, each no sooner than its delay. */
class DelayLine {
  readonly #steps: { readonly due_ms: number; readonly run: () => void }[] = [];

  get isEmpty(): boolean {
    return this.#steps.length === 0;
  }

  add(delay_ms: number, run: () => void): void {
    if (delay_ms === 0 && this.isEmpty) run();
    else if (this.#steps.push({ due_ms: performance.now() + delay_ms, run }) === 1) this.#wait(delay_ms);
  }

  #wait(delay_ms: number): void {
    setTimeout(() => {
      for (let [step] = this.#steps; step !== undefined; [step] = this.#steps) {
        const left_ms = step.due_ms - performance.now();
        // Timers count whole milliseconds.
        if (left_ms > 0.5) return this.#wait(left_ms);
        // While it is in the line, so that what it adds waits behind the others.
        step.run();
        this.#steps.shift();
      }
    }, delay_ms).unref();
  }
}
