/**
 * Keeps a message from reaching a subscriber ahead of an earlier one that another node still keeps for this node.
 *
 * A kept message is acknowledged only when a majority has known of its keeper for `KEEPERS_LEASE_MS` (debts.ts). So a node that has asked
 * a majority within that time knows every keeper that matters. If there are any, it asks them for their channels, and closes the
 * subscribers of those instead of sending them a message of another node. Whoever cannot be asked may keep anything.
 */
import type { Clock } from '../../../base/clock.ts';
import { type NodeId, type Router, Service } from '../../../cluster/view.ts';
import { decodeRequest, encodeRequest } from '../execution/request-codec.ts';
import { Request } from '../protocol/request.ts';
import { hasWitnesses, KEEPERS_LEASE_MS, type Keeper, type Witness } from './debts.ts';
import type { Channel } from './kinds.ts';
import type { Listener, Listeners } from './listeners.ts';
import { Word } from './news.ts';

/** So long messages wait for nodes that live and are slow. */
const CHECK_TIMEOUT_MS = 10_000;
/** For those that are not reached: after a pause of this node, its links need a moment. */
const RETRIES_MAX = 40;
const RETRY_MS = 50;

/** Whether a listener lacks a message that may be earlier than one from `from`. */
export type HasGap = (listener: Listener, from: NodeId) => boolean;

export interface Kept {
  /** Of the messages; `any` if there are too many to name, or some were dropped. */
  readonly channels: readonly Channel[] | 'any';
  /** The last batch that has some. */
  readonly batch: number;
}

export const ANYTHING: Kept = { channels: 'any', batch: Number.POSITIVE_INFINITY };

/** A keeper, and its answer once it has come. */
interface Question extends Keeper {
  kept?: Kept;
}

const isSame = (a: Keeper, b: Keeper): boolean => a.node === b.node && a.life === b.life;
const encode = (words: string[]): Buffer => encodeRequest(Request.from(words));

export function encodeKeepers(keepers: readonly Keeper[]): Buffer {
  return encode([Word.keepers, ...keepers.flatMap(({ node, life }) => [String(node), life])]);
}

export function encodeKept({ channels, batch }: Kept): Buffer {
  const names = channels === 'any' ? [channels] : ['', ...channels.flatMap(({ kind, channel }) => [kind, channel])];
  return encode([Word.kept, String(batch), ...names]);
}

function decodeKept(reply: Request): Kept {
  const channels = pairsOf(reply, 3).map(([kind, channel]) => ({ kind: kind as Channel['kind'], channel }));
  return { channels: reply.length(2) > 0 ? 'any' : channels, batch: Number(reply.string(1)) };
}

function pairsOf(reply: Request, first: number): [string, string][] {
  const pairs: [string, string][] = [];
  for (let at = first; at + 1 < reply.count; at += 2) pairs.push([reply.string(at), reply.string(at + 1)]);
  return pairs;
}

export class GapGuard {
  readonly #router: Router;
  readonly #clock: Clock;
  readonly #listeners: Listeners;
  readonly #witness: Witness;
  readonly #hasTaken: (keeper: Keeper, batch: number) => boolean;
  readonly #started_ms: number;
  /** The keepers that a majority has named, and when it was asked. */
  #named: Keeper[] = [];
  #asked_ms = Number.NEGATIVE_INFINITY;
  #renewed_ms = Number.NEGATIVE_INFINITY;
  #waiting: ((hasGap: HasGap | undefined) => void)[] = [];
  #isChecking = false;
  /** The last check got no answer in time, so the next does not try twice. */
  #isFailing = false;
  /** A message is held that comes from a third node, while this one knows of two. */
  #hasNewcomer = false;

  constructor(
    router: Router,
    clock: Clock,
    listeners: Listeners,
    witness: Witness,
    hasTaken: (keeper: Keeper, batch: number) => boolean,
  ) {
    this.#hasTaken = hasTaken;
    this.#router = router;
    this.#clock = clock;
    this.#listeners = listeners;
    this.#witness = witness;
    this.#started_ms = clock.monotonic_ms();
  }

