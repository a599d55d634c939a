/** What the primary of each group does in each phase of a move (move-rules.ts). Every duty can be repeated from its beginning. */
import type { GroupId } from '../group/group-record.ts';
import type { Move } from './directory.ts';
import type { MoveOutcome } from './move-rules.ts';

/** The primary of one group. Each method rejects when the server is no primary any more. */
export interface MoveSite {
  /** Why the database cannot move; empty when it can. */
  obstacle(): Promise<string>;
  /** Whether all servers of the new group follow closely, and no old transaction would keep clients waiting. */
  isTimeToHold(): Promise<boolean>;
  /** Resolves when no gateway begins a transaction in the database, and those that ran have ended or had their time. */
  holdClients(): Promise<void>;
  /**
   * Forbids connections to the database, or to all others, and resolves when it has no backend left. That is durable with
   * the next commit. The others are left alone once the database is open.
   */
  close(which: 'moving' | 'others'): Promise<void>;
  /** Until it is opened or dropped, nothing alters the closed database from another one. A new primary does it before it serves. */
  fence(): Promise<void>;
  /** In the source: durably, and ends the fence. */
  reopen(): Promise<void>;
  /** In the new group. Durable with the next commit. */
  open(): Promise<void>;
  /** The oids of all other databases, `postgres` included. */
  listOthers(): Promise<string[]>;
  /** Commits, and resolves when a quorum has that and all before it. */
  confirm(): Promise<void>;
  /** As `confirm`, and ends the log of the new group's servers there. Null when this hold has ended it before. */
  endLog(): Promise<bigint | null>;
  /** Whether all of them have flushed so far, in time. */
  copiesReach(lsn: bigint): Promise<boolean>;
  /** Resolves when this group has the roles as they are now. */
  updateRoles(): Promise<void>;
  /** `others`: those of `Move.copies` that are still there. With `Move.keepsCopies` they are set aside instead. */
  drop(which: 'moving' | 'others'): Promise<void>;
  /** How long the move has been in its phase. */
  phaseFor_ms(): number;
}

/** For the transactions that run, and a few tries to close the database, while clients wait. */
const HOLDING_MS = 15_000;
/** For the new group's promotion, and an election if that fails, while clients wait. */
const SPLITTING_MS = 15_000;
const DONE: MoveOutcome = { is: 'done' };

/** Null when there is nothing to report yet. */
export function doDuty(move: Move, group: GroupId, site: MoveSite): Promise<MoveOutcome | null> {
  if (group === move.from) return asSource(move, site);
  return group === move.to ? asTarget(move, site) : Promise.resolve(null);
}

async function asSource(move: Move, site: MoveSite): Promise<MoveOutcome | null> {
  switch (move.phase) {
    case 'copying':
      if (!(await site.isTimeToHold())) return null;
      return failureOf(await site.obstacle()) ?? DONE;
    case 'holding': {
      if (site.phaseFor_ms() > HOLDING_MS)
        return failureOf(
          'the database could not be closed in time; an open or prepared transaction may have altered it',
        );
      await site.holdClients();
      await site.close('moving');
      const failure = failureOf(await site.obstacle());
      if (failure !== null) return failure;
      await site.fence();
      const end = await site.endLog();
      if (end !== null && (await site.copiesReach(end))) return { is: 'done', end: String(end) };
      return { is: 'failed', problem: "the new group's servers do not keep up", isFinal: false };
    }
    case 'splitting':
      if (site.phaseFor_ms() > SPLITTING_MS) return failureOf('the new group was not ready in time; its log says why');
      await site.fence();
      return null;
    case 'opening':
      await site.fence();
      return null;
    case 'releasing':
      await site.reopen();
      return DONE;
    case 'cleaning':
      if (move.cleaned.includes(move.from)) return null;
      await site.drop('moving');
      return DONE;
    default:
      return null;
  }
}

async function asTarget(move: Move, site: MoveSite): Promise<MoveOutcome | null> {
  switch (move.phase) {
    case 'splitting': {
      // Side by side, since clients wait. All have ended before one is repeated. A closing that fails must do so
      // while the move can turn back.
      const steps = [site.listOthers(), site.close('others'), site.updateRoles()] as const;
      await Promise.allSettled(steps);
      const [copies] = await Promise.all(steps);
      return { is: 'done', copies };
    }
    case 'opening': {
      // A recovery may have cut the splitting short.
      const copies = move.copies ?? (await site.listOthers());
      await site.close('others');
      await site.open();
      await site.confirm();
      return { is: 'done', copies };
    }
    case 'cleaning':
      if (move.cleaned.includes(move.to)) return null;
      await site.drop('others');
      return DONE;
    default:
      return null;
  }
}

function failureOf(problem: string): MoveOutcome | null {
  return problem === '' ? null : { is: 'failed', problem, isFinal: true };
}
