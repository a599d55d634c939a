/** Liveness whose engine runs in a worker thread with a UDP socket of its own (src/cluster/liveness/worker.ts). */
import { extname } from 'node:path';
import { fileURLToPath } from 'node:url';
import { Worker } from 'node:worker_threads';
import type { Clock } from '../base/clock.ts';
import { LinkDelays } from '../base/link-delays.ts';
import { AddressError } from '../base/network.ts';
import {
  emptyLivenessStats,
  type LivenessChange,
  type LivenessOptions,
  type LivenessPeer,
  type LivenessStart,
  type LivenessStats,
  type Seal,
} from '../cluster/liveness/liveness.ts';
import { type EngineHandle, LivenessMain } from '../cluster/liveness/main.ts';
import type { LivenessMemory } from '../cluster/liveness/memory.ts';
import type { FromLivenessWorker, LivenessWorkerData, ToLivenessWorker } from '../cluster/liveness/messages.ts';

export class WorkerLiveness extends LivenessMain {
  /** What the host to listen on stands for, if it is a name; to be set before `start`. */
  address: string | undefined;
  /** The system refuses datagrams for that address with that code, or takes them again: then it is empty. */
  onSendError: (address: string, code: string) => void = () => undefined;
  readonly #loss: Float64Array;
  readonly #delays: LinkDelays | undefined;
  /** By node, since the address at which a peer is reached may change. */
  readonly #delays_ms = new Map<number, number>();

  /** `clock` is a `RealClock`: its monotonic time must be the worker's. */
  constructor(clock: Clock, options: Partial<LivenessOptions> = {}, delays?: LinkDelays) {
    const loss = new Float64Array(new SharedArrayBuffer(Float64Array.BYTES_PER_ELEMENT));
    super(clock, options, (...rest) => startWorker(this, { loss, delays: delays?.memory }, ...rest));
    this.#loss = loss;
    this.#delays = delays;
  }

  override setPeers(peers: readonly LivenessPeer[], seal?: Seal): void {
    this.#applyDelays(peers);
    super.setPeers(peers, seal);
  }

  /** Fault injection: datagrams to the node leave so much later. */
  delayDatagrams(node: number, delay_ms: number): void {
    this.#delays_ms.set(node, delay_ms);
    this.#applyDelays(this.peers);
  }

  #applyDelays(peers: readonly LivenessPeer[]): void {
    for (const { node, host, port } of peers) {
      const delay_ms = this.#delays_ms.get(node);
      if (delay_ms === undefined) continue;
      this.#delays?.set(LinkDelays.keyOf(host, port), delay_ms);
    }
  }

  /** Fault injection: this share of the datagrams that arrive is lost. */
  dropDatagrams(share: number): void {
    this.#loss[0] = share;
  }
}

function startWorker(
  owner: Pick<WorkerLiveness, 'address' | 'onSendError'>,
  faults: Pick<LivenessWorkerData, 'loss' | 'delays'>,
  memory: LivenessMemory,
  start: LivenessStart,
  options: LivenessOptions,
  onChange: (node: number, change: LivenessChange) => void,
  onFailed: (error: Error) => void,
): Promise<{ port: number; engine: EngineHandle }> {
  return new Promise((resolve, reject) => {
    // From src/ (with a Node that strips types) it is a .ts file; from dist/ a .js file, whatever this one has become part of.
    const extension = extname(fileURLToPath(import.meta.url)) === '.ts' ? '.ts' : '.js';
    const file = new URL(`../cluster/liveness/worker${extension}`, import.meta.url);
    const data: LivenessWorkerData = { memory: memory.shared, address: owner.address, start, options, ...faults };
    const worker = new Worker(file, { workerData: data, name: 'liveness', execArgv: [] });
    const post = (message: ToLivenessWorker): void => worker.postMessage(message);
    let stats: LivenessStats = emptyLivenessStats;
    let started = false;
    let stopping = false;
    let exited = false;
    let onExit: () => void = () => undefined;
    const engine: EngineHandle = {
      setPeers: (peers, seal) => post({ kind: 'peers', peers, seal }),
      block: (nodes, deafTo, unsupported) => post({ kind: 'block', nodes, deafTo, unsupported }),
      stats: () => stats,
      stop: () =>
        new Promise((stopped) => {
          stopping = true;
          onExit = stopped;
          if (exited) stopped();
          else post({ kind: 'stop' });
        }),
    };
    const fail = (error: Error): void => {
      if (stopping) return;
      stopping = true;
      if (started) onFailed(error);
      else reject(error);
    };
    worker.on('message', (message: FromLivenessWorker) => {
      if (message.kind === 'changed') {
        if (!stopping) onChange(message.node, message.change);
      } else if (message.kind === 'stats') stats = message.stats;
      else if (message.kind === 'unsent') owner.onSendError(message.host, message.code);
      else if (message.kind === 'started') {
        started = true;
        resolve({ port: message.port, engine });
      } else {
        const { code, text } = message;
        fail(code === '' ? new Error(text) : new AddressError(code, start.host, start.port, 'UDP'));
      }
    });
    worker.on('error', (error) => fail(new Error('the liveness worker failed', { cause: error })));
    worker.on('exit', (code) => {
      exited = true;
      fail(new Error(`the liveness worker ended with code ${code}`));
      onExit();
    });
  });
}
