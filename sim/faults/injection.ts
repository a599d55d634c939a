/** What faults of several steps are made of. `injector.ts` implements it, and calls them. */
import type { Machine, NodeProcess } from '../cluster/machine.ts';
import type { SimWorld } from '../cluster/sim-world.ts';
import type { Lane } from '../world/scheduler.ts';
import type { Fault } from './fault.ts';

export interface Injection {
  readonly world: SimWorld;
  readonly healed: boolean;
  readonly isQuiet: boolean;
  watch(hasCome: (process: NodeProcess) => boolean): void;
  step(delay_ms: number, act: () => void): void;
  later(delay_ms: number, undo: () => void): void;
  keepCalm(fault: Fault, for_ms: number): void;
  stayCalm(for_ms: number): void;
  drain(machine: Machine, down_ms: number): void;
  vanish(machine: Machine): void;
  isolate(machine: number, for_ms: number): void;
  clog(from: number, to: number, for_ms: number): void;
  cut(directions: readonly (readonly [number, number])[], for_ms: number): void;
  stallDisk(machine: Machine, for_ms: number): void;
  freeze(lanes: readonly Lane[], for_ms: number): void;
}
