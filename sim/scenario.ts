/** All that a seed decides before it runs: the cluster, and the faults that will strike it. */
import { Prng } from '../src/base/prng.ts';
import type { Fault } from './faults/fault.ts';
import { drawReadErrors, drawSchedule, drawSleeps } from './faults/schedule.ts';
import { focusOf } from './focus.ts';
import { drawStoreSizes, drawSwarm, READ_ERRORS_SEED_FIRST, STANDBY_SEED_FIRST, type Swarm } from './swarm.ts';

export interface Scenario {
  readonly swarm: Swarm;
  readonly schedule: readonly Fault[];
  /** For what is drawn while the seed runs. */
  readonly prng: Prng;
}

export function drawScenario(seed: number): Scenario {
  const prng = new Prng(seed);
  const focus = focusOf(seed);
  const manifestBytes = new Prng(seed + 4).pick([64, 256, 1_024, 16_384]);
  const storeSizes = { ...drawStoreSizes(prng.fork()), manifestBytes };
  const coldShare = new Prng(seed + 1).pick([0, 0.05, 0.3]);
  const heldUntil_ms = seed < STANDBY_SEED_FIRST ? new Prng(seed + 3).pick([0, 0, 0, 0, 2_000, Infinity]) : 0;
  const receiptBytes = new Prng(seed + 5).pick([0, 4_096, 1_048_576, 1_048_576]);
  const apart = { storeSizes, coldShare, heldUntil_ms, receiptBytes };
  const swarm = drawSwarm(prng.fork(), (random) => ({ ...apart, ...focus.shape(random) }));
  const schedule = drawSchedule(prng.fork(), swarm, focus);
  if (seed >= READ_ERRORS_SEED_FIRST && seed < STANDBY_SEED_FIRST)
    schedule.push(...drawReadErrors(new Prng(seed + 2), swarm));
  if (seed < STANDBY_SEED_FIRST) schedule.push(...drawSleeps(new Prng(seed + 6), swarm));
  return { swarm, schedule, prng };
}
