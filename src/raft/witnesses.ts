/**
 * A replica that starts cannot prove that its log has all that it has counted or acknowledged: its disk may be a snapshot from
 * moments before its end (docs/internals/copies.md). So its host tells it where the logs of the other replicas ended at that time, and
 * it helps no candidate that is behind one of these witnesses, itself included. A witness that is dead, or does not get
 * elected, is waited for only so long: after a plain crash a majority has to go on without it.
 */
import type { RaftCore } from './core.ts';
import type { LogEnd, LogIndex, ReplicaId, Term } from './types.ts';

/** In election timeouts without a leader. A node that has just started has heard no heartbeat yet. */
const SILENT_TIMEOUTS_MAX = 4;
const WAITED_TIMEOUTS_MAX = 64;

export function noteWitness(core: RaftCore, { replica, index, term }: LogEnd): void {
  if (isBehind(core.log.lastIndex, core.log.lastTerm, { replica, index, term })) {
    core.witnesses.push({ replica, index, term, waitedTicks: 0, silentTicks: 0 });
  }
}

/** Whether a voter other than `candidate` is known to have had more than a log that ends there. */
export function isBehindWitness(core: RaftCore, candidate: ReplicaId, index: LogIndex, term: Term): boolean {
  return core.witnesses.some(
    (witness) =>
      witness.replica !== candidate && core.tracker.isVoter(witness.replica) && isBehind(index, term, witness),
  );
}

/** Once a tick, while this replica stands by no leader. */
export function tickWitnesses(core: RaftCore): void {
  if (core.witnesses.length === 0) return;
  const { electionTicks, support } = core.config;
  for (const witness of core.witnesses) {
    witness.waitedTicks++;
    witness.silentTicks = support?.supportFor(witness.replica) === 0 ? witness.silentTicks + 1 : 0;
  }
  core.witnesses = core.witnesses.filter(
    ({ waitedTicks, silentTicks }) =>
      waitedTicks < WAITED_TIMEOUTS_MAX * electionTicks && silentTicks < SILENT_TIMEOUTS_MAX * electionTicks,
  );
}

function isBehind(index: LogIndex, term: Term, end: LogEnd): boolean {
  return term < end.term || (term === end.term && index < end.index);
}
