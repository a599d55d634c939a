/** "Try a failure" of the console, in the process of `folkmoot up`: it kills, pauses, cuts off, heals and adds nodes. */

import { connect } from 'node:tls';
import type { Lab, LabLoad, LabNodeState, LabRequest } from '../../admin/console-api.ts';
import { describeError, FolkmootError } from '../../base/errors.ts';
import type { Logger } from '../../base/log.ts';
import type { Connect } from '../../clients/redis/cluster-client.ts';
import { RespConnection } from '../../clients/redis/resp-connection.ts';
import type { ChildNode } from '../../node/launch/child-node.ts';
import type { ChildReport } from '../../node/launch/supervision.ts';
import { TrialLoad } from './trial-load.ts';

const NODES_MAX = 9;
/** A paused node closes no connection, so a client has to give up on it. */
const CLIENT_TIMEOUT_MS = 2_000;
const NO_LOAD: LabLoad = {
  isRunning: false,
  acknowledged: 0,
  verified: 0,
  lost: 0,
  unknown: 0,
  longestGap_ms: 0,
  refusal: '',
};

export interface FailureLabOptions {
  /** Nodes that are added are appended; those that are removed disappear. */
  readonly nodes: ChildNode[];
  readonly logger: Logger;
  /** The certificate that clients trust; null without TLS. */
  readonly authority: Buffer | null;
  /** The next one, not started yet. */
  makeNode(): Promise<ChildNode>;
  /** A node was started, again or for the first time. */
  started(node: ChildNode): void;
}

export class FailureLab {
  readonly #options: FailureLabOptions;
  readonly #cutOff = new Set<ChildNode>();
  readonly #starting = new Set<ChildNode>();
  #load: TrialLoad | undefined;
  /** Changes are made one after the other. */
  #lastChange: Promise<unknown> = Promise.resolve();
  #isClosed = false;

  /** The nodes are running. */
  constructor(options: FailureLabOptions) {
    this.#options = options;
    for (const node of options.nodes) this.#offerTo(node);
  }

  /** From then on no process is started. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#lastChange;
    this.#load?.close();
    this.#cutOff.clear();
    this.#tellBlocks();
    for (const node of this.#options.nodes) node.resume();
  }

  #offerTo(node: ChildNode): void {
    node.onReport = (message) => void this.#answer(node, message);
    node.tell({ type: 'offer-lab' });
  }

  async #answer(asker: ChildNode, message: ChildReport): Promise<void> {
    if (message.type !== 'lab-request') return;
    const { id, request } = message;
    let change: Promise<void> = Promise.resolve();
    if (request.do !== undefined) {
      change = this.#lastChange.then(() => this.#change(request, asker));
      this.#lastChange = change.catch(() => undefined);
    }
    asker.tell({ type: 'lab-reply', id, reply: await change.then(() => this.#state(), describeError) });
  }

  #state(): Lab {
    const nodes = this.#options.nodes.map((node) => ({ name: node.name, state: this.#stateOf(node) }));
    return { nodes, load: this.#load?.state ?? NO_LOAD };
  }

  #stateOf(node: ChildNode): LabNodeState {
    if (!node.running) return 'ended';
    if (node.paused) return 'paused';
    if (this.#cutOff.has(node)) return 'cut-off';
    return this.#starting.has(node) ? 'starting' : 'running';
  }

  async #change(request: LabRequest, asker: ChildNode): Promise<void> {
    const action = request.do;
    const { nodes, authority } = this.#options;
    if (this.#isClosed) throw new FolkmootError('DRAINING', 'the cluster is being stopped', 'Start it again.');
    if (action === 'add') return await this.#add();
    if (action === 'stop-load') return this.#load?.stop();
    if (action === 'start-load') {
      this.#load?.close();
      this.#load = new TrialLoad(
        nodes.map(({ options }) => ({ host: options.host, port: options.ports.redis })),
        connector(authority),
      );
      return;
    }
    await this.#failOrHeal(request, asker);
    this.#load?.readAllAgain();
  }

  async #failOrHeal({ do: action, node: name }: LabRequest, asker: ChildNode): Promise<void> {
    const node = this.#options.nodes.find((candidate) => candidate.name === name);
    if (node === undefined)
      throw new FolkmootError('NOT_FOUND', `there is no node "${name}"`, 'Name one, such as node-2.');
    if (action === 'heal') return this.#heal(node);
    if (!node.running) throw new FolkmootError('CONFLICT', `${node.name} does not run`, 'Start it first.');
    if (action === 'cut-off') {
      this.#cutOff.add(node);
      return this.#tellBlocks();
    }
    if (node === asker) {
      throw new FolkmootError('CONFLICT', `${node.name} serves this console`, 'Do it in the console of another node.');
    }
    if (action === 'kill') await node.kill();
    else node.pause();
  }

  #heal(node: ChildNode): void {
    this.#cutOff.delete(node);
    this.#tellBlocks();
    if (node.running) node.resume();
    else this.#start(node);
  }

  async #add(): Promise<void> {
    const { nodes, makeNode } = this.#options;
    if (nodes.length >= NODES_MAX) {
      throw new FolkmootError(
        'CONFLICT',
        `the console adds nodes up to ${NODES_MAX}`,
        'For more, use folkmoot up --nodes.',
      );
    }
    const node = await makeNode();
    nodes.push(node);
    this.#start(node);
  }

  #start(node: ChildNode): void {
    const { started, logger } = this.#options;
    node.spawn();
    started(node);
    this.#starting.add(node);
    // Without a quorum it never gets ready, and its console is needed all the same.
    node.listening().then(
      () => this.#offerTo(node),
      () => undefined,
    );
    node
      .ready()
      .then(
        () => this.#tellBlocks(),
        (error: unknown) => logger.warn({}, describeError(error).text),
      )
      .finally(() => this.#starting.delete(node))
      .catch(() => undefined);
  }

  #tellBlocks(): void {
    const { nodes } = this.#options;
    for (const node of nodes) {
      const blocked = this.#cutOff.has(node) ? nodes.filter((other) => other !== node) : [...this.#cutOff];
      node.tell({ type: 'block', nodes: blocked.map(({ name }) => name) });
    }
  }
}

function connector(ca: Buffer | null): Connect {
  return ({ host, port }) =>
    new RespConnection(host, port, {
      timeout_ms: CLIENT_TIMEOUT_MS,
      ...(ca && { socket: connect({ host, port, ca }) }),
    });
}
