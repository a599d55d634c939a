/**
 * Keeps the keys below their limits. Every node collects the leaders' sizes. One node also compares their candidates
 * and tells each leader how many to evict, so that the coldest keys go wherever they are (docs/internals/eviction.md).
 */
import type { Job } from '../../../base/scheduler.ts';
import { askLeader } from '../execution/fan-out.ts';
import { errorText, integerRows } from '../protocol/resp-reader.ts';
import type { DoorServices } from '../server/connection-view.ts';
import { KEPT_MAX } from './candidate-pool.ts';
import type { MemoryLimit } from './memory-limit.ts';
import type { MemoryMeter } from './memory-meter.ts';

const PERIOD_MS = 100;
/** After writers have had to wait, so many pauses are short. */
const SHORT_PAUSES = 50;
const SHORT_PAUSE_MS = 10;
const ROUND_KEYS_MIN = 64;
const ROUND_KEYS_MAX = 2_000;

interface Offer {
  readonly slot: number;
  readonly rank: number;
  readonly bytes: number;
}

export class Evictor implements Job {
  readonly name = 'redis_eviction';
  readonly #door: DoorServices;
  /** A restore compares what it has loaded with the backup, and a standby follows the evictions of its primary. */
  readonly #isHeld: () => boolean;
  #isStarted = false;
  #isRunning = false;
  #isStopped = false;
  #shortPauses = 0;

  constructor(door: DoorServices, isHeld: () => boolean) {
    this.#door = door;
    this.#isHeld = isHeld;
  }

  start(): void {
    this.#isStarted = true;
    this.wake();
  }

  /** It runs for as long as a limit or a policy is set. */
  wake(delay_ms = PERIOD_MS): void {
    if (this.#isStarted && !this.#isStopped && !this.#isRunning) this.#door.router.scheduler.plan(this, delay_ms);
  }

  stop(): void {
    this.#isStopped = true;
    this.#door.router.scheduler.cancel(this);
  }

  run(): void {
    const { router, executor } = this.#door;
    this.#isRunning = true;
    void this.#round().then((hasMore) => {
      this.#isRunning = false;
      router.scheduler.setBehind(this, hasMore);
      if (executor.meter !== undefined) this.wake(hasMore ? 0 : this.#nextPause_ms());
    });
  }

  #nextPause_ms(): number {
    if (this.#shortPauses === 0) return PERIOD_MS;
    this.#shortPauses -= 1;
    return SHORT_PAUSE_MS;
  }

  /** True when the next round should follow at once. */
  async #round(): Promise<boolean> {
    const { meter } = this.#door.executor;
    if (meter === undefined || this.#isStopped || this.#isHeld()) return false;
    await this.#collectSizes(meter);
    const { nodes, self } = this.#door.topology.view();
    if (nodes.some(({ id, alive }) => alive && id < self)) return false;
    const over = meter.limits.filter(({ excessBytes }) => excessBytes > 0);
    return (await Promise.all(over.map((limit) => this.#shrink(meter, limit)))).includes(true);
  }

  /** True when more is to be evicted. */
  async #shrink(meter: MemoryMeter, limit: MemoryLimit): Promise<boolean> {
    const wanted = Math.ceil(limit.excessBytes / limit.keyBytes);
    const count = Math.min(ROUND_KEYS_MAX, Math.max(ROUND_KEYS_MIN, wanted));
    const offers = await this.#collectOffers(meter, limit, count);
    // A tablet without a leader may have held that up for seconds.
    await this.#collectSizes(meter);
    // A database may have got another limit meanwhile.
    const victims = bestOf(offers, count).filter(({ slot }) => meter.limitOf(slot) === limit);
    return (await this.#evict(meter, limit, victims)) && (wanted > ROUND_KEYS_MIN || victims.length < wanted);
  }

  async #collectSizes(meter: MemoryMeter): Promise<void> {
    const { topology } = this.#door;
    const { tablets, self } = topology.view();
    const slotOfNode = new Map(tablets.filter(topology.isLed).map(({ leader, slotFirst }) => [leader, slotFirst]));
    slotOfNode.delete(self);
    const collect = async (slot: number): Promise<void> => {
      for (const row of integerRows(await askLeader(this.#door, slot, '@USAGE'))) meter.takeReport(row);
    };
    await Promise.all([...slotOfNode.values()].map(collect));
    if (meter.limits.map((limit) => limit.pressure()).includes('wait')) this.#shortPauses = SHORT_PAUSES;
  }

  /** Each segment samples in proportion to its size. Its best offer comes first. */
  async #collectOffers(meter: MemoryMeter, limit: MemoryLimit, count: number): Promise<Offer[][]> {
    const { topology, prng } = this.#door;
    const asked = meter.segmentsUnder(limit).map(async (segment): Promise<Offer[]> => {
      const slot = segment.first;
      const tablet = topology.tabletOf(slot);
      const evictable = limit.evictableBytes(segment);
      if (evictable === 0 || tablet === undefined || !topology.isLed(tablet)) return [];
      const share = Math.floor(count * Math.min(1, evictable / limit.evictableBytes()) + prng.fraction());
      const reply = await askLeader(this.#door, slot, '@SAMPLE', String(share));
      return integerRows(reply).map(([rank = 0, bytes = 0]) => ({ slot, rank, bytes }));
    });
    return await Promise.all(asked);
  }

  /** Takes offers until they cover the excess. False when there was none, or a leader failed. */
  async #evict(meter: MemoryMeter, limit: MemoryLimit, offers: readonly Offer[]): Promise<boolean> {
    const { excessBytes, policy } = limit;
    const counts = new Map<number, number>();
    let freed = 0;
    let rank_max = 0;
    for (const [index, { slot, rank, bytes }] of offers.entries()) {
      if (freed >= excessBytes) break;
      counts.set(slot, (counts.get(slot) ?? 0) + 1);
      freed += bytes;
      // If the leader's next report fails, the same excess must not be evicted again.
      if (!meter.leads(slot)) meter.segmentOf(slot).add(-bytes, policy.scope === 'volatile' ? -bytes : 0);
      rank_max = rank;
      limit.keyBytes = freed / (index + 1);
    }
    const replies = await Promise.all(
      [...counts].map(([slot, count]) => askLeader(this.#door, slot, '@EVICT', String(count), String(rank_max))),
    );
    return freed > 0 && replies.every((reply) => errorText(reply) === undefined);
  }
}

/** Up to `count` of the better half, the best first. */
function bestOf(bySegment: readonly (readonly Offer[])[], count: number): Offer[] {
  // A segment whose long list is used up has more such keys, which go before the warmer ones of others.
  const long = bySegment.filter(({ length }) => length >= KEPT_MAX);
  const rank_max = Math.min(...long.map((offers) => (offers.at(-1) as Offer).rank));
  const all = bySegment.flat().sort((a, b) => a.rank - b.rank);
  return all.slice(0, Math.min(count, Math.ceil(all.length / 2))).filter(({ rank }) => rank <= rank_max);
}
