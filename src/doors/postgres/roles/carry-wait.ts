/**
 * A commit in a further group is reported only when what it may have done to roles is in the first group (role-carry.ts).
 * PostgreSQL does not tell whose a change was. So where one is not carried, the outcome is unknown for the requests that were
 * under way when that was found, and no others.
 */
import { outcomeUnknown, rolesNotKnown } from '../errors.ts';
import type { PoolContext } from '../pool/pool-context.ts';
import type { Aftermath, AskPrimary, QuorumDone, Remark } from '../pool/quorum-wait.ts';
import type { Rows } from '../pool/server-connection.ts';
import { RoleSync } from './role-keeper.ts';
import { FIND_UNCARRIED, writeDoubt } from './role-notes.ts';

type Sync = (done: (result: RoleSync) => void) => void;

export interface CarryContext extends Pick<PoolContext, 'clock' | 'routes'> {
  readonly roles: { readonly committed: Sync };
  readonly door: { readonly rolesCommitted: Sync };
}

export class CarryWait implements Aftermath {
  readonly question = FIND_UNCARRIED;
  readonly #host: CarryContext;
  readonly #first: Pick<PoolContext, 'routes'>;
  /** The latest doubt, and its time by the server's clock. It is put on this node's only once, since the other may jump. */
  #doubt: (Remark & { readonly at_ms: string }) | null = null;

  constructor(host: CarryContext, first: Pick<PoolContext, 'routes'>) {
    this.#host = host;
    this.#first = first;
  }

  settle(rows: Rows, ask: AskPrimary, done: QuorumDone): void {
    const { clock, routes, roles, door } = this.#host;
    const [at_ms, change] = rows.at(-1) ?? [];
    // Without the first group's roles, nothing is copied over a change.
    if (!at_ms || !change || routes.view.hasLostRoles) {
      done(true, this.#doubtIn(rows));
      return;
    }
    const until_ms = clock.monotonic_ms();
    const giveUp = (why: string): void => {
      const cause = `A function has changed roles, but ${why}. That holds only if group 1 can take it later.`;
      const doubt = { at_ms, until_ms, failure: outcomeUnknown(cause) };
      this.#doubt = doubt;
      ask(writeDoubt(cause, { change, at_ms }), () => done(true, [doubt]));
    };
    if (this.#first.routes.isHeld('primary')) {
      giveUp('group 1 has no primary');
      return;
    }
    roles.committed((carried) => {
      if (carried === RoleSync.failed) return giveUp('group 1 does not answer, or has the role locked');
      door.rolesCommitted((known) =>
        ask(this.question, (after) => {
          const warning = known === RoleSync.failed ? [{ until_ms, failure: rolesNotKnown() }] : [];
          done(after !== null, [...this.#doubtIn(after ?? []), ...warning]);
        }),
      );
    });
  }

  #doubtIn(rows: Rows): Remark[] {
    const [now_ms, , at_ms, cause] = rows.at(-1) ?? [];
    if (!at_ms) return [];
    if (this.#doubt?.at_ms !== at_ms) {
      // Both are rounded up.
      const age_ms = Math.max(0, Number(now_ms) - Number(at_ms) - 1);
      this.#doubt = { at_ms, until_ms: this.#host.clock.monotonic_ms() - age_ms, failure: outcomeUnknown(cause ?? '') };
    }
    return [this.#doubt];
  }
}
