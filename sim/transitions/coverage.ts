/** Which transitions of a replica have been seen in which circumstances of another replica of its group. */
import { membersOf } from '../../src/tablet/conf-state-codec.ts';
import { nodeOf } from '../../src/tablet/replica-id.ts';
import type { Tablet } from '../../src/tablet/tablet.ts';
import type { Machine } from '../cluster/machine.ts';
import { TRANSITIONS, type Transition } from './transition-watch.ts';

type Holds = (machine: Machine, replica: Tablet | undefined, tablet: number) => boolean;

const CIRCUMSTANCES: Readonly<Record<string, Holds>> = {
  down: ({ up }) => !up,
  paused: ({ process }) => process?.main.frozen === true,
  full: ({ process }) => (process?.cluster.host?.fullReason ?? '') !== '',
  leaving: ({ isLeaving }) => isLeaving,
  rebuilding: ({ process }, _, tablet) => process?.cluster.host?.lost.has(tablet) === true,
  installing: (_, replica) => replica?.installing === true,
  mixed: (_, replica) => replica !== undefined && replica.raft.appliedIndex < replica.consistentIndex,
  learner: (_, replica) => replica?.confState.learners.includes(replica.replica) === true,
  joint: (_, replica) => (replica?.confState.votersOutgoing.length ?? 0) > 0,
  transferring: (_, replica) => (replica?.raft.transferee ?? 0) !== 0,
};

function pairOf(transition: Transition, circumstance: string): string {
  return `${transition}/${circumstance}`;
}

/** The pairs that a transition of `tablet`, which has just happened, stands for. */
export function* pairsOf(transition: Transition, tablet: Tablet, machines: readonly Machine[]): Iterable<string> {
  const others = [...membersOf(tablet.confState)].filter((member) => member !== tablet.replica).map(nodeOf);
  for (const machine of machines) {
    if (!others.includes(machine.nodeId)) continue;
    const replica = machine.process?.cluster.host?.get(tablet.id);
    for (const [name, holds] of Object.entries(CIRCUMSTANCES)) {
      if (holds(machine, replica, tablet.id)) yield pairOf(transition, name);
    }
  }
}

export function coverageReport(seen: ReadonlySet<string>): string {
  const circumstances = Object.keys(CIRCUMSTANCES);
  const lines = [
    `${seen.size} of ${TRANSITIONS.length * circumstances.length} pairs of transition and circumstance seen`,
  ];
  for (const transition of TRANSITIONS) {
    const never = circumstances.filter((name) => !seen.has(pairOf(transition, name)));
    if (never.length > 0) lines.push(`  never ${transition} while another replica is: ${never.join(', ')}`);
  }
  return lines.join('\n');
}
