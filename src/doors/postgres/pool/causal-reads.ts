/**
 * Which server a read may go to, so that it sees everything that was acknowledged before it began, to whomever, on whichever node.
 *
 * The primary is asked how far its log is on disk (everything acknowledged is in there), once for all reads that have come until the
 * question leaves; a standby that has replayed so far will do. Where none is known to have, the one with the least to do is asked until
 * it has, for `replay_ms`; then the primary itself is read. One that is passed over only because its position is old is asked, too, for
 * the reads that follow.
 *
 * The alternative, to remember for each session what it wrote, knows nothing of what an application wrote over another connection, which
 * on two ports is the usual case.
 */
import type { Clock } from '../../../base/clock.ts';
import type { NodeId } from '../../../cluster/view.ts';
import type { PoolContext } from './pool-context.ts';
import { Probe } from './probe.ts';

const ASK_PRIMARY = 'SELECT pg_catalog.pg_current_wal_flush_lsn()';
/** A commit that waits for no standby: it flushes all log before it. */
const FLUSH_AND_ASK = `BEGIN; SET LOCAL synchronous_commit = local;
  SELECT pg_catalog.pg_logical_emit_message(true, 'folkmoot', ''); COMMIT; ${ASK_PRIMARY}`;
const WAL_PAGE_BYTES = 8_192n;
const ASK_STANDBY = 'SELECT pg_catalog.pg_last_wal_replay_lsn()';
/** Between two questions to a standby that is not there yet. */
const REPLAY_POLL_MS = 1;

/** Gets the node to read; -1 when nobody could be asked in time. */
export type Chosen = (node: NodeId) => void;

interface Wish {
  readonly chosen: Chosen;
  /** The only one that will do; 0 for any. */
  readonly node: NodeId;
  readonly last: NodeId;
  readonly since_ms: number;
}

interface Catching {
  readonly lsn: bigint;
  /** Null where the read has gone to another server. */
  readonly chosen: Chosen | null;
  readonly until_ms: number;
}

export class CausalReads {
  readonly #host: PoolContext;
  readonly #clock: Clock;
  /** Reads for which the primary has not been asked yet. */
  #wishes: Wish[] = [];
  #asking = false;
  /** The last position for which the primary was asked to flush the rest of a record, and whether that is still to be done. */
  #completed = 0n;
  #mustFlush = false;
  #primary: Probe | null = null;
  readonly #standbys = new Map<NodeId, Probe>();
  readonly #catching = new Map<NodeId, Catching[]>();
  /** Those that are asked now, or will be in a moment: each one question at a time. */
  readonly #askedStandbys = new Set<NodeId>();

  constructor(host: PoolContext, clock: Clock) {
    this.#host = host;
    this.#clock = clock;
  }

