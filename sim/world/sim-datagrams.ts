/** UDP between simulated machines: lost, repeated, late and out of order, as the links say. */
import { AddressError, formatAddress } from '../../src/base/network.ts';
import type { Prng } from '../../src/base/prng.ts';
import type { DatagramNetwork } from '../../src/cluster/liveness/liveness.ts';
import type { Links } from './links.ts';
import { EventKind, type Lane, type Scheduler } from './scheduler.ts';

interface Bound {
  readonly lane: Lane;
  readonly onDatagram: (bytes: Buffer) => void;
}

export class SimDatagrams {
  readonly #scheduler: Scheduler;
  readonly #links: Links;
  readonly #prng: Prng;
  /** By host and port. */
  readonly #bound = new Map<string, Bound>();

  constructor(scheduler: Scheduler, links: Links, prng: Prng) {
    this.#scheduler = scheduler;
    this.#links = links;
    this.#prng = prng;
  }

  /** Datagrams as a process sees them, on the lane of its liveness thread. */
  forProcess(lane: Lane): DatagramNetwork {
    return {
      bind: (host, port, onDatagram) => {
        const address = formatAddress(host, port);
        const before = this.#bound.get(address);
        if (before !== undefined && !before.lane.over) {
          return Promise.reject(new AddressError('EADDRINUSE', host, port, 'UDP'));
        }
        const bound = { lane, onDatagram };
        this.#bound.set(address, bound);
        return Promise.resolve({
          port,
          send: (toHost: string, toPort: number, bytes: Uint8Array) =>
            this.#send(
              lane.machine,
              formatAddress(toHost, toPort),
              Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes),
            ),
          close: () => {
            if (this.#bound.get(address) === bound) this.#bound.delete(address);
          },
        });
      },
    };
  }

  #send(from: number, address: string, bytes: Buffer): void {
    const links = this.#links;
    if (this.#prng.chance(links.lossRate)) return;
    this.#deliver(from, address, bytes);
    if (links.duplicateRate > 0 && this.#prng.chance(links.duplicateRate)) this.#deliver(from, address, bytes);
  }

  #deliver(from: number, address: string, bytes: Buffer): void {
    const { conditions, extraDelay_ms } = this.#links;
    const delay_ms =
      conditions.latency_ms +
      this.#prng.fraction() * conditions.jitter_ms +
      (extraDelay_ms > 0 ? this.#prng.fraction() * extraDelay_ms : 0);
    this.#scheduler.plan(delay_ms, EventKind.datagram, null, () => {
      const bound = this.#bound.get(address);
      if (bound === undefined || !this.#links.passesDatagram(from, bound.lane.machine)) return;
      const loss = this.#links.lossBetween(from, bound.lane.machine);
      if (loss > 0 && this.#prng.chance(loss)) return;
      this.#scheduler.hash.bytes(bytes);
      this.#scheduler.enter(EventKind.datagram, bound.lane, () => bound.onDatagram(bytes));
    });
  }
}
