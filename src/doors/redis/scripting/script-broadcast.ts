/**
 * Sends new texts of EVAL to the memory of all other nodes, which costs a round trip and no commit. The texts of one turn go together.
 *
 * From cluster version 5 on. A request is a JSON array of `SentScript`; the reply is one byte, 1 if they were taken.
 */
import type { Clock } from '../../../base/clock.ts';
import { ClusterVersion, hasVersion } from '../../../cluster/cluster-version.ts';
import { type Router, Service } from '../../../cluster/view.ts';

export interface SentScript {
  readonly sha: string;
  readonly text: string;
  /** How often SCRIPT FLUSH had run when it came. The next one makes it void, wherever it is by then. */
  readonly flushes: number;
}

const TIMEOUT_MS = 500;

export class ScriptBroadcast {
  readonly #router: Router;
  readonly #clock: Clock;
  #next: { readonly scripts: SentScript[]; readonly done: Promise<boolean> } | undefined;

  /** `take`: is given each text of another node, and says whether it keeps it. */
  constructor(router: Router, clock: Clock, take: (script: SentScript) => boolean) {
    this.#router = router;
    this.#clock = clock;
    router.serve(Service.redisScripts, (_from, request, respond) =>
      respond(Buffer.of(decode(request)?.every(take) ? 1 : 0)),
    );
  }

  /** Resolves with whether every member has taken it. */
  async send(script: SentScript): Promise<boolean> {
    const view = this.#router.view();
    if (!hasVersion(view, ClusterVersion.v0_5) || view.nodes.some(({ alive }) => !alive)) return false;
    if (this.#next === undefined) {
      const scripts: SentScript[] = [];
      this.#next = { scripts, done: new Promise((done) => this.#clock.endOfTurn(() => this.#sendAll(scripts, done))) };
    }
    this.#next.scripts.push(script);
    return await this.#next.done;
  }

  #sendAll(scripts: readonly SentScript[], done: (areTaken: boolean) => void): void {
    this.#next = undefined;
    const { nodes, self } = this.#router.view();
    const request = Buffer.from(JSON.stringify(scripts), 'latin1');
    const timer = this.#clock.after(TIMEOUT_MS, () => done(false));
    let missing = nodes.length;
    const answered = (areTaken: boolean): void => {
      if (areTaken && --missing > 0) return;
      timer.cancel();
      done(areTaken);
    };
    for (const { id } of nodes) {
      if (id === self) answered(true);
      else this.#router.call(id, Service.redisScripts, request, (reply) => answered(reply?.[0] === 1));
    }
  }
}

function decode(request: Buffer): SentScript[] | undefined {
  try {
    const scripts = JSON.parse(request.latin1Slice()) as SentScript[];
    return scripts.every(({ sha, text }) => typeof sha === 'string' && typeof text === 'string') ? scripts : undefined;
  } catch {
    // It is no list of scripts, and is refused.
    return undefined;
  }
}
