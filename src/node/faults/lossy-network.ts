/**
 * Fault injection: what packet loss does to TCP. No byte is lost, but a stream stands still until the missing segment has been
 * sent again.
 */
import type { Connection, Listener, Network } from '../../base/network.ts';
import type { Prng } from '../../base/prng.ts';
import { WrappedConnection } from './wrapped-connection.ts';

/** Linux's least retransmission timeout. It doubles when the segment is lost again. */
const RETRANSMIT_MS = 200;
const RETRANSMISSIONS_MAX = 5;

export class LossyNetwork implements Network {
  /** Of what arrives, from 0 to 1. */
  share = 0;
  readonly #network: Network;
  readonly #prng: Prng;

  constructor(network: Network, prng: Prng) {
    this.#network = network;
    this.#prng = prng;
  }

  listen(host: string, port: number, onConnection: (connection: Connection) => void): Promise<Listener> {
    return this.#network.listen(host, port, (accepted) => onConnection(new LossyConnection(accepted, this.#delay_ms)));
  }

  connect(host: string, port: number): Connection {
    return new LossyConnection(this.#network.connect(host, port), this.#delay_ms);
  }

  readonly #delay_ms = (): number => {
    let lost = 0;
    while (this.share > 0 && lost < RETRANSMISSIONS_MAX && this.#prng.chance(this.share)) lost++;
    return RETRANSMIT_MS * (2 ** lost - 1);
  };
}

class LossyConnection extends WrappedConnection {
  readonly #held: Buffer[] = [];
  #late: NodeJS.Timeout | undefined;
  #isPaused = false;

  constructor(inner: Connection, delay_ms: () => number) {
    super(inner);
    inner.onData = (chunk) => {
      const late_ms = this.#late === undefined ? delay_ms() : 0;
      if (late_ms > 0) this.#stall(late_ms);
      if (this.#late === undefined) this.onData(chunk);
      else this.#held.push(chunk);
    };
    inner.onClose = (error) => {
      if (this.#late !== undefined) this.#release();
      this.onClose(error);
    };
  }

  #stall(late_ms: number): void {
    this.inner.pause();
    this.#late = setTimeout(() => {
      this.#release();
      if (!this.#isPaused) this.inner.resume();
    }, late_ms);
  }

  #release(): void {
    clearTimeout(this.#late);
    this.#late = undefined;
    for (const chunk of this.#held.splice(0)) this.onData(chunk);
  }

  override pause(): void {
    this.#isPaused = true;
    this.inner.pause();
  }

  override resume(): void {
    this.#isPaused = false;
    if (this.#late === undefined) this.inner.resume();
  }

  override destroy(error?: Error): void {
    this.#held.length = 0;
    this.inner.destroy(error);
  }
}
