/**
 * Slows down who guesses passwords, and nobody else. A guess is a password that has not been tried before: a program that goes on with an
 * old one makes a single guess. Guesses are counted where they come from, so that nobody can lock a user out from elsewhere:
 *
 *   by user and address       10 in a row, then one a second; where the user has logged in from there before 100, then ten a second
 *   by address, all users     100 in a row, then ten a second; users that have logged in from there before neither count nor are held up
 *
 * An attempt counts from its beginning and is taken back when it was right, so many at once are no way around this. One for which
 * there is no room waits for its turn (login-lines.ts). Until then nothing may depend on whether it is right.
 */
import { createHash } from 'node:crypto';
import type { Clock } from '../../base/clock.ts';
import { LoginLines, type WaitingLogin } from './login-lines.ts';

interface Allowance {
  readonly inARow: number;
  readonly perSecond: number;
}

const STRANGER: Allowance = { inARow: 10, perSecond: 1 };
const KNOWN: Allowance = { inARow: 100, perSecond: 10 };
const ADDRESS: Allowance = { inARow: 100, perSecond: 10 };
const LOG_LINES: Allowance = { inARow: 100, perSecond: 1 };
/** Remembered of each kind; past it the oldest is forgotten. An attacker with more addresses than this is beyond such means. */
const REMEMBERED_MAX = 10_000;
const NAME_LENGTH_MAX = 64;

export class LoginThrottle {
  /** Hears of each failed attempt, and of a user's first login from an address. A long name is shortened. */
  onNews: (user: string, address: string, isRight: boolean) => void = () => undefined;
  readonly #pairs: Buckets;
  readonly #addresses: Buckets;
  readonly #logLines: Buckets;
  readonly #lines: LoginLines;
  /**
   * Failures in other processes, by pair, that are not counted until a login that waits here has had its turn. Otherwise the process
   * whose timer runs first would take every turn.
   */
  readonly #owed = new Map<string, number>();
  /** Users with an address from which they have logged in. */
  readonly #known = new Recent<true>();
  readonly #wrong = new Recent<true>();
  readonly #right = new Recent<true>();

