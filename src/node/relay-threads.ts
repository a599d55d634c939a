/** The relay threads of a node (pg/relay/relay.ts). One starts with its first link and ends with its last. */
import { availableParallelism } from 'node:os';
import { extname } from 'node:path';
import { fileURLToPath } from 'node:url';
import { Worker } from 'node:worker_threads';
import type { LinkDelays } from '../base/link-delays.ts';
import type { Logger } from '../base/log.ts';
import type { Relay, RelayRequest } from '../pg/relay/relay.ts';
import type { FromRelayWorker, ToRelayWorker } from './relay-worker.ts';
import type { PeerCredentials } from './tls/transition.ts';

/** Even for the smallest query, PostgreSQL needs about three times the relay's CPU. */
const THREADS_MAX = Math.ceil(availableParallelism() / 4);

interface Thread {
  readonly worker: Worker;
  readonly links: Map<number, RelayRequest>;
}

export class RelayThreads implements Relay {
  readonly #credentials: () => PeerCredentials;
  readonly #log: Logger;
  /** Only with fault injection. */
  readonly #delays: LinkDelays | undefined;
  readonly #threads = new Set<Thread>();
  #lastLink = 0;

  constructor(credentials: () => PeerCredentials, logger: Logger, delays?: LinkDelays) {
    this.#delays = delays;
    this.#credentials = credentials;
    this.#log = logger;
  }

  link(request: RelayRequest): () => void {
    const { route, socketPath, deadline } = request;
    const [emptiest] = [...this.#threads].sort((a, b) => a.links.size - b.links.size);
    const thread = (this.#threads.size < THREADS_MAX ? this.#start() : undefined) ?? emptiest;
    if (thread === undefined) {
      request.onEnd();
      return () => undefined;
    }
    this.#lastLink += 1;
    const link = this.#lastLink;
    thread.links.set(link, request);
    const [credentials, delays] = [this.#credentials(), this.#delays?.memory];
    post(thread, { kind: 'link', link, route, socketPath, deadline, credentials, delays });
    return () => this.#end(thread, link);
  }

  /** Undefined when the system has no thread to give. */
  #start(): Thread | undefined {
    // As in worker-liveness.ts.
    const extension = extname(fileURLToPath(import.meta.url)) === '.ts' ? '.ts' : '.js';
    const failed = (error: unknown): void =>
      this.#log.error({ error }, 'a relay thread failed; the serving thread relays SQL until another one starts');
    try {
      const file = new URL(`../node/relay-worker${extension}`, import.meta.url);
      const worker = new Worker(file, { name: 'relay', execArgv: [], resourceLimits: { maxYoungGenerationSizeMb: 6 } });
      const thread: Thread = { worker, links: new Map() };
      worker.on('message', (message: FromRelayWorker) => this.#heard(thread, message));
      worker.on('error', failed);
      worker.on('exit', () => {
        for (const link of thread.links.keys()) this.#end(thread, link);
      });
      this.#threads.add(thread);
      return thread;
    } catch (error) {
      failed(error);
      return undefined;
    }
  }

  #heard(thread: Thread, message: FromRelayWorker): void {
    const request = thread.links.get(message.link);
    if (message.kind === 'connected') post(thread, { kind: 'verdict', isAdmitted: request?.takesClients() === true });
    else {
      this.#log.debug({ peer: request?.route.node, problem: message.problem }, 'a link for SQL has ended');
      this.#end(thread, message.link);
    }
  }

  #end(thread: Thread, link: number): void {
    const request = thread.links.get(link);
    if (request === undefined) return;
    thread.links.delete(link);
    post(thread, { kind: 'end', link });
    if (thread.links.size === 0) {
      this.#threads.delete(thread);
      post(thread, { kind: 'stop' });
    }
    request.onEnd();
  }
}

function post({ worker }: Thread, message: ToRelayWorker): void {
  worker.postMessage(message);
}
