/**
 * Whether the server of this node has stalled: its processes stand still, or its disk does. A stalled primary is replaced
 * (suspicion.ts). Any other server is ended (`whyFenceNow`), which frees the step that waits for it, and starts again.
 */
import type { Logger } from '../../../base/log.ts';
import type { LocalServer } from '../../server/local-server.ts';
import { RunningTime } from './running-time.ts';

/** Far more than one sync takes on a busy disk; and with the failover less than clients wait for a primary by default. */
export const STALL_MS = 8_000;
/** For a primary that answers nothing at all. That takes no disk, and no more of the processor than this node has had. */
export const SILENCE_MS = 2_000;
const ASK_EVERY_MS = 250;
/** For a standby that is sent nothing. Its stall is counted from its last answer, so it is found no later. */
const ASLEEP_ASK_EVERY_MS = 950;

type WatchedServer = Pick<LocalServer, 'state' | 'makesProgress'>;

export class StallWatch {
  readonly #server: WatchedServer;
  readonly #log: Logger;
  readonly #withoutProgress = new RunningTime();
  readonly #unanswered = new RunningTime();
  #askedAt_ms = Number.NEGATIVE_INFINITY;
  #isAsking = false;
  #isStalled = false;

  constructor(server: WatchedServer, logger: Logger) {
    this.#server = server;
    this.#log = logger;
  }

  get isStalled(): boolean {
    return this.#isStalled;
  }

  /** To be called several times a second. True each time that it finds the server stalled. */
  look(now_ms: number, isGroupAsleep = false): boolean {
    const { state } = this.#server;
    // A stop has timeouts of its own. Processes on a hung volume outlast even SIGKILL: then the server stays stalled.
    if (state === 'stopping') {
      this.#withoutProgress.reset();
      this.#unanswered.reset();
      return false;
    }
    const every_ms = isGroupAsleep && state === 'standby' ? ASLEEP_ASK_EVERY_MS : ASK_EVERY_MS;
    if (!this.#isAsking && now_ms - this.#askedAt_ms >= every_ms) void this.#ask(now_ms);
    const isSilent = this.#unanswered.advance(now_ms) >= SILENCE_MS && state === 'primary';
    if (state !== 'primary') this.#unanswered.reset();
    if (this.#withoutProgress.advance(now_ms) < STALL_MS && !isSilent) return false;
    if (!this.#isStalled) this.#log.warn({ state, isSilent }, 'PostgreSQL has stopped making progress');
    this.#isStalled = true;
    this.#withoutProgress.reset();
    return true;
  }

  async #ask(now_ms: number): Promise<void> {
    this.#askedAt_ms = now_ms;
    this.#isAsking = true;
    this.#unanswered.reset();
    const makesProgress = await this.#server.makesProgress();
    this.#isAsking = false;
    this.#unanswered.reset();
    if (!makesProgress || this.#server.state === 'stopping') return;
    this.#withoutProgress.reset();
    this.#isStalled = false;
  }
}