  /** Whether messages of that node can be delivered at once. If not, they go through `hold`. */
  isOpen(from: NodeId): boolean {
    if (this.#listeners.isEmpty) return !this.#isChecking;
    const { nodes } = this.#router.view();
    this.#hasNewcomer ||= nodes.length === 2 && nodes[0]?.id !== from && nodes[1]?.id !== from;
    if (this.#isChecking || this.#hasNewcomer) return false;
    const now_ms = this.#clock.monotonic_ms();
    if (!this.#knowsKeepersAt(now_ms)) return false;
    if (hasWitnesses(this.#router) && now_ms - this.#renewed_ms > KEEPERS_LEASE_MS / 2)
      this.#askMajority(() => undefined);
    return this.#keepers().every(({ node }) => node === from);
  }

  /** Calls `deliver` after a check that begins now or later, in the order of the calls. */
  hold(deliver: (hasGap: HasGap | undefined) => void): void {
    this.#waiting.push(deliver);
    if (!this.#isChecking) this.#checkSoon();
  }

  /** Calls `done` when what is held now has been delivered. */
  behind(done: () => void): void {
    if (this.#isChecking) this.#waiting.push(done);
    else done();
  }

  #knowsKeepersAt(time_ms: number): boolean {
    return !(hasWitnesses(this.#router) || this.#hasNewcomer) || time_ms - this.#asked_ms < KEEPERS_LEASE_MS;
  }

  #keepers(): Keeper[] {
    const told = this.#witness.keepersOf(this.#router.view().self);
    return [...told, ...this.#named].filter((keeper, at, all) => all.findIndex((each) => isSame(each, keeper)) === at);
  }

  /** One check serves all messages of a turn. */
  #checkSoon(): void {
    this.#isChecking = true;
    this.#clock.endOfTurn(() => this.#check());
  }

  #check(): void {
    const held = this.#waiting.splice(0);
    let tried_ms = this.#clock.monotonic_ms();
    const due_ms = tried_ms + CHECK_TIMEOUT_MS;
    /** Undefined while the keepers are not known. */
    let questions: Question[] | undefined;
    let isOver = false;
    let retries = this.#isFailing ? 0 : RETRIES_MAX;
    const end = (): void => {
      if (isOver) return;
      isOver = true;
      timer.cancel();
      this.#isFailing = questions?.some(({ kept }) => kept === undefined) ?? true;
      const hasGap = questions === undefined ? () => true : this.#gapsOf(questions);
      for (const deliver of held) deliver(hasGap);
      this.#isChecking = false;
      if (this.#waiting.length > 0) this.#checkSoon();
      else this.#hasNewcomer = false;
    };
    let timer = this.#clock.after(CHECK_TIMEOUT_MS, () => {
      // This node was paused, and has yet to read the answers.
      if (this.#clock.monotonic_ms() - due_ms > RETRY_MS) timer = this.#clock.after(CHECK_TIMEOUT_MS, end);
      else end();
    });
    const retry = (): void => {
      // A keeper that does not answer may have delivered everything and left.
      tried_ms = this.#clock.monotonic_ms();
      if (retries-- === 0) end();
      else this.#clock.after(RETRY_MS, step);
    };
    const step = (): void => {
      if (isOver) return;
      if (!this.#knowsKeepersAt(tried_ms)) {
        this.#askMajority((hasAnswered) => (hasAnswered ? step() : retry()));
        return;
      }
      questions = this.#keepers().map((keeper) => questions?.find((each) => isSame(each, keeper)) ?? { ...keeper });
      this.#askKeepers(questions, (haveAnswered) => (haveAnswered ? end() : retry()));
    };
    step();
  }

  #askMajority(done: (hasAnswered: boolean) => void): void {
    const { nodes, self } = this.#router.view();
    const asked_ms = this.#clock.monotonic_ms();
    this.#renewed_ms = asked_ms;
    const request = encode([Word.keepers]);
    const named: Keeper[] = [];
    // Half of the nodes, this one included, meet every majority. With a newcomer, two are three.
    let missing = Math.max(1, Math.ceil(nodes.length / 2) - 1);
    let open = nodes.length - 1;
    for (const { id } of nodes) {
      if (id === self) continue;
      this.#call(id, request, (reply) => {
        open -= 1;
        if (missing === 0) return;
        if (reply !== undefined) {
          missing -= 1;
          for (const [node, life] of pairsOf(reply, 1)) named.push({ node: Number(node), life });
        }
        if (missing === 0 && asked_ms >= this.#asked_ms) [this.#named, this.#asked_ms] = [named, asked_ms];
        if (missing === 0 || open === 0) done(missing === 0);
      });
    }
  }

  /** Fills in the answers that are missing. */
  #askKeepers(questions: readonly Question[], done: (haveAnswered: boolean) => void): void {
    const asked = questions.filter(({ kept }) => kept === undefined);
    let open = asked.length;
    if (open === 0) done(true);
    const uptime_ms = String(Math.ceil(this.#clock.monotonic_ms() - this.#started_ms));
    for (const question of asked) {
      this.#call(question.node, encode([Word.kept, question.life, uptime_ms]), (reply) => {
        if (reply !== undefined) question.kept = decodeKept(reply);
        if (--open === 0) done(asked.every(({ kept }) => kept !== undefined));
      });
    }
  }

  #call(node: NodeId, request: Buffer, onReply: (reply: Request | undefined) => void): void {
    this.#router.call(node, Service.redisPubSub, request, (reply) =>
      onReply(reply === null ? undefined : decodeRequest(reply)),
    );
  }

  #gapsOf(questions: readonly Question[]): HasGap | undefined {
    if (questions.length === 0) return undefined;
    const gaps = questions.map(({ kept: { channels, batch } = ANYTHING, ...keeper }): HasGap => {
      const waiting =
        channels === 'any'
          ? undefined
          : new Set(channels.flatMap(({ kind, channel }) => this.#listeners.of(kind, channel)));
      return (listener, from) =>
        keeper.node !== from && (waiting?.has(listener) ?? true) && !this.#hasTaken(keeper, batch);
    });
    return (listener, from) => gaps.some((hasGap) => hasGap(listener, from));
  }
}
