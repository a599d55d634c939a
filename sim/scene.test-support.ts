/** Runs a world without a seed's faults, for tests that stage their own. */
import { Prng } from '../src/base/prng.ts';
import { SimWorld } from './cluster/sim-world.ts';
import { applySizes, drawSwarm, type Swarm } from './swarm.ts';

/** Three nodes with the default timings and store, on a good network. */
const SHAPE: Partial<Swarm> = {
  nodes: 3,
  replicationFactor: 3,
  tablets: 1,
  clients: 0,
  tick_ms: 50,
  electionTicks: 3,
  supportDuration_ms: 600,
  heartbeat_interval_ms: 100,
  latency_ms: 0.2,
  jitter_ms: 0.1,
  sync_ms: 0.3,
  syncJitter_ms: 0.5,
  turn_ms: 0.05,
  drift: 0,
};

/** In a task of its own, since the world runs promise reactions itself. `act` starts the world. */
export function inWorld<T>(act: (world: SimWorld) => T, shape: Partial<Swarm>, seed: number): Promise<T> {
  return new Promise((resolve, reject) => {
    setImmediate(() => {
      try {
        const swarm = drawSwarm(new Prng(1), () => ({ ...SHAPE, ...shape }));
        applySizes(swarm);
        resolve(act(new SimWorld(swarm, new Prng(seed))));
      } catch (error) {
        reject(error);
      }
    });
  });
}
