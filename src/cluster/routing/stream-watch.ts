/**
 * Finds peers whose datagrams arrive while their TCP stream does not. Their leaders would keep this node's support, and could not
 * replicate. So liveness is made deaf to them until the stream is heard again, which makes it an ordinary partition. That is always
 * safe: it is no more than a loss of datagrams. The opposite case is logged when its cause is a different key.
 */

import type { Logger } from '../../base/log.ts';
import type { Liveness } from '../liveness/liveness.ts';
import type { Transport } from '../transport/transport.ts';
import type { NodeId } from '../view.ts';

/** An idle peer pings every two seconds, and its support is renewed for one more when its main loop stalls. */
const QUIET_MS = 3_000;
/** The shortest silence that counts; a long support duration extends it. */
export const UNHEARD_MS = 4_000;

/** A connected node reports its health twice a second. */
const REPORTED_WITHIN_MS = 900;
/** A heartbeat may be under way, and its receiver needs a tick to see that the promise is over. */
const MUTE_MARGIN_MS = 100;
/** Peers come to the same verdict up to a step apart, and then need an election. */
const WITHHOLD_MARGIN_MS = 400;
/** A change of keys makes bad seals too, but takes no support away. */
const BAD_SEAL_LOOKS = 3;

export class StreamWatch {
  readonly #transport: Transport;
  readonly #liveness: Liveness;
  readonly #log: Logger;
  readonly #unheard_ms_max: number;
  readonly #unreported_ms_max: number;
  readonly #streams = new Map<NodeId, { received_bytes: number; unheard_ms: number }>();
  /** For peers that are heard by TCP alone: the last count of bad seals, and how often it has changed. */
  readonly #badSeals = new Map<NodeId, { count: number; looks: number }>();
  readonly #ignored = new Set<NodeId>();
  /** The generation of support that is to run out, by node. */
  readonly #ending = new Map<NodeId, number>();
  /** For how much longer a node gets no support. */
  readonly #withheld_ms = new Map<NodeId, number>();
  readonly #supportDuration_ms: number;
  #muted_ms = 0;
  #blocked: readonly NodeId[] = [];
  #deafTo: readonly NodeId[] = [];

  constructor(transport: Transport, liveness: Liveness, logger: Logger, supportDuration_ms: number) {
    this.#transport = transport;
    this.#liveness = liveness;
    this.#log = logger;
    this.#supportDuration_ms = supportDuration_ms;
    this.#unheard_ms_max = Math.max(UNHEARD_MS, QUIET_MS + supportDuration_ms);
    this.#unreported_ms_max = REPORTED_WITHIN_MS + supportDuration_ms;
  }

  /** Intervals are added up, and no clock is read: after a stall of this node the peers' bytes are read first. */
  step(interval_ms: number): void {
    if (this.#muted_ms > 0) {
      this.#muted_ms -= interval_ms;
      this.#tellLiveness();
    }
    for (const [node, generation] of this.#ending) {
      if (this.#liveness.supportFor(node) === generation) continue;
      this.#ending.delete(node);
      this.#tellLiveness();
    }
    for (const [node, left_ms] of this.#withheld_ms) {
      if (left_ms > interval_ms) this.#withheld_ms.set(node, left_ms - interval_ms);
      else this.#withheld_ms.delete(node);
      this.#tellLiveness();
    }
    for (const { node, received_bytes } of this.#transport.stats().links) {
      const stream = this.#streams.get(node) ?? { received_bytes, unheard_ms: 0 };
      this.#streams.set(node, stream);
      const isHeard = received_bytes !== stream.received_bytes;
      stream.received_bytes = received_bytes;
      if (isHeard) this.#lookForBadSeals(node);
      if (isHeard || this.#liveness.supportFor(node) === 0) stream.unheard_ms = 0;
      else if (!this.#liveness.isBusy(node)) stream.unheard_ms += interval_ms;
      if (isHeard && this.#ignored.delete(node)) this.#tellLiveness();
      const reports = this.#transport.connected(node);
      if (stream.unheard_ms < (reports ? this.#unreported_ms_max : this.#unheard_ms_max) || this.#ignored.has(node))
        continue;
      this.#log.warn(
        { peer: node },
        'a node is heard by UDP and not by TCP, and counts as dead: open its peer port for both, and check the MTU',
      );
      this.#ignored.add(node);
      this.#tellLiveness();
    }
  }

  #lookForBadSeals(node: NodeId): void {
    if (this.#liveness.supportFor(node) !== 0) return void this.#badSeals.delete(node);
    const count = this.#liveness.stats().badSeals;
    const before = this.#badSeals.get(node) ?? { count, looks: 0 };
    const looks = before.looks + Number(count !== before.count);
    this.#badSeals.set(node, { count, looks });
    if (looks !== BAD_SEAL_LOOKS || before.looks === looks) return;
    this.#log.warn(
      { peer: node },
      'a connected node counts as dead, and heartbeats with another key arrive: give all nodes the same peers.key',
    );
  }

  /** Exchanges no datagrams until every promise to this node has run out. */
  mute(): void {
    this.#muted_ms = this.#supportDuration_ms + MUTE_MARGIN_MS;
    this.#tellLiveness();
  }

  /** Lets the present promise to the node run out. Its own support for this node goes on. */
  endSupport(node: NodeId): void {
    const generation = this.#liveness.supportFor(node);
    if (generation === 0 || this.#ending.get(node) === generation) return;
    this.#ending.set(node, generation);
    this.#tellLiveness();
  }

  /** As `endSupport`, and makes no new promise until the node's followers can have elected others. */
  withholdSupport(node: NodeId): void {
    this.#log.warn({ peer: node }, 'most nodes lose packets to this peer, and elect leaders without it');
    this.#withheld_ms.set(node, this.#supportDuration_ms + WITHHOLD_MARGIN_MS);
    this.#tellLiveness();
  }

  /** Ends `withholdSupport` early. */
  resumeSupport(node: NodeId): void {
    if (this.#withheld_ms.delete(node)) this.#tellLiveness();
  }

  /** Fault injection, as `Liveness.block`. */
  block(nodes: readonly NodeId[], deafTo: readonly NodeId[]): void {
    this.#blocked = nodes;
    this.#deafTo = deafTo;
    this.#tellLiveness();
  }

  #tellLiveness(): void {
    const blocked = this.#muted_ms > 0 ? this.#transport.stats().links.map(({ node }) => node) : this.#blocked;
    this.#liveness.block(
      blocked,
      [...this.#deafTo, ...this.#ignored],
      [...this.#ending.keys(), ...this.#withheld_ms.keys()],
    );
  }
}
