/**
 * Keeps leadership off a node that is alive but sick (docs/internals/health.md). Each node judges itself against what its
 * peers report, and tells them the verdict. Under packet loss neither may arrive, so there the peers judge too.
 * It only moves leaders: no guarantee rests on it.
 *
 *   well ── a symptom that a peer's later report bears out ──> sick
 *   sick ── no symptom for a delay that doubles with each relapse, and large packets pass ──> well
 */
import type { Clock } from '../../base/clock.ts';
import type { Logger } from '../../base/log.ts';
import { count, flag, listOf, recordOf, type TypeOf, text } from '../../base/shape.ts';
import type { Liveness } from '../liveness/liveness.ts';
import type { Rpc } from '../transport/rpc.ts';
import type { NodeId } from '../view.ts';
import { diagnose, findLossyPeers, machinesOf, type Symptom } from './diagnosis.ts';
import { DiskMonitor } from './disk-monitor.ts';
import { LinkMonitor } from './link-monitor.ts';

const report = recordOf({ unreachable: listOf(count), lossy: listOf(count), sync_ms: count, sickness: text });
type Report = TypeOf<typeof report>;
const REPORT = { name: 'health.report', argument: report, result: flag };

const REPORT_INTERVAL_MS = 450;
const REPORT_VALID_MS = 1_500;
const PROBATION_MS_MIN = 2_000;
const PROBATION_MS_MAX = 300_000;
const RELAPSE_WITHIN_MS = 600_000;
const LARGE_PACKETS = 'large packets are lost; check the MTU';
const FAILED_READS = 'reads of its store fail';
/** An error that passes sooner moves only the tablets that have met it. */
const FAILED_READS_MS = 3_000;

export interface NodeHealthOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly rpc: Rpc;
  readonly liveness: Pick<Liveness, 'stats' | 'supportFor' | 'supportFrom' | 'recentSync_ms'>;
  readonly self: () => NodeId;
  readonly peers: () => readonly NodeId[];
  readonly machineOf: (node: NodeId) => NodeId;
  readonly nameOf: (node: NodeId) => string;
  readonly isConnected: (node: NodeId) => boolean;
  /** Sends the peer more than fits into one packet, on a connection of its own. True when it answers. */
  readonly probe: (node: NodeId) => Promise<boolean>;
  /** The peer is alive, and has not heard this node for a while: calls to it will not be answered. */
  readonly isDeaf: (node: NodeId) => void;
  /** For how long a read of this node's store has been failing. */
  readonly readsFailedFor_ms: () => number;
}

export class NodeHealth {
  /** Sick by the word of others (`findLossyPeers`), whatever they say themselves. */
  lossyPeers: ReadonlyMap<NodeId, readonly NodeId[]> = new Map();
  readonly #options: NodeHealthOptions;
  readonly #links: LinkMonitor;
  readonly #disk: DiskMonitor;
  readonly #reports = new Map<NodeId, Report & { readonly at_ms: number }>();
  #unanswering: readonly NodeId[] = [];
  #sickness = '';
  /** Since when there has been any symptom without a break, and since when one of the present kind. */
  #symptom: { readonly kind: Symptom['kind']; readonly since_ms: number; readonly kindSince_ms: number } | null = null;
  #symptomAt_ms = Number.NEGATIVE_INFINITY;
  #probation_ms = 0;
  #isProbing = false;
  #isolatedLooks = 0;
  #hasReachedPeer = false;
  #sent = { at_ms: Number.NEGATIVE_INFINITY, verdict: '' };