  constructor(clock: Clock) {
    this.#pairs = new Buckets(clock);
    this.#logLines = new Buckets(clock);
    this.#addresses = new Buckets(clock);
    this.#lines = new LoginLines(clock, {
      delay_ms: (user, address) => this.#delay_ms(user, address),
      nobodyWaits: (user, address) => this.#add(user, address, 0),
    });
  }

  /** Whether an attempt is looked at now. */
  isOpen(user: string, address: string): boolean {
    return !this.#lines.has(shortName(user), address) && this.#delay_ms(user, address) === 0;
  }

  /** For an attempt that is not looked at now. Returns what takes it out of the line, or null when the line is full. */
  wait(attempt: WaitingLogin): (() => void) | null {
    const login = { ...attempt, user: shortName(attempt.user) };
    return this.#lines.enter(login) ? () => this.#lines.leave(login) : null;
  }

  #delay_ms(user: string, address: string): number {
    const pair = pairOf(user, address);
    if (this.#known.has(pair)) return this.#pairs.delay_ms(pair, KNOWN);
    return Math.max(this.#pairs.delay_ms(pair, STRANGER), this.#addresses.delay_ms(address, ADDRESS));
  }

  /** An attempt begins, or has failed. */
  count(user: string, address: string): void {
    this.#add(user, address, 1);
  }

  /** Together with what is owed. */
  #add(user: string, address: string, attempts: number): void {
    const pair = pairOf(user, address);
    const all = attempts + (this.#owed.get(pair) ?? 0);
    this.#owed.delete(pair);
    if (all === 0) return;
    const isKnown = this.#known.has(pair);
    this.#pairs.add(pair, isKnown ? KNOWN : STRANGER, all);
    // One known user with an old password would use up all that the address has, and no new user would ever get a turn.
    if (!isKnown) this.#addresses.add(address, ADDRESS, all);
  }

  /** An attempt that was counted was right. */
  takeBack(user: string, address: string): void {
    const pair = pairOf(user, address);
    this.#pairs.takeBack(pair);
    if (!this.#known.has(pair)) this.#addresses.takeBack(address);
    this.#lines.serveIn(0, address);
  }

  /** Whether one more refusal of the address is logged: being refused costs its sender next to nothing. */
  takeLogLine(address: string): boolean {
    if (this.#logLines.delay_ms(address, LOG_LINES) > 0) return false;
    this.#logLines.add(address, LOG_LINES, 1);
    return true;
  }

  succeeded(user: string, address: string): void {
    const pair = pairOf(user, address);
    if (!this.#known.has(pair)) this.onNews(shortName(user), address, true);
    this.#know(pair, address);
  }

  #know(pair: string, address: string): void {
    // Its turns come sooner from now on.
    if (!this.#known.has(pair)) this.#lines.serveIn(0, address);
    this.#known.set(pair, true);
  }

  /** An attempt that was counted was wrong. */
  failed(user: string, address: string): void {
    this.onNews(shortName(user), address, false);
  }

  /** The news of another process behind the same ports. */
  heard(user: string, address: string, isRight: boolean): void {
    const pair = pairOf(user, address);
    if (isRight) this.#know(pair, address);
    else if (this.#lines.has(user, address)) this.#owed.set(pair, (this.#owed.get(pair) ?? 0) + 1);
    else this.count(user, address);
  }

  /** `guess` stands for a user, an address and a password that was wrong. */
  rememberWrong(guess: string): void {
    this.#wrong.set(guess, true);
  }

  isKnownWrong(guess: string): boolean {
    return this.#wrong.has(guess);
  }

  rememberRight(guess: string): void {
    this.#right.set(guess, true);
  }

  /** To be asked only while `isOpen` or at a turn: otherwise it would check guesses without a limit. */
  isKnownRight(guess: string): boolean {
    return this.#right.has(guess);
  }
}

/** An address has no space in it. */
function pairOf(user: string, address: string): string {
  return `${address} ${shortName(user)}`;
}

/** Strangers send names of any length. A shortened name is short enough to stay as it is. */
function shortName(user: string): string {
  return user.length <= NAME_LENGTH_MAX ? user : createHash('sha256').update(user).digest('hex');
}

interface Bucket {
  level: number;
  at_ms: number;
}

/** Levels that fall by themselves. */
class Buckets {
  readonly #clock: Clock;
  readonly #buckets = new Recent<Bucket>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Until there is room for one more. */
  delay_ms(name: string, { inARow, perSecond }: Allowance): number {
    const bucket = this.#buckets.get(name);
    const excess = bucket === undefined ? 0 : this.#levelOf(bucket, perSecond) - (inARow - 1);
    return Math.max(0, (excess / perSecond) * 1_000);
  }

  add(name: string, { perSecond }: Allowance, count: number): void {
    const bucket = this.#buckets.get(name);
    const level = bucket === undefined ? 0 : this.#levelOf(bucket, perSecond);
    this.#buckets.set(name, { level: level + count, at_ms: this.#clock.monotonic_ms() });
  }

  takeBack(name: string): void {
    const bucket = this.#buckets.get(name);
    if (bucket !== undefined) bucket.level = Math.max(0, bucket.level - 1);
  }

  #levelOf({ level, at_ms }: Bucket, perSecond: number): number {
    return Math.max(0, level - ((this.#clock.monotonic_ms() - at_ms) / 1_000) * perSecond);
  }
}

/** What was set last is forgotten last. */
class Recent<Value> {
  readonly #values = new Map<string, Value>();

  has(name: string): boolean {
    return this.#values.has(name);
  }

  get(name: string): Value | undefined {
    return this.#values.get(name);
  }

  set(name: string, value: Value): void {
    this.#values.delete(name);
    this.#values.set(name, value);
    if (this.#values.size <= REMEMBERED_MAX) return;
    for (const oldest of this.#values.keys()) {
      this.#values.delete(oldest);
      return;
    }
  }
}
