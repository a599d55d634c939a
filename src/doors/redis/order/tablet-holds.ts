/** Keeps tablets with this leader while slots of theirs are claimed (claims.ts). The claims of one turn share a hold. */
import type { Router, TabletId } from '../../../cluster/view.ts';

export interface Hold {
  readonly tablet: TabletId;
  readonly term: number;
  readonly isOverloaded: boolean;
  readonly resume: (() => void) | undefined;
  /** Its claims, and the turn in which it was made. */
  users: number;
}

export class TabletHolds {
  readonly #router: Router;
  #ofTurn = new Map<TabletId, Hold>();

  constructor(router: Router) {
    this.#router = router;
  }

  /** Undefined unless this node leads the tablet, and is not about to hand it over. `endTurn` has to follow. */
  take(tablet: TabletId): Hold | undefined {
    const hold = this.#ofTurn.get(tablet) ?? this.#make(tablet);
    if (hold !== undefined) hold.users += 1;
    return hold;
  }

  /** Outside of any command. */
  release(hold: Hold): void {
    hold.users -= 1;
    if (hold.users === 0) hold.resume?.();
  }

  /** Later claims ask the tablets again, or a handover would wait for ever. */
  endTurn(): void {
    if (this.#ofTurn.size === 0) return;
    const holds = this.#ofTurn.values();
    this.#ofTurn = new Map();
    for (const hold of holds) this.release(hold);
  }

  #make(tablet: TabletId): Hold | undefined {
    this.#router.submitToTablet(tablet, {
      execute: (transaction) => {
        const resume = transaction.deferHandover?.();
        if (resume !== undefined || transaction.deferHandover === undefined) {
          const { term, isOverloaded = false } = transaction;
          this.#ofTurn.set(tablet, { tablet, term, isOverloaded, resume, users: 1 });
        }
      },
      complete: () => undefined,
    });
    return this.#ofTurn.get(tablet);
  }
}
