/** Attempts that are woken together go to their leader as runs, which keep their order and share a call (forwarding/forward.ts). */
import { threshold } from '../../../base/thresholds.ts';
import type { NodeId } from '../../../cluster/view.ts';
import type { ReplyOwner } from '../protocol/pending-reply.ts';

/** The notices of a whole run fit into what a receipt carries (forwarding/run-receipts.ts). */
const RUN_ATTEMPTS = threshold('redis.attemptsInRun', 128);
const RUN_BYTES_MAX = 64 * 1_024;

interface Attempt {
  readonly keySlot: number;
  readonly requestBytes: number;
  readonly owner: ReplyOwner;
  forward(node: NodeId, run: readonly Attempt[]): void;
}

interface Run {
  readonly node: NodeId;
  readonly attempts: [Attempt, ...Attempt[]];
  bytes: number;
}

export class SharedCalls {
  /** By slot, since the replies of a run wait for each other. Undefined outside of `gather`. */
  #runs: Map<number, Run> | undefined;

  /** What `work` sends has left when this returns, so no client can go in between. */
  gather(work: () => void): void {
    if (this.#runs !== undefined) {
      work();
      return;
    }
    const runs = new Map<number, Run>();
    this.#runs = runs;
    work();
    this.#runs = undefined;
    for (const run of runs.values()) dispatch(run);
  }

  send(node: NodeId, attempt: Attempt): void {
    const bytes = attempt.requestBytes;
    const run = this.#runs?.get(attempt.keySlot);
    if (run !== undefined && mayJoin(run, node, attempt)) {
      run.attempts.push(attempt);
      run.bytes += bytes;
      return;
    }
    const next: Run = { node, attempts: [attempt], bytes };
    this.#runs?.set(attempt.keySlot, next);
    if (run !== undefined) dispatch(run);
    if (this.#runs === undefined) dispatch(next);
  }
}

function dispatch({ node, attempts }: Run): void {
  attempts[0].forward(node, attempts);
}

/** A run tells the settings of its first client only. */
function mayJoin(run: Run, node: NodeId, attempt: Attempt): boolean {
  const [first, own] = [run.attempts[0].owner.requester, attempt.owner.requester];
  const hasRoom = run.attempts.length < RUN_ATTEMPTS.value && run.bytes + attempt.requestBytes <= RUN_BYTES_MAX;
  return hasRoom && run.node === node && first?.noTouch === own?.noTouch && first?.noLoopId === own?.noLoopId;
}
