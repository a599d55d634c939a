/**
 * Where logins wait while the throttle (login-throttle.ts) has no room for them. To refuse them would hand each free turn to whoever
 * asks most often, which is a program that goes on with an old password. Each address has one line.
 *
 * Logins that show their password go before those that send a proof of it (SCRAM). An old password that is shown is a single guess, so
 * such programs cannot keep a line busy, while each proof is a guess of its own.
 */
import type { Clock, Timer } from '../../base/clock.ts';

export interface WaitingLogin {
  readonly user: string;
  readonly address: string;
  readonly sends: 'password' | 'proof';
  /** Called once, and never from within `enter`. With a turn, a guess has to be counted before this returns. */
  done(hasTurn: boolean): void;
}

/** A shown password waits only behind real guesses, and the admin port gives a request 10 s. */
export const WAIT_MS_MAX = { password: 8_000, proof: 30_000 } as const;
/** The doors bound connections, but one that is closed may leave its login behind. */
export const LINE_LENGTH_MAX = 1_024;
const WAITING_MAX = 8 * LINE_LENGTH_MAX;

interface Line {
  /** In order of arrival, each with the time at which it gives up. */
  readonly logins: Map<WaitingLogin, number>;
  readonly countByUser: Map<string, number>;
  next: { readonly at_ms: number; readonly timer: Timer } | null;
}

export interface Turns {
  /** How long until a login may be looked at; 0 for now. */
  delay_ms(user: string, address: string): number;
  /** The last one of that user has left the line. */
  nobodyWaits(user: string, address: string): void;
}

export class LoginLines {
  readonly #clock: Clock;
  readonly #turns: Turns;
  readonly #lines = new Map<string, Line>();
  #size = 0;

  constructor(clock: Clock, turns: Turns) {
    this.#clock = clock;
    this.#turns = turns;
  }

  has(user: string, address: string): boolean {
    return this.#lines.get(address)?.countByUser.has(user) === true;
  }

  /** False when there is no place for it. */
  enter(login: WaitingLogin): boolean {
    const { user, address, sends } = login;
    const line = this.#lines.get(address) ?? { logins: new Map(), countByUser: new Map(), next: null };
    if (line.logins.size >= LINE_LENGTH_MAX || this.#size >= WAITING_MAX) return false;
    this.#lines.set(address, line);
    line.logins.set(login, this.#clock.monotonic_ms() + WAIT_MS_MAX[sends]);
    line.countByUser.set(user, (line.countByUser.get(user) ?? 0) + 1);
    this.#size += 1;
    this.serveIn(Math.min(this.#turns.delay_ms(user, address), WAIT_MS_MAX[sends]), address);
    return true;
  }

  /** Does nothing if it is in no line. */
  leave(login: WaitingLogin): void {
    const { user, address } = login;
    const line = this.#lines.get(address);
    if (!line?.logins.delete(login)) return;
    this.#size -= 1;
    if (line.logins.size === 0) {
      line.next?.timer.cancel();
      this.#lines.delete(address);
    }
    const count = (line.countByUser.get(user) ?? 0) - 1;
    if (count > 0) line.countByUser.set(user, count);
    else {
      line.countByUser.delete(user);
      this.#turns.nobodyWaits(user, address);
    }
  }

  /** Looks at the line of that address after the delay at the latest. */
  serveIn(delay_ms: number, address: string): void {
    const line = this.#lines.get(address);
    if (line === undefined) return;
    const at_ms = this.#clock.monotonic_ms() + delay_ms;
    if (line.next !== null && line.next.at_ms <= at_ms) return;
    line.next?.timer.cancel();
    line.next = { at_ms, timer: this.#clock.after(Math.ceil(delay_ms), () => this.#serve(line, address)) };
  }

  #serve(line: Line, address: string): void {
    line.next = null;
    const now_ms = this.#clock.monotonic_ms();
    // Time passes during the loop, and a turn that comes up in its middle belongs to the first in line.
    const delays_ms = new Map<string, number>();
    let next_ms = Number.POSITIVE_INFINITY;
    for (const sends of ['password', 'proof'])
      for (const [login, end_ms] of line.logins) {
        if (login.sends !== sends) continue;
        const delay_ms = delays_ms.get(login.user) ?? this.#turns.delay_ms(login.user, address);
        if (delay_ms > 0) delays_ms.set(login.user, delay_ms);
        if (delay_ms > 0 && now_ms < end_ms) next_ms = Math.min(next_ms, delay_ms, end_ms - now_ms);
        else {
          this.leave(login);
          login.done(delay_ms === 0);
        }
      }
    if (next_ms !== Number.POSITIVE_INFINITY) this.serveIn(next_ms, address);
  }
}
