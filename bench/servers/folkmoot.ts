/** Folkmoot nodes, started by the command that users start them with, one process each and children of this one. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync } from 'node:fs';
import http from 'node:http';
import https from 'node:https';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import type { Endpoint } from '../load/client.ts';
import { pause } from '../load/run.ts';
import type { SlotRange } from '../load/slots.ts';
import { freePorts, loopbackHosts } from './addresses.ts';
import { Certificates } from './certificates.ts';
import { ServerProcess } from './child.ts';
import { type Deployment, slotsOf, waitUntil } from './deployment.ts';

const READY_TIMEOUT_MS = 60_000;
const AGREE_TIMEOUT_MS = 20_000;
/** Longer than a node must be alive before it is given its tablets back. */
const BALANCED_FOR_MS = 3_000;
const FLUSH_TIMEOUT_MS = 120_000;
/** An idle node has a few records of its own. */
const FLUSHED_CELLS_MAX = 1_000;
const REDIS_PORTS_AFTER_PEER = 32;
/** As `folkmoot up` chooses for a cluster on one machine. */
const TABLETS = 12;

export interface FolkmootSetup {
  /** The folder of the package: `bin/folkmoot.js` and `dist/` are in it. */
  readonly root: string;
  readonly folder: string;
  readonly nodeCount: number;
  /** So many may be added. */
  readonly spareCount?: number;
  /** Of each node. More than one needs an address for each node. */
  readonly processes?: number;
  /** At all ports and between the nodes. */
  readonly hasTls?: boolean;
  /** Instead of twelve. 0 leaves it to the nodes. */
  readonly tablets?: number;
  /** Further flags of `folkmoot start`. */
  readonly flags?: readonly string[];
  /** Flags of the Node.js that runs node number `index`. */
  readonly runtimeFlags?: (index: number) => readonly string[];
  /** The command that goes before that Node.js. */
  readonly launcher?: (index: number) => readonly string[];
}

/** What it takes to start the nodes of a folder again in another process. */
export interface Addresses {
  /** With the spare ones. */
  readonly hosts: readonly string[];
  readonly port: number;
  readonly nodeCount: number;
}

export class FolkmootCluster implements Deployment {
  readonly side = 'folkmoot';
  readonly waitReplicas = 0;
  readonly #setup: FolkmootSetup;
  readonly #hosts: string[];
  readonly #spareHosts: string[];
  readonly #port: number;
  readonly #certificates: Certificates | undefined;
  readonly #processes: (ServerProcess | undefined)[] = [];
  #formed = false;

  private constructor(setup: FolkmootSetup, hosts: readonly string[], port: number) {
    this.#setup = setup;
    this.#hosts = hosts.slice(0, setup.nodeCount);
    this.#spareHosts = hosts.slice(setup.nodeCount);
    this.#port = port;
    this.#certificates = setup.hasTls ? new Certificates(setup.folder, hosts) : undefined;
  }

