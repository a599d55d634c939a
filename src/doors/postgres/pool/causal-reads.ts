/**
 * Which server a read may go to, so that it sees everything that was acknowledged before it began, to whomever, on whichever node.
 *
 * The primary's node is asked for a position with everything acknowledged, once for all reads that have come until the question leaves;
 * a standby that has replayed so far will do. Where that node cannot tell, its server is asked how far the log is on disk. A standby
 * that is not known to be so far is asked until it is. After `STAY_MS` another one will do, and after `replay_ms` the primary.
 *
 * The alternative, to remember for each session what it wrote, knows nothing of what an application wrote over another connection, which
 * on two ports is the usual case.
 */
import type { Clock } from '../../../base/clock.ts';
import type { NodeId } from '../../../cluster/view.ts';
import type { PoolContext } from './pool-context.ts';
import type { Line } from './questions.ts';

const ASK_PRIMARY = 'SELECT pg_catalog.pg_current_wal_flush_lsn()';
/** A commit that waits for no standby: it flushes all log before it. */
const FLUSH_AND_ASK = `BEGIN; SET LOCAL synchronous_commit = local;
  SELECT pg_catalog.pg_logical_emit_message(true, 'folkmoot', ''); COMMIT; ${ASK_PRIMARY}`;
const WAL_PAGE_BYTES = 8_192n;
const ASK_STANDBY = 'SELECT pg_catalog.pg_last_wal_replay_lsn()';
/** On a standby, only the replay asks for such a lock. */
const ASK_WITH_BLOCKERS = `${ASK_STANDBY}; SELECT held.pid FROM pg_catalog.pg_locks wanted JOIN pg_catalog.pg_locks held
  USING (database, relation) WHERE wanted.mode = 'AccessExclusiveLock' AND NOT wanted.granted AND held.granted`;
/** A standby that has kept a read waiting for so long is asked who is in its way, and only at this interval. */
const STUCK_MS = 20;
/** Between two questions to a standby that is not there yet. */
const REPLAY_POLL_MS = 1;
/** About what a standby needs to flush and replay a commit. A session that changes its server needs another backend. */
const STAY_MS = 5;

/** Nobody could be asked in time. */
export const NO_ANSWER = -1;
/** The replay waits for a lock of the reader's own backend. */
export const BLOCKS_REPLAY = -2;
/** Gets the node to read, or one of those two. */
export type Chosen = (node: NodeId) => void;

interface Wish {
  readonly chosen: Chosen;
  readonly node: NodeId;
  /** No other will do. */
  readonly isBound: boolean;
  /** The process id of its backend there; 0 for none. */
  readonly backend: number;
  readonly since_ms: number;
}

interface Question {
  readonly node: NodeId;
  readonly epoch: number;
  readonly wishes: readonly Wish[];
}

interface Catching {
  readonly lsn: bigint;
  readonly epoch: number;
  readonly wish: Wish;
  readonly since_ms: number;
  readonly until_ms: number;
}

export class CausalReads {
  readonly #host: PoolContext;
  readonly #clock: Clock;
  /** Reads for which the primary has not been asked yet. */
  #wishes: Wish[] = [];
  /** Those that begin again at the next sweep. */
  readonly #deferred: Wish[] = [];
  #question: Question | null = null;
  #isPlanned = false;
  #isEnded = false;
  /** The last position for which the primary was asked to flush the rest of a record, and whether that is still to be done. */
  #completed = 0n;
  #mustFlush = false;
  readonly #primary: Line;
  readonly #standbys = new Map<NodeId, Line>();
  readonly #catching = new Map<NodeId, Catching[]>();
  /** Those that are asked now, or will be in a moment: each one question at a time. */
  readonly #askedStandbys = new Set<NodeId>();

  constructor(host: PoolContext, clock: Clock) {
    this.#host = host;
    this.#clock = clock;
    this.#primary = host.questions.line();
  }

  /**
   * `node`: where it would like to read. `isBound`: it waits longer for that one, and gets another only when that does not follow.
   * `chosen` may be called at once, but then not with a failure.
   */
  choose(chosen: Chosen, node: NodeId, isBound: boolean, backend = 0): void {
    const { routes, servers, now_ms } = this.#host;
    const wish = { chosen, node, isBound, backend, since_ms: now_ms };
    const lsn = servers.shippedPosition?.(routes.epoch) ?? null;
    if (lsn !== null) this.#chooseBy(lsn, wish);
    else {
      this.#wishes.push(wish);
      this.#planQuestion();
    }
  }

