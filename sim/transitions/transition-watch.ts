/** Sees the steps in the life of every replica, for the faults that wait for one and for the measure of what has been tried. */
import { Role } from '../../src/raft/types.ts';
import type { Tablet } from '../../src/tablet/tablet.ts';
import type { TabletHost } from '../../src/tablet/tablet-host.ts';

/** What it is called when a replica enters and leaves a phase. In the order of the bits of `phasesOf`. */
const PHASES = [
  ['campaigns', null],
  ['elected', 'deposed'],
  ['transferBegun', null],
  ['installBegun', 'installEnded'],
  [null, 'madeWhole'],
  ['learnerAdded', null],
  ['jointEntered', 'jointLeft'],
] as const;

export type Transition = NonNullable<(typeof PHASES)[number][number]> | 'opened' | 'removed' | 'lost';

export const TRANSITIONS: readonly Transition[] = [
  'opened',
  ...PHASES.flat().filter((name) => name !== null),
  'removed',
  'lost',
];

function phasesOf({ raft, installing, consistentIndex, confState }: Tablet): number {
  return (
    (raft.role === Role.candidate ? 1 : 0) |
    (raft.isLeader ? 2 : 0) |
    (raft.transferee !== 0 ? 4 : 0) |
    (installing ? 8 : 0) |
    (raft.appliedIndex < consistentIndex ? 16 : 0) |
    (confState.learners.length > 0 ? 32 : 0) |
    (confState.votersOutgoing.length > 0 ? 64 : 0)
  );
}

/** For one life of one node. */
export class TransitionWatch {
  readonly #phases = new Map<Tablet, number>();
  readonly #tell: (transition: Transition, tablet: Tablet) => void;

  constructor(tell: (transition: Transition, tablet: Tablet) => void) {
    this.#tell = tell;
  }

  /** After every event of the node. */
  look(host: TabletHost): void {
    let count = 0;
    for (const tablet of host.all()) {
      count += 1;
      const before = this.#phases.get(tablet);
      const now = phasesOf(tablet);
      if (now === before) continue;
      this.#phases.set(tablet, now);
      if (before === undefined) this.#tell('opened', tablet);
      else this.#changed(tablet, before, now);
    }
    if (count === this.#phases.size) return;
    for (const tablet of this.#phases.keys()) {
      if (host.get(tablet.id) === tablet) continue;
      this.#phases.delete(tablet);
      this.#tell(host.lost.has(tablet.id) ? 'lost' : 'removed', tablet);
    }
  }

  #changed(tablet: Tablet, before: number, now: number): void {
    for (const [bit, [entered, left]] of PHASES.entries()) {
      const transition = (now >> bit) & 1 ? entered : left;
      if (((before ^ now) >> bit) & 1 && transition !== null) this.#tell(transition, tablet);
    }
  }
}