  /** The first processes of all nodes, then their second ones, and so on. */
  get nodes(): readonly Endpoint[] {
    return Array.from({ length: this.#setup.processes ?? 1 }).flatMap((_, at) =>
      this.#hosts.map((host, index) => ({
        host,
        port: at === 0 ? this.#portOf(index) : this.#peerPortOf(index) + REDIS_PORTS_AFTER_PEER + at,
        certificates: this.#certificates?.client,
      })),
    );
  }

  get folders(): readonly string[] {
    return this.#hosts.map((_, index) => join(this.#setup.folder, `node-${index + 1}`));
  }

  static async create(setup: FolkmootSetup): Promise<FolkmootCluster> {
    const hosts = loopbackHosts(setup.nodeCount + (setup.spareCount ?? 0));
    const port = await freePorts(hosts, 4 * hosts.length);
    mkdirSync(setup.folder, { recursive: true });
    const cluster = new FolkmootCluster(setup, hosts, port);
    await cluster.start();
    return cluster;
  }

  static async reopen(setup: FolkmootSetup, { hosts, port, nodeCount }: Addresses): Promise<FolkmootCluster> {
    const cluster = new FolkmootCluster({ ...setup, nodeCount }, hosts, port);
    cluster.#formed = true;
    await Promise.all(cluster.#hosts.map((_, index) => cluster.startNode(index)));
    await cluster.slots();
    return cluster;
  }

  get addresses(): Addresses {
    return { hosts: [...this.#hosts, ...this.#spareHosts], port: this.#port, nodeCount: this.#hosts.length };
  }

  /** Where Cassandra's clients connect. */
  get cqlNodes(): readonly Endpoint[] {
    const certificates = this.#certificates?.client;
    return this.#hosts.map((host, index) => ({ host, port: this.#portOf(index) + 4, certificates }));
  }

  get pids(): readonly number[] {
    const pids = this.#processes.filter((process) => process?.running === true).map((process) => process?.pid ?? 0);
    if ((this.#setup.processes ?? 1) === 1) return pids;
    // Of those that serve, without their supervisors.
    return pids.flatMap((pid) =>
      readFileSync(`/proc/${pid}/task/${pid}/children`, 'latin1').trim().split(' ').map(Number),
    );
  }

  async start(): Promise<void> {
    await Promise.all(this.#hosts.map((_, index) => this.startNode(index, this.#formed)));
    if (!this.#formed) {
      // A node may be ready before `init` has ended.
      const ready = this.#processes.map((process) => process?.line('ready', READY_TIMEOUT_MS));
      await Promise.all([waitUntil('folkmoot init', READY_TIMEOUT_MS, () => this.#init()), ...ready]);
      this.#formed = true;
    }
    await this.untilBalanced();
  }

  /** Resolves when the node serves; when `ready` is false, once its process runs. */
  async startNode(index: number, ready = true): Promise<void> {
    const { root, flags = [], processes = 1, tablets = TABLETS, runtimeFlags, launcher } = this.#setup;
    const certificates = this.#certificates?.of(this.#hosts[index] as string);
    const port = this.#port + 4 * this.#step(index);
    const members = this.#hosts.map((host, other) => `${host}:${this.#peerPortOf(other)}`);
    const [command = process.execPath, ...before] = [...(launcher?.(index) ?? []), process.execPath];
    const process_ = new ServerProcess(command, [
      ...before,
      ...(runtimeFlags?.(index) ?? []),
      join(root, 'bin', 'folkmoot.js'),
      'start',
      `--name=node-${index + 1}`,
      `--data=${this.folders[index]}`,
      `--listen=${this.#hosts[index]}`,
      `--redis-port=${port}`,
      `--redis-single-port=${port + 1}`,
      `--cql-port=${port + 4}`,
      `--admin-port=${port + 2}`,
      `--peer-port=${this.#peerPortOf(index)}`,
      ...(processes > 1 ? [`--processes=${processes}`] : []),
      `--join=${members.join(',')}`,
      '--log-level=warn',
      `--tablets=${tablets}`,
      ...(certificates === undefined ? [] : [`--tls-dir=${certificates.folder}`]),
      ...flags,
    ]);
    this.#processes[index] = process_;
    if (ready) await process_.line('ready', READY_TIMEOUT_MS);
  }

  addNode(): Promise<void> {
    const host = this.#spareHosts.shift();
    if (host === undefined) throw new Error('the cluster has no spare address');
    return this.startNode(this.#hosts.push(host) - 1);
  }

  processOf(index: number): ServerProcess {
    const process_ = this.#processes[index];
    if (process_ === undefined) throw new Error(`node ${index + 1} was never started`);
    return process_;
  }

  async stop(): Promise<void> {
    await Promise.all(this.#processes.map((process) => process?.stop()));
  }

  async kill(): Promise<void> {
    await Promise.all(this.#processes.map((process) => process?.kill()));
  }

  async slots(): Promise<readonly SlotRange[]> {
    let ranges: SlotRange[] | undefined;
    await waitUntil('one view of who leads what', AGREE_TIMEOUT_MS, async () => {
      ranges = await this.#agreed();
      return ranges !== undefined;
    });
    return ranges ?? [];
  }

  untilStored(): Promise<void> {
    return waitUntil('a flush of all nodes', FLUSH_TIMEOUT_MS, async () => {
      await pause(250);
      return (await this.#gauges('folkmoot_overlay_cells')).every((cells) => cells < FLUSHED_CELLS_MAX);
    });
  }

  /** The longest of any node and kind of background work. */
  async backlog_s(): Promise<number> {
    return Math.max(0, ...(await this.#gauges('folkmoot_background_backlog_seconds')));
  }

  /** One value a node: the greatest, where there are labels. */
  #gauges(name: string): Promise<number[]> {
    return Promise.all(
      this.#hosts.map(async (host, index) => {
        const samples = (await this.#metricsAt(host, this.#portOf(index) + 2)).matchAll(
          new RegExp(`^${name}\\S* (\\S+)$`, 'gm'),
        );
        return Math.max(...Array.from(samples, ([, value]) => Number(value)));
      }),
    );
  }

  async #metricsAt(host: string, port: number): Promise<string> {
    const [to, ca] = [{ host, port, path: '/metrics' }, this.#certificates?.ca];
    const request = ca === undefined ? http.get(to) : https.get({ ...to, ca: readFileSync(ca) });
    const [response] = (await once(request, 'response')) as [http.IncomingMessage];
    if (response.statusCode !== 200) throw new Error(`/metrics is answered with ${response.statusCode}`);
    return text(response);
  }

  /** Leadership goes back to the preferred nodes some time after a start; load before that would measure the way there. */
  async untilBalanced(timeout_ms = READY_TIMEOUT_MS): Promise<void> {
    let last = '';
    let since_ms = performance.now();
    await waitUntil('leaders on every node', timeout_ms, async () => {
      const ranges = await this.#agreed();
      const text = JSON.stringify(ranges);
      if (text !== last) since_ms = performance.now();
      last = text;
      const leading = new Set(ranges?.map(({ node }) => node)).size;
      return leading === this.nodes.length && performance.now() - since_ms > BALANCED_FOR_MS;
    });
  }

  /** Where all nodes agree; at first one may not know yet what the others elected. */
  async #agreed(): Promise<SlotRange[] | undefined> {
    const alive = this.nodes.filter((_, index) => this.#processes[index % this.#hosts.length]?.running);
    const views = await Promise.all(alive.map((node) => slotsOf(node, this.nodes)));
    const texts = new Set(views.map((view) => JSON.stringify(view)));
    return texts.size === 1 ? views[0] : undefined;
  }

  #init(): Promise<boolean> {
    const bin = join(this.#setup.root, 'bin', 'folkmoot.js');
    const host = `--host=${this.#hosts[0]}:${this.#port + 2}`;
    const trust = this.#certificates === undefined ? [] : [`--ca=${this.#certificates.ca}`];
    const child = spawn(process.execPath, [bin, 'init', host, ...trust], { stdio: 'ignore' });
    return new Promise((resolve) => {
      child.once('exit', (code) => resolve(code === 0));
      child.once('error', () => resolve(false));
    });
  }

  #portOf(index: number): number {
    return this.#port + 4 * this.#step(index);
  }

  /** The ports of further processes follow it, so with those it comes last. */
  #peerPortOf(index: number): number {
    return this.#portOf(index) + ((this.#setup.processes ?? 1) > 1 ? 5 : 3);
  }

  /** Nodes with addresses of their own have equal ports, as on real machines; on one address they follow each other. */
  #step(index: number): number {
    return this.#hosts[0] === this.#hosts[1] ? index : 0;
  }
}
