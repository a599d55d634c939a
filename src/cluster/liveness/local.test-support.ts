/** Liveness whose engine runs in the caller's thread: for tests. */
import type { Clock } from '../../base/clock.ts';
import { LivenessEngine } from './engine.ts';
import type { DatagramNetwork, LivenessOptions } from './liveness.ts';
import { LivenessMain } from './main.ts';

export class LocalLiveness extends LivenessMain {
  constructor(clock: Clock, datagrams: DatagramNetwork, options: Partial<LivenessOptions> = {}) {
    super(clock, options, async (memory, start, allOptions, onChange) => {
      const engine = new LivenessEngine({ clock, datagrams, memory, start, options: allOptions, onChange });
      const { port } = await engine.start();
      return {
        port,
        engine: {
          setPeers: (peers, seal) => engine.setPeers(peers, seal),
          block: (nodes, deafTo, unsupported) => engine.block(nodes, deafTo, unsupported),
          stats: () => engine.stats(),
          stop: () => {
            engine.stop();
            return Promise.resolve();
          },
        },
      };
    });
  }
}
