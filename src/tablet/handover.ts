/** Lets a leader keep a short promise to evaluate something: a handover that is asked for meanwhile begins when all have been kept. */
import type { ReplicaId } from '../raft/types.ts';

export class Handover {
  readonly #begin: (to: ReplicaId) => boolean;
  #deferrals = 0;
  /** 0 while none is asked for. */
  #heir: ReplicaId = 0;

  constructor(begin: (to: ReplicaId) => boolean) {
    this.#begin = begin;
  }

  /** False when it cannot be handed to that replica now. */
  request(to: ReplicaId): boolean {
    if (this.#deferrals === 0) return this.#begin(to);
    this.#heir = to;
    return true;
  }

  /** As `Transaction.deferHandover`. */
  defer(): (() => void) | undefined {
    if (this.#heir !== 0) return undefined;
    this.#deferrals += 1;
    return this.#resume;
  }

  /** The leadership is over. */
  cancel(): void {
    this.#heir = 0;
  }

  readonly #resume = (): void => {
    this.#deferrals -= 1;
    const heir = this.#heir;
    if (this.#deferrals > 0 || heir === 0) return;
    this.#heir = 0;
    this.#begin(heir);
  };
}
