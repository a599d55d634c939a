/** The world as its processes and clients see it. `sim-world.ts` makes them, and so cannot be imported by them. */
import type { Logger } from '../../src/base/log.ts';
import type { Prng } from '../../src/base/prng.ts';
import type { Tablet } from '../../src/tablet/tablet.ts';
import type { RegisterHistory } from '../oracles/register-history.ts';
import type { SlotHistory } from '../oracles/slot-history.ts';
import type { Transition } from '../transitions/transition-watch.ts';
import type { Links } from '../world/links.ts';
import type { SimDatagrams } from '../world/sim-datagrams.ts';
import type { Machine, MachineWorld, NodeProcess } from './machine.ts';

export interface World extends MachineWorld {
  readonly links: Links;
  readonly datagrams: SimDatagrams;
  readonly machines: readonly Machine[];
  machineOfNode(node: number): number;
  seedAddresses(): { host: string; port: number }[];
  loggerFor(machine: number): Logger;
  run(until_ms: number, stop?: () => boolean): void;
  fail(rule: string, text: string): void;

  // What processes report.
  observe(process: NodeProcess): void;
  transition(transition: Transition, tablet: Tablet, machine: Machine): void;
  processFailed(process: NodeProcess, error: Error): void;
  processRemoved(process: NodeProcess, error: Error): void;

  // What clients go by, and where they record what they saw.
  readonly slots: readonly number[];
  readonly registers: RegisterHistory;
  readonly catalog: { readonly newestTurn: number; checkCurrent(process: NodeProcess, turn: number): void };
  readonly loadIsOver: boolean;
  readonly loadRestsUntil_ms: number;
  readonly hasSpike: boolean;
  wantsLoad(prng: Prng): boolean;
  history(slot: number): SlotHistory;
  nextAttempt(): number;
  uniqueText(): string;
}