  /**
   * `node`: who has a connection to it already waits longer for it; it gets another node when that one does not follow.
   * `last`: where the session has read before.
   */
  choose(chosen: Chosen, node: NodeId = 0, last: NodeId = 0): void {
    this.#wishes.push({ chosen, node, last, since_ms: this.#host.now_ms });
    if (!this.#asking) this.#ask();
  }

  /** Ten times a second, and when roles have moved. */
  sweep(): void {
    const { now_ms, limits, routes } = this.#host;
    const primary = this.#primary;
    // A server that says nothing any more must not keep who asks; once it is known to be none to ask, its question is over.
    if (primary !== null && (primary.node !== routes.primary || primary.epoch !== routes.epoch)) primary.end();
    for (const [node, catching] of this.#catching) this.#giveUp(node, catching);
    const late = this.#wishes.filter(({ since_ms }) => now_ms - since_ms > limits.wait_ms);
    this.#wishes = this.#wishes.filter((wish) => !late.includes(wish));
    for (const { chosen } of late) chosen(-1);
    if (!this.#asking && (this.#wishes.length > 0 || this.#mustFlush)) this.#ask();
  }

  end(): void {
    for (const { chosen } of this.#wishes.splice(0)) chosen(-1);
    this.#primary?.end();
    for (const probe of this.#standbys.values()) probe.end();
  }

  #ask(): void {
    const { routes } = this.#host;
    if (routes.isHeld('primary')) return;
    let probe = this.#primary;
    if (probe === null || probe.isClosed || probe.node !== routes.primary || probe.epoch !== routes.epoch) {
      probe?.end();
      probe = new Probe(this.#host, routes.primary);
      this.#primary = probe;
    }
    const wishes = this.#wishes;
    this.#wishes = [];
    this.#asking = true;
    const question = this.#mustFlush ? FLUSH_AND_ASK : ASK_PRIMARY;
    this.#mustFlush = false;
    probe.ask(question, (rows) => {
      this.#asking = false;
      const lsn = parseLsn(rows?.at(-1)?.[0]);
      // Those who have come meanwhile need a new answer: what they must see may be newer than this one.
      if (lsn === null) this.#wishes = [...wishes, ...this.#wishes];
      else {
        for (const wish of wishes) this.#chooseBy(lsn, wish);
        if (this.#wishes.length > 0 || this.#mustFlush) this.#ask();
      }
    });
  }

  #giveUp(node: NodeId, catching: readonly Catching[]): void {
    const left = catching.filter(({ until_ms }) => this.#clock.monotonic_ms() <= until_ms);
    if (left.length === catching.length) return;
    const late = catching.filter((wish) => !left.includes(wish));
    this.#catching.set(node, left);
    for (const wish of late) this.#endWait(node, wish, false);
    if (left.length > 0) return;
    this.#catching.delete(node);
    this.#standbys.get(node)?.end();
    this.#standbys.delete(node);
  }

  #chooseBy(lsn: bigint, { chosen, node: wanted, last }: Wish): void {
    const { routes, limits } = this.#host;
    const best = wanted || routes.standbyWith(0n, last);
    if (best === 0) {
      this.#readPrimary(chosen);
      return;
    }
    if (routes.hasReplayed(best, lsn)) {
      chosen(best);
      return;
    }
    // The host's time is that of its last sweep, which may be as long ago as a standby gets.
    const until_ms = this.#clock.monotonic_ms() + (wanted === 0 ? limits.replay_ms : limits.wait_ms);
    const other = wanted === 0 ? routes.standbyWith(lsn, last) : 0;
    if (other !== 0) {
      if (!this.#catching.has(best)) this.#await(best, { lsn, chosen: null, until_ms });
      chosen(other);
      return;
    }
    routes.readBegins(best);
    this.#await(best, { lsn, chosen, until_ms });
  }

  #await(node: NodeId, wish: Catching): void {
    const catching = this.#catching.get(node) ?? [];
    this.#catching.set(node, catching);
    catching.push(wish);
    if (this.#askedStandbys.has(node)) return;
    this.#askedStandbys.add(node);
    this.#askStandby(node);
  }

  #endWait(node: NodeId, { chosen }: Catching, hasReplayed: boolean): void {
    const { routes } = this.#host;
    if (!hasReplayed) routes.noteLate(node);
    if (chosen === null) return;
    routes.readEnds(node);
    if (hasReplayed) chosen(node);
    else this.#readPrimary(chosen);
  }

  #askStandby(node: NodeId): void {
    if (!this.#catching.has(node)) {
      this.#askedStandbys.delete(node);
      return;
    }
    let probe = this.#standbys.get(node);
    if (probe === undefined || probe.isClosed) {
      probe = new Probe(this.#host, node);
      this.#standbys.set(node, probe);
    }
    const { routes } = this.#host;
    const { epoch } = routes;
    probe.ask(ASK_STANDBY, (rows) => {
      // After a failover it may be far ahead on a history that is given up.
      if (rows !== null && routes.epoch !== epoch) this.#askStandby(node);
      else this.#standbyIsAt(node, parseLsn(rows?.[0]?.[0]));
    });
  }

  #standbyIsAt(node: NodeId, replayed: bigint | null): void {
    const catching = this.#catching.get(node) ?? [];
    this.#catching.delete(node);
    const standsStill = replayed !== null && this.#host.routes.hasReplayed(node, replayed);
    if (replayed !== null && this.#host.routes.isReadable(node)) this.#host.routes.noteReplayed(node, replayed);
    const left: Catching[] = [];
    for (const wish of catching) {
      const hasReplayed = replayed !== null && replayed >= wish.lsn;
      if (hasReplayed || replayed === null || this.#clock.monotonic_ms() > wish.until_ms)
        this.#endWait(node, wish, hasReplayed);
      else left.push(wish);
    }
    if (left.length > 0) this.#catching.set(node, [...left, ...(this.#catching.get(node) ?? [])]);
    if (standsStill && left[0] !== undefined) this.#completeRecordAt(left[0].lsn);
    this.#clock.after(REPLAY_POLL_MS, () => this.#askStandby(node));
  }

  /**
   * The log of open transactions is flushed in whole pages, so a position at the end of a page may lie within a record. No
   * standby gets there before the rest is flushed, which a quiet primary does only after seconds.
   */
  #completeRecordAt(lsn: bigint): void {
    if (lsn % WAL_PAGE_BYTES !== 0n || lsn === this.#completed) return;
    this.#completed = lsn;
    this.#mustFlush = true;
    if (!this.#asking) this.#ask();
  }

  #readPrimary(chosen: Chosen): void {
    this.#host.statistics.readsOnPrimary += 1;
    chosen(this.#host.routes.primary);
  }
}

/** `16/B374D848`; null when it is none. */
export function parseLsn(text: string | null | undefined): bigint | null {
  const match = /^([0-9A-F]{1,8})\/([0-9A-F]{1,8})$/i.exec(text ?? '');
  return match === null ? null : (BigInt(`0x${match[1]}`) << 32n) | BigInt(`0x${match[2]}`);
}