  /** Ten times a second, and when roles have moved. */
  sweep(): void {
    const { now_ms, limits } = this.#host;
    // A server that says nothing any more must not keep who asks; once it is known to be none to ask, its question is over.
    if (this.#question !== null && this.#isOutdated(this.#question)) {
      this.#answered(this.#question, null);
      this.#primary.close();
    }
    for (const [node, catching] of [...this.#catching]) this.#giveUp(node, catching);
    this.#wishes = [...this.#deferred.splice(0), ...this.#wishes];
    const late = this.#wishes.filter(({ since_ms }) => now_ms - since_ms > limits.wait_ms);
    this.#wishes = this.#wishes.filter((wish) => !late.includes(wish));
    for (const { chosen } of late) chosen(NO_ANSWER);
    this.#planQuestion();
  }

  end(): void {
    this.#isEnded = true;
    if (this.#question !== null) this.#answered(this.#question, null);
    for (const { chosen } of [...this.#deferred.splice(0), ...this.#wishes.splice(0)]) chosen(NO_ANSWER);
  }

  /** At the end of the turn, so that all reads that came in it share the question. */
  #planQuestion(): void {
    if (this.#question !== null || this.#isPlanned || (this.#wishes.length === 0 && !this.#mustFlush)) return;
    this.#isPlanned = true;
    this.#clock.endOfTurn(this.#ask);
  }

  readonly #ask = (): void => {
    const { routes, servers } = this.#host;
    this.#isPlanned = false;
    // Also during a switchover: a transaction that it waits for may need a read to finish.
    if (this.#isEnded || routes.primary === 0) return;
    const question = { node: routes.primary, epoch: routes.epoch, wishes: this.#wishes };
    this.#question = question;
    this.#wishes = [];
    if (this.#mustFlush || servers.askShippedPosition === undefined) this.#askServer(question);
    else
      servers.askShippedPosition((lsn) => (lsn === null ? this.#askServer(question) : this.#answered(question, lsn)));
  };

  #askServer(question: Question): void {
    if (question !== this.#question) return;
    const sql = this.#host.routes.isFed ? ASK_STANDBY : this.#mustFlush ? FLUSH_AND_ASK : ASK_PRIMARY;
    this.#mustFlush = false;
    this.#primary.ask(question.node, sql, (rows) => this.#answered(question, parseLsn(rows?.at(-1)?.[0])));
  }

  /** Those who have come meanwhile need a new answer: what they must see may be newer than this one. */
  #answered(question: Question, lsn: bigint | null): void {
    if (question !== this.#question) return;
    this.#question = null;
    if (lsn === null) {
      this.#wishes = [...question.wishes, ...this.#wishes];
      return;
    }
    for (const wish of question.wishes) this.#chooseBy(lsn, wish);
    this.#planQuestion();
  }

  #isOutdated({ node, epoch }: Question): boolean {
    return node !== this.#host.routes.primary || epoch !== this.#host.routes.epoch;
  }

  #giveUp(node: NodeId, catching: readonly Catching[]): void {
    const left = catching.filter(
      ({ until_ms, epoch }) => this.#clock.monotonic_ms() <= until_ms && epoch === this.#host.routes.epoch,
    );
    if (left.length === catching.length) return;
    const late = catching.filter((wish) => !left.includes(wish));
    this.#catching.set(node, left);
    for (const wish of late) this.#passOver(node, wish);
    if (this.#catching.get(node)?.length !== 0) return;
    this.#catching.delete(node);
    this.#standbys.get(node)?.close();
  }

  #chooseBy(lsn: bigint, wish: Wish): void {
    const { chosen, node: wanted, isBound } = wish;
    const { routes, limits } = this.#host;
    const node = isBound || routes.isFollowing(wanted) ? wanted : routes.standbyWith(0n);
    if (node === 0) this.#readPrimary(wish);
    else if (routes.hasReplayed(node, lsn)) chosen(node);
    else {
      // The host's time is that of its last sweep, which may be as long ago as a standby gets.
      const now_ms = this.#clock.monotonic_ms();
      const until_ms = now_ms + (isBound ? limits.wait_ms : limits.replay_ms);
      this.#await(node, { lsn, epoch: routes.epoch, wish, since_ms: now_ms, until_ms });
    }
  }

  #await(node: NodeId, wish: Catching): void {
    const catching = this.#catching.get(node) ?? [];
    this.#catching.set(node, catching);
    catching.push(wish);
    if (this.#askedStandbys.has(node)) return;
    this.#askedStandbys.add(node);
    this.#askStandby(node);
  }

  #passOver(node: NodeId, { wish, lsn, epoch }: Catching): void {
    const { routes } = this.#host;
    if (epoch !== routes.epoch) {
      // The new history may never reach that position.
      this.#deferred.push(wish);
      return;
    }
    routes.noteLate(node);
    const other = routes.standbyWith(lsn);
    if (other === 0) this.#readPrimary(wish);
    else wish.chosen(other);
  }

  #askStandby(node: NodeId): void {
    if (!this.#catching.has(node)) {
      this.#askedStandbys.delete(node);
      return;
    }
    const { routes, questions } = this.#host;
    const line = this.#standbys.get(node) ?? questions.line();
    this.#standbys.set(node, line);
    const { epoch } = routes;
    line.ask(node, this.#isStuck(node) ? ASK_WITH_BLOCKERS : ASK_STANDBY, (rows) => {
      // After a failover it may be far ahead on a history that is given up.
      if (routes.epoch !== epoch) this.#askStandby(node);
      else this.#standbyIsAt(node, parseLsn(rows?.[0]?.[0]), rows?.slice(1).map(([pid]) => Number(pid)) ?? []);
    });
  }

  #isStuck(node: NodeId): boolean {
    const oldest = this.#catching.get(node)?.[0];
    return oldest !== undefined && this.#clock.monotonic_ms() - oldest.since_ms > STUCK_MS;
  }

  #standbyIsAt(node: NodeId, replayed: bigint | null, blockers: readonly number[]): void {
    const { routes } = this.#host;
    const catching = this.#catching.get(node) ?? [];
    this.#catching.delete(node);
    const standsStill = replayed !== null && routes.hasReplayed(node, replayed);
    if (replayed !== null && routes.isReadable(node)) routes.noteReplayed(node, replayed);
    const now_ms = this.#clock.monotonic_ms();
    const left: Catching[] = [];
    for (const each of catching) {
      const { chosen, isBound, backend } = each.wish;
      const other = !isBound && now_ms - each.since_ms > STAY_MS ? routes.standbyWith(each.lsn) : 0;
      const isGone = replayed === null && !(isBound && routes.isReadable(node));
      if (replayed !== null && replayed >= each.lsn) chosen(node);
      else if (blockers.includes(backend)) chosen(BLOCKS_REPLAY);
      else if (isGone || now_ms > each.until_ms) this.#passOver(node, each);
      else if (other !== 0) chosen(other);
      else left.push(each);
    }
    if (left.length > 0) this.#catching.set(node, [...left, ...(this.#catching.get(node) ?? [])]);
    if (standsStill && left[0] !== undefined) this.#completeRecordAt(left[0].lsn);
    if (this.#catching.has(node))
      this.#clock.after(this.#isStuck(node) ? STUCK_MS : REPLAY_POLL_MS, () => this.#askStandby(node));
    else this.#askedStandbys.delete(node);
  }

  /**
   * The log of open transactions is flushed in whole pages, so a position at the end of a page may lie within a record. No
   * standby gets there before the rest is flushed, which a quiet primary does only after seconds.
   */
  #completeRecordAt(lsn: bigint): void {
    if (lsn % WAL_PAGE_BYTES !== 0n || lsn === this.#completed) return;
    this.#completed = lsn;
    this.#mustFlush = true;
    this.#planQuestion();
  }

  #readPrimary(wish: Wish): void {
    const { availability, primary } = this.#host.routes.view;
    if (availability !== 'serving' || primary === 0) {
      this.#deferred.push(wish);
      return;
    }
    this.#host.statistics.readsOnPrimary += 1;
    wish.chosen(primary);
  }
}

/** `16/B374D848`; null when it is none. */
export function parseLsn(text: string | null | undefined): bigint | null {
  const match = /^([0-9A-F]{1,8})\/([0-9A-F]{1,8})$/i.exec(text ?? '');
  return match === null ? null : (BigInt(`0x${match[1]}`) << 32n) | BigInt(`0x${match[2]}`);
}
