/** What the server of a fed group has to do next, as a pure function. It is to fed-member.ts what next-step.ts is to the runner. */

export interface FedView {
  readonly isMember: boolean;
  /** A voter beside this server can be read, and has the released base. */
  readonly hasPeer: boolean;
  /** How much of the released base and its log is staged here. */
  readonly staged: 'nothing' | 'some' | 'all';
  /** The server's data comes from that base. */
  readonly hasAdopted: boolean;
  readonly server: 'absent' | 'stopped' | 'running';
  /** It does not start, nobody has the log that it needs next, or an operator has asked for a copy. */
  readonly wantsCopy: boolean;
}

export type FedStep = 'stop' | 'discard' | 'copy-base' | 'copy-log' | 'adopt' | 'start' | 'follow' | 'wait';

export function nextFedStep({ isMember, hasPeer, staged, hasAdopted, server, wantsCopy }: FedView): FedStep {
  if (server === 'running' && !(isMember && hasAdopted)) return 'stop';
  if (!isMember) return hasPeer && hasAdopted ? 'discard' : 'wait';
  if (hasAdopted && (server === 'absent' || (wantsCopy && hasPeer))) return 'discard';
  if (staged === 'nothing') return hasPeer ? 'copy-base' : 'wait';
  if (!hasAdopted) return 'adopt';
  if (staged === 'some') return 'copy-log';
  return server === 'running' ? 'follow' : 'start';
}

/** Whether it cannot reach the released point from what it has. `hasPeerAhead`: another server has more of the log. */
export function needsBase({ staged, hasAdopted, wantsCopy }: FedView, hasPeerAhead: boolean): boolean {
  return staged === 'nothing' || (staged === 'some' && !hasPeerAhead) || (wantsCopy && hasAdopted);
}