  constructor(options: NodeHealthOptions) {
    const { clock, rpc, liveness, isConnected } = options;
    this.#options = options;
    this.#disk = new DiskMonitor(clock);
    this.#links = new LinkMonitor(
      liveness,
      (node) => isConnected(node) && liveness.supportFor(node) !== 0 && liveness.supportFrom(node) !== 0,
    );
    rpc.serve(REPORT, (told, from) => {
      this.#reports.set(from, { ...told, at_ms: clock.monotonic_ms() });
      return true;
    });
  }

  /** The symptom for which a node is to lead nothing, as it last said or its peers see it; empty while it is well. */
  sicknessOf(node: NodeId): string {
    const { self, nameOf } = this.#options;
    if (node === self()) return this.#verdict;
    const witnesses = this.lossyPeers.get(node);
    if (witnesses !== undefined) return `packet loss to ${witnesses.map(nameOf).join(', ')}`;
    return this.#reports.get(node)?.sickness ?? '';
  }

  /** The word of a node that loses packets comes late, so loss on the link to it counts too, at whichever end it is seen. */
  isWell(node: NodeId): boolean {
    const reportsLoss = this.#reports.get(node)?.lossy.includes(this.#options.self()) === true;
    return this.sicknessOf(node) === '' && this.#isHeardWell(node) && !reportsLoss;
  }

  /** A sick peer with which every exchange may take seconds. */
  isHardToReach(node: NodeId): boolean {
    return node !== this.#options.self() && this.sicknessOf(node) !== '' && !this.#isHeardWell(node);
  }

  #isHeardWell(node: NodeId): boolean {
    const silent_ms = this.#options.clock.monotonic_ms() - (this.#reports.get(node)?.at_ms ?? Number.POSITIVE_INFINITY);
    return silent_ms < REPORT_VALID_MS && !this.#links.lossy.includes(node);
  }

  /** This node has reached no other machine at two looks in a row. One whose first peers are still starting has not been cut off. */
  get isIsolated(): boolean {
    return this.#hasReachedPeer && this.#isolatedLooks > 1;
  }

  /** This node is sick with bad links to most of the other machines. */
  get hasBadNetwork(): boolean {
    if (this.#sickness === '') return false;
    const { machineOf } = this.#options;
    const { unreachable, lossy } = this.#links;
    const others = this.#elsewhere();
    const bad = others.filter((node) => unreachable.includes(node) || lossy.includes(node));
    return 2 * machinesOf(bad, machineOf) > machinesOf(others, machineOf);
  }

  /** The peers on other machines. */
  #elsewhere(): NodeId[] {
    const { peers, self, machineOf } = this.#options;
    return peers().filter((node) => machineOf(node) !== machineOf(self()));
  }

  /** To be called a few times a second. */
  step(): void {
    const { clock, liveness, peers, self, nameOf, machineOf } = this.#options;
    const now_ms = clock.monotonic_ms();
    this.#links.look(peers(), now_ms);
    this.#findDeaf();
    const { unreachable, newcomers, unsettled, lossy } = this.#links;
    const others = this.#elsewhere();
    const isAlone = others.length > 0 && others.every((node) => unreachable.includes(node));
    this.#isolatedLooks = isAlone ? this.#isolatedLooks + 1 : 0;
    this.#hasReachedPeer = others.length > 0 && (this.#hasReachedPeer || this.#isolatedLooks === 0);
    const sync_ms = Math.ceil(liveness.recentSync_ms());
    const fresh = new Map([...this.#reports].filter(([, { at_ms }]) => now_ms - at_ms < REPORT_VALID_MS));
    const own = { unreachable, newcomers, lossy, sync_ms: this.#disk.look(sync_ms, now_ms) };
    this.lossyPeers = findLossyPeers(self(), this.#links, fresh, machinesOf(others, machineOf) + 1, machineOf);
    // The only machine has nobody to hand its tablets to.
    if (others.length === 0) this.#sickness = '';
    // Without a report to compare with, a sick node shows no symptom; that is no recovery.
    if (!others.some((node) => fresh.has(node)) && this.#sickness !== '') this.#symptomAt_ms = now_ms;
    else this.#judge(diagnose(self(), own, fresh, nameOf, machineOf), now_ms);
    this.#tell({ unreachable: unsettled, lossy, sync_ms, sickness: this.#verdict }, now_ms);
  }

  /** Failed reads need no witness and no probation: they are tried again all the time. */
  get #verdict(): string {
    return this.#sickness || (this.#options.readsFailedFor_ms() > FAILED_READS_MS ? FAILED_READS : '');
  }

  /** Twice in a row, since support is also missing for a moment after this node's own stall. */
  #findDeaf(): void {
    const { liveness, peers, isDeaf } = this.#options;
    const before = this.#unanswering;
    this.#unanswering = peers().filter((node) => liveness.supportFor(node) !== 0 && liveness.supportFrom(node) === 0);
    for (const node of this.#unanswering) if (before.includes(node)) isDeaf(node);
  }

  #judge(symptom: Symptom | null, now_ms: number): void {
    if (symptom === null) {
      this.#symptom = null;
      const isDue = this.#sickness !== '' && now_ms - this.#symptomAt_ms >= this.#probation_ms;
      if (isDue && !this.#isProbing) void this.#prove();
      return;
    }
    const { kind, confirmAfter_ms } = symptom;
    if (this.#symptom?.kind !== kind)
      this.#symptom = { kind, since_ms: this.#symptom?.since_ms ?? now_ms, kindSince_ms: now_ms };
    // Heavy loss takes a link down now and then, so outages count as loss. The reverse does not hold: when a lossy peer falls
    // silent, the others have yet to report that too.
    const confirmAt_ms = (kind === 'loss' ? this.#symptom.since_ms : this.#symptom.kindSince_ms) + confirmAfter_ms;
    if (!symptom.witnesses.some((node) => (this.#reports.get(node)?.at_ms ?? 0) >= confirmAt_ms)) return;
    if (this.#sickness === '') {
      const isRelapse = now_ms - this.#symptomAt_ms < RELAPSE_WITHIN_MS;
      this.#probation_ms = isRelapse ? Math.min(2 * this.#probation_ms, PROBATION_MS_MAX) : PROBATION_MS_MIN;
      this.#options.logger.warn({ symptom: symptom.text }, 'this node is degraded, and hands its tablets to others');
    }
    this.#sickness = symptom.text;
    this.#symptomAt_ms = now_ms;
  }

  /** A node that leads nothing sends only small packets, so a wrong MTU shows no symptom. */
  async #prove(): Promise<void> {
    const { clock, logger, probe } = this.#options;
    this.#isProbing = true;
    const reached = this.#elsewhere().filter((node) => !this.#links.unreachable.includes(node));
    const answers = await Promise.all(reached.map(probe));
    this.#isProbing = false;
    if (this.#symptom !== null) return;
    if (answers.length > 0 && answers.every(Boolean)) {
      this.#sickness = '';
      logger.info({}, 'this node is well again');
      return;
    }
    if (answers.length > 0) this.#sickness = LARGE_PACKETS;
    this.#symptomAt_ms = clock.monotonic_ms();
  }

  #tell(own: Report, now_ms: number): void {
    const { rpc, peers } = this.#options;
    const verdict = JSON.stringify([own.unreachable, own.lossy, own.sickness]);
    if (verdict === this.#sent.verdict && now_ms - this.#sent.at_ms < REPORT_INTERVAL_MS) return;
    this.#sent = { at_ms: now_ms, verdict };
    for (const node of peers()) void rpc.call(node, REPORT, own, REPORT_VALID_MS);
  }
}
