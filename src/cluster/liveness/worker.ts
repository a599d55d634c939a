/**
 * The liveness worker thread: `LivenessEngine` on a UDP socket. Started by `WorkerLiveness` (src/node). It has a loop and a
 * heap of its own, so that a busy or collecting main thread does not delay heartbeats; it must stay free of other work.
 */

import { parentPort, workerData } from 'node:worker_threads';
import type { Timer } from '../../base/clock.ts';
import { LinkDelays } from '../../base/link-delays.ts';
import { AddressError } from '../../base/network.ts';
import { leaveParent } from '../../base/parent-port.ts';
import { everyAligned } from './aligned-timer.ts';
import { delayedDatagrams } from './delayed-datagrams.ts';
import { LivenessEngine } from './engine.ts';
import { LivenessMemory } from './memory.ts';
import type { FromLivenessWorker, LivenessWorkerData, ToLivenessWorker } from './messages.ts';
import { udpNetwork } from './udp-network.ts';

/** A multiple of the usual heartbeat interval, whose wake-up it shares. */
const STATS_INTERVAL_MS = 200;
const LOOKS_PER_REPORT = 5;

/** `process.hrtime`, as the main thread's `RealClock`: the same in all threads. */
const clock = {
  monotonic_ms: (): number => {
    const [seconds, nanoseconds] = process.hrtime();
    return seconds * 1000 + nanoseconds / 1e6;
  },
  after: (delay_ms: number, callback: () => void) => {
    const handle = setTimeout(callback, Math.ceil(delay_ms));
    return { cancel: () => clearTimeout(handle) };
  },
  every: everyAligned,
};

/** Each report wakes the main thread. Only new peers and lost datagrams are urgent there (health/link-monitor.ts). */
function reportStats(engine: LivenessEngine, post: (message: FromLivenessWorker) => void): Timer {
  let looks = 0;
  let reported = '';
  return clock.every(STATS_INTERVAL_MS, () => {
    const gaps = engine.sequenceGaps.join();
    if (looks++ % LOOKS_PER_REPORT !== 0 && gaps === reported) return;
    reported = gaps;
    post({ kind: 'stats', stats: engine.stats() });
  });
}

function run(): void {
  const port = parentPort;
  if (port === null) throw new Error('liveness-worker is started by WorkerLiveness');
  const post = (message: FromLivenessWorker): void => port.postMessage(message);
  const { memory, start, options, address, loss, delays } = workerData as LivenessWorkerData;
  const udp = udpNetwork({ address, loss, onSendError: (host, code) => post({ kind: 'unsent', host, code }) });
  const engine = new LivenessEngine({
    clock,
    datagrams: delays === undefined ? udp : delayedDatagrams(udp, new LinkDelays(delays)),
    memory: new LivenessMemory(memory),
    start,
    options,
    onChange: (node, change) => post({ kind: 'changed', node, change }),
  });
  const reporter = reportStats(engine, post);
  port.on('message', (message: ToLivenessWorker) => {
    if (message.kind === 'peers') engine.setPeers(message.peers, message.seal);
    else if (message.kind === 'block') engine.block(message.nodes, message.deafTo, message.unsupported);
    else {
      reporter.cancel();
      engine.stop();
      leaveParent();
    }
  });
  engine.start().then(
    (started) => post({ kind: 'started', port: started.port }),
    (error: unknown) => {
      reporter.cancel();
      const code = error instanceof AddressError ? error.code : '';
      post({ kind: 'refused', code, text: error instanceof Error ? error.message : String(error) });
      leaveParent();
    },
  );
}

run();
