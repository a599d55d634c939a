/**
 * A cluster of node processes for tests. Nothing in here knows the inside of a node: it starts, signals and asks processes
 * as an operator would, and cuts the network by asking the nodes themselves to refuse each other.
 */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type ClusterStatus, postgresGroupsOf, type TabletStatus } from '../admin/cluster-status.ts';
import { FolkmootError } from '../base/errors.ts';
import { clearRealTimeout, setRealTimeout } from '../base/real-timers.ts';
import { processesOf } from '../cluster/machines.ts';
import { slotOfString } from '../doors/redis/protocol/slot.ts';
import { freeAddresses, type NodeAddress } from '../node/launch/addresses.ts';
import { ChildNode } from '../node/launch/child-node.ts';
import { killAll, localNodes } from '../node/launch/local-nodes.ts';
import { defaultAccount } from '../pg/server/system-user.ts';
import type { Cluster, ClusterOptions, Snapshot, StartOptions } from './cluster-api.ts';
import { type ClusterNode, TestNode } from './cluster-node.ts';
import { poll, type WaitOptions } from './poll.ts';
import { Snapshots } from './snapshot/snapshots.ts';
import { hasAllSqlServers } from './sql-servers.ts';
import { unknownOptionWarnings } from './unknown-options.ts';
import type { ClusterUrls } from './urls.ts';

export type { Cluster, ClusterOptions };

const OPTION_NAMES = Object.keys({
  nodes: true,
  tablets: true,
  dataFolder: true,
  logLevel: true,
  logFolder: true,
  tls: true,
  options: true,
  sentinel: true,
  zones: true,
  addresses: true,
  startTimeout_ms: true,
} satisfies Record<keyof ClusterOptions, true>);

/** Addresses that are kept for `addNode`. */
const SPARE_NODES = 8;
const START_TIMEOUT_MS = 30_000;
const ROUND_TRIP_MS_MAX = 60_000;

/** Starts a cluster; resolves when every node serves every door, and each SQL standby could take over. */
export async function createCluster(options: ClusterOptions = {}): Promise<Cluster> {
  for (const warning of unknownOptionWarnings(options, OPTION_NAMES)) process.emitWarning(warning);
  const folder = options.dataFolder ?? (await mkdtemp(join(tmpdir(), 'folkmoot-test-')));
  const own = options.addresses === undefined ? options : await withPostgresAccount(options, folder);
  for (let attempt = 1; ; attempt++) {
    const addresses = options.addresses ?? (await freeAddresses(options.nodes ?? 3, SPARE_NODES, options.sentinel));
    const certificates = options.tls === true ? await certificatesFor(folder, addresses) : null;
    const cluster = new TestCluster(own, folder, addresses, certificates);
    try {
      await cluster.startAll();
      return cluster;
    } catch (error) {
      await cluster.close();
      // Somebody else took an address between the check and the start.
      if (!(error instanceof FolkmootError) || error.code !== 'PORT_TAKEN' || attempt === 5) throw error;
    }
  }
}

/** Beyond loopback, a node that runs as root takes the shared account only if it is told to. A test's data may have it. */
async function withPostgresAccount(options: ClusterOptions, folder: string): Promise<ClusterOptions> {
  const account = await defaultAccount(join(folder, 'node-1', 'postgres', 'data'));
  return { ...options, options: { 'postgres-user': account, ...options.options } };
}

async function certificatesFor(folder: string, addresses: readonly NodeAddress[]): Promise<string> {
  const { makeCertificates } = await import('../node/tls/make-certificates.ts');
  const certificates = join(folder, 'certs');
  await makeCertificates({ folder: certificates, hosts: addresses.map(({ host }) => host), days: 30 });
  return certificates;
}

class TestCluster implements Cluster {
  readonly #options: ClusterOptions;
  readonly #folder: string;
  readonly #spare: NodeAddress[];
  readonly #nodes: TestNode[];
  readonly #removed: TestNode[] = [];
  /** Names are given out once. */
  #named = 0;
  #isClosed = false;
  readonly #snapshots = new Snapshots(async () => ({
    address: this.#firstReachable().address,
    ca: this.ca,
    status: await this.status(),
  }));

  readonly #certificates: string | null;

  constructor(options: ClusterOptions, folder: string, addresses: readonly NodeAddress[], certificates: string | null) {
    this.#certificates = certificates;
    this.#options = options;
    this.#folder = folder;
    const count = options.nodes ?? 3;
    this.#spare = addresses.slice(count);
    const children = localNodes({
      addresses: addresses.slice(0, count),
      folder,
      flags: this.#flags(),
      log: 'keep',
      logFolder: options.logFolder,
      certificates,
    });
    this.#nodes = children.map((child) => this.#testNode(child));
  }

  get ca(): string | undefined {
    return this.#certificates === null ? undefined : join(this.#certificates, 'ca.crt');
  }

  #testNode(child: ChildNode): TestNode {
    const zone = this.#options.zones?.[this.#named];
    this.#named += 1;
    if (zone !== undefined) child.options = { ...child.options, flags: [...child.options.flags, `--zone=${zone}`] };
    return new TestNode(child, this.ca);
  }

  get nodes(): readonly ClusterNode[] {
    return this.#nodes;
  }

  async startAll(): Promise<void> {
    await Promise.all(this.#nodes.map((node) => this.start(node)));
    await this.#learnIds();
    const timeout_ms = this.#options.startTimeout_ms ?? START_TIMEOUT_MS;
    await this.waitFor(hasAllSqlServers, { timeout_ms, what: 'a copy on each SQL standby' });
  }

  get urls(): ClusterUrls {
    return this.#firstReachable().urls;
  }

  snapshot(): Promise<Snapshot> {
    return this.#snapshots.take();
  }

  restore(snapshot?: Snapshot): Promise<void> {
    return this.#snapshots.restore(snapshot);
  }

  async kill(node: ClusterNode, { only }: { readonly only?: 'supervisor' } = {}): Promise<void> {
    const { child } = this.#own(node);
    await (only === 'supervisor' ? child.killSupervisor() : child.kill());
  }

  async stop(node: ClusterNode): Promise<void> {
    const { code, signal } = await this.#own(node).child.stop();
    if (code === 0) return;
    const how = signal === null ? `with exit code ${code}` : `by ${signal}`;
    throw new FolkmootError('NODE_ENDED', `${node.name} ended ${how}:\n${node.logTail()}`, 'Its log says why.');
  }

  async start(node: ClusterNode, options: StartOptions = {}): Promise<void> {
    const own = this.#own(node);
    // It would write into a folder that is being removed.
    if (this.#isClosed) throw new FolkmootError('CONFLICT', 'the cluster has been closed', 'Create another one.');
    own.listening = false;
    own.child.spawn(options.launcher);
    await this.#inTime(own, own.child.listening());
    own.listening = true;
    // Whatever was cut while it started.
    if (own.blocked.length + own.deafTo.length + own.delays.size > 0) await this.#tellLinks(own);
    if (options.ready !== false) await this.#untilReady(own);
  }

  async restart(node: ClusterNode): Promise<void> {
    if (node.running) await this.stop(node);
    await this.start(node);
  }

  changeAddresses(...nodes: readonly ClusterNode[]): void {
    const running = nodes.find((node) => this.#own(node).running);
    if (running !== undefined) throw new FolkmootError('CONFLICT', `${running.name} runs`, 'Stop or kill it first.');
    for (const node of nodes) {
      const { address } = this.#own(node);
      this.#own(node).moveTo(this.#takeAddress());
      this.#spare.unshift(address);
    }
    for (const { child, host } of this.#nodes) {
      const kept = child.options.flags.filter((flag) => !/^--(join|tls-dir)=/.test(flag));
      child.options = { ...child.options, flags: [...this.#flagsAt(host), ...kept] };
    }
  }

  pause(node: ClusterNode): void {
    this.#own(node).child.pause();
  }

  async resume(node: ClusterNode): Promise<void> {
    const own = this.#own(node);
    own.child.resume();
    await this.#tellLinks(own);
  }

  async partition(...groups: readonly (readonly ClusterNode[])[]): Promise<void> {
    const sides = groups.map((group) => group.map((node) => this.#own(node)));
    for (const node of this.#nodes) {
      const side = sides.find((group) => group.includes(node));
      node.blocked = side === undefined ? [] : sides.filter((group) => group !== side).flat();
    }
    await Promise.all(this.#nodes.map((node) => this.#tellLinks(node)));
  }

  async disconnect(...pairs: readonly (readonly [ClusterNode, ClusterNode])[]): Promise<void> {
    for (const node of this.#nodes) {
      const others = pairs.flatMap(([a, b]) => (a === node ? [b] : b === node ? [a] : []));
      node.blocked = others.map((other) => this.#own(other));
    }
    await Promise.all(this.#nodes.map((node) => this.#tellLinks(node)));
  }

  async lose(...pairs: readonly (readonly [from: ClusterNode, to: ClusterNode])[]): Promise<void> {
    for (const node of this.#nodes) {
      node.deafTo = pairs.filter(([, to]) => to === node).map(([from]) => this.#own(from));
    }
    await Promise.all(this.#nodes.map((node) => this.#tellLinks(node)));
  }

  async heal(): Promise<void> {
    for (const node of this.#nodes) node.deafTo = [];
    await this.partition();
  }

  async shiftClock(node: ClusterNode, by_ms: number): Promise<void> {
    await Promise.all(this.#own(node).admins.map((admin) => admin.shiftClock(by_ms)));
  }

  async setDiskFull(node: ClusterNode, isFull: boolean): Promise<void> {
    await Promise.all(this.#own(node).admins.map((admin) => admin.setDiskFull(isFull)));
  }

  async slowDisk(node: ClusterNode, delay_ms: number): Promise<void> {
    await Promise.all(this.#own(node).admins.map((admin) => admin.slowDisk(delay_ms)));
  }

  async dropPackets(node: ClusterNode, share: number): Promise<void> {
    await Promise.all(this.#own(node).admins.map((admin) => admin.dropPackets(share)));
  }

  async delayLink(a: ClusterNode, b: ClusterNode, roundTrip_ms: number): Promise<void> {
    const [first, second] = [this.#own(a), this.#own(b)];
    if (!(roundTrip_ms >= 0 && roundTrip_ms <= ROUND_TRIP_MS_MAX))
      throw new RangeError(`a round trip takes from 0 to ${ROUND_TRIP_MS_MAX} ms, not ${roundTrip_ms}`);
    first.delays.set(second, roundTrip_ms);
    second.delays.set(first, roundTrip_ms);
    await Promise.all([this.#tellLinks(first), this.#tellLinks(second)]);
  }

  async leaderOf(key: string, options: WaitOptions = {}): Promise<ClusterNode> {
    const slot = slotOfString(key);
    let leader: TestNode | undefined;
    const find = async (): Promise<boolean> => {
      leader = await this.#leaderOfSlot(slot);
      return leader !== undefined;
    };
    await poll(find, { what: `a leader for slot ${slot}`, ...options });
    return leader as TestNode;
  }

  async sqlPrimary({ database, ...options }: WaitOptions & { readonly database?: string } = {}): Promise<ClusterNode> {
    if (this.#nodes.every(({ child }) => !child.options.flags.some((flag) => /^--postgres=(on|auto)$/.test(flag))))
      throw new FolkmootError(
        'NOT_FOUND',
        'the cluster has no SQL door',
        "Create it with options: { postgres: 'on' }.",
      );
    let primary: TestNode | undefined;
    // Only a node that says so itself is the primary, since the others name a dead one for a while.
    const find = async (): Promise<boolean> => {
      let newest = 0;
      for (const { node, status } of await this.#views()) {
        const groups = postgresGroupsOf(status);
        const group = groups.find(({ databases }) => databases.some((name) => name === database)) ?? groups[0];
        if (group === undefined || group.epoch < newest) continue;
        if (group.epoch > newest) primary = undefined;
        newest = group.epoch;
        if (group.availability === 'serving' && node.ids.includes(group.primary)) primary = node;
      }
      return primary !== undefined;
    };
    await poll(find, { what: 'a SQL primary', ...options });
    return primary as TestNode;
  }

  async transfer(key: string, node: ClusterNode): Promise<void> {
    const slot = slotOfString(key);
    const status = await this.status();
    const tablet = status.tablets.find(({ slots }) => slots[0] <= slot && slot <= slots[1]);
    if (tablet === undefined) throw new FolkmootError('NOT_FOUND', `slot ${slot} is in no tablet`, 'Try again.');
    const leader = this.#nodes.find(({ ids }) => ids.includes(tablet.leader)) ?? this.#own(node);
    await leader.admin.transfer(tablet.id, replicaOn(status, tablet, node) ?? node.id);
  }

  split(tablet: number, slot?: number, options?: WaitOptions): Promise<readonly number[]> {
    return this.#reshape(tablet, 'split', slot, options);
  }

  async merge(tablet: number, options?: WaitOptions): Promise<number> {
    return (await this.#reshape(tablet, 'merge', undefined, options))[0] as number;
  }

  async #reshape(tablet: number, change: 'split' | 'merge', slot?: number, options: WaitOptions = {}) {
    let tablets: readonly number[] = [];
    const done = async (): Promise<boolean> => {
      tablets = (await this.#reachable()[0]?.admin.reshape(tablet, change, slot))?.tablets ?? [];
      return tablets.length > 0;
    };
    await poll(done, { timeout_ms: 60_000, what: `the ${change} of tablet ${tablet}`, ...options });
    return tablets;
  }

  async changeReplicas(
    tablet: number,
    change: { readonly add: ClusterNode } | { readonly remove: ClusterNode },
    options: WaitOptions = {},
  ): Promise<void> {
    const adds = 'add' in change;
    const node = this.#own(adds ? change.add : change.remove);
    const done = async (): Promise<boolean> => {
      const status = await this.status();
      const found = status.tablets.find(({ id }) => id === tablet);
      if (found === undefined) throw new FolkmootError('NOT_FOUND', `there is no tablet ${tablet}`, 'See status().');
      const replica = replicaOn(status, found, node);
      if ((replica !== undefined) === adds) return true;
      const order = replica === undefined ? { add: node.id } : { remove: replica };
      // It may be refused while another change is under way; the same order again changes nothing.
      await this.#reachable()[0]?.admin.changeReplicas(tablet, order);
      return false;
    };
    await poll(done, {
      timeout_ms: 30_000,
      what: `${adds ? 'a' : 'no'} replica of tablet ${tablet} on ${node.name}`,
      ...options,
    });
  }

  async status(node?: ClusterNode): Promise<ClusterStatus> {
    return (node === undefined ? this.#firstReachable() : this.#own(node)).admin.status();
  }

  async waitFor(
    predicate: (status: ClusterStatus) => boolean | Promise<boolean>,
    options: WaitOptions = {},
  ): Promise<ClusterStatus> {
    let status: ClusterStatus | undefined;
    const holds = async (): Promise<boolean> => {
      status = await this.status();
      return predicate(status);
    };
    await poll(holds, options);
    return status as ClusterStatus;
  }

  async addNode(): Promise<ClusterNode> {
    const address = this.#takeAddress();
    const name = `node-${this.#named + 1}`;
    const flags = [...this.#flagsAt(address.host), ...this.#flags()];
    const { logFolder } = this.#options;
    const child = new ChildNode({
      ...address,
      name,
      dataFolder: join(this.#folder, name),
      flags,
      log: 'keep',
      ...(logFolder === undefined ? {} : { logFile: join(logFolder, `${name}.log`) }),
    });
    const node = this.#testNode(child);
    this.#nodes.push(node);
    await this.start(node);
    await this.#learnIds();
    return node;
  }

  async removeNode(node: ClusterNode, options: WaitOptions = {}): Promise<void> {
    const own = this.#own(node);
    const asked = this.#reachable().find((other) => other !== own);
    if (asked === undefined)
      throw new FolkmootError('NODE_UNREACHABLE', 'no other node of the cluster runs', 'Start one.');
    await asked.admin.removeNode(own.id);
    const isGone = async (): Promise<boolean> => {
      const { nodes } = await asked.admin.status();
      return nodes.every(({ id }) => id !== own.id) && !(own.running && !own.paused);
    };
    await poll(isGone, { what: `the removal of ${own.name}`, ...options });
    await own.child.kill();
    this.#nodes.splice(this.#nodes.indexOf(own), 1);
    this.#removed.push(own);
    this.#spare.unshift(own.address);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await killAll([...this.#nodes, ...this.#removed].map((node) => node.child));
    if (this.#options.dataFolder !== undefined) return;
    // The PostgreSQL of a node that was killed is ended by its guardian, which takes a moment on a busy machine.
    await rm(this.#folder, { recursive: true, force: true, maxRetries: 15, retryDelay: 50 });
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #takeAddress(): NodeAddress {
    const address = this.#spare.shift();
    if (address !== undefined) return address;
    throw new RangeError(`no address is left: a test cluster takes ${SPARE_NODES} further nodes at most`);
  }

  /** The flags that depend on where a node and the others are. */
  #flagsAt(host: string): string[] {
    const members = this.#nodes.map((node) => `${node.host}:${node.ports.peer}`).join(',');
    const certificates = this.#certificates === null ? [] : [`--tls-dir=${join(this.#certificates, host)}`];
    return [`--join=${members}`, ...certificates];
  }

  #flags(): string[] {
    const { tablets = 12, logLevel = 'info', options = {} } = this.#options;
    const further = Object.entries(options).map(([name, value]) => `--${name}=${value}`);
    return ['--faults', `--tablets=${tablets}`, `--log-level=${logLevel}`, ...further];
  }

  #own(node: ClusterNode): TestNode {
    const own = this.#nodes.find((candidate) => candidate === node);
    if (own === undefined) throw new TypeError(`${node.name} is a node of another cluster`);
    return own;
  }

  #reachable(): TestNode[] {
    return this.#nodes.filter((node) => node.running && !node.paused);
  }

  #firstReachable(): TestNode {
    const [node] = this.#reachable();
    if (node === undefined) throw new FolkmootError('NODE_UNREACHABLE', 'no node of the cluster runs', 'Start one.');
    return node;
  }

  /** The status as each node sees it that answers. */
  async #views(): Promise<{ node: TestNode; status: ClusterStatus }[]> {
    const views = await Promise.allSettled(
      this.#reachable().map(async (node) => ({ node, status: await node.admin.status() })),
    );
    return views.flatMap((view) => (view.status === 'fulfilled' ? [view.value] : []));
  }

  #untilReady(node: TestNode): Promise<void> {
    return this.#inTime(node, node.child.ready());
  }

  async #inTime(node: TestNode, reached: Promise<void>): Promise<void> {
    const timeout_ms = this.#options.startTimeout_ms ?? START_TIMEOUT_MS;
    let timer: NodeJS.Timeout | undefined;
    const late = new Promise<never>((_, reject) => {
      timer = setRealTimeout(() => {
        const text = `${node.name} is not ready after ${timeout_ms} ms; the last lines of its log:\n${node.logTail()}`;
        reject(new FolkmootError('TIMED_OUT', text, 'Its log says why.'));
      }, timeout_ms);
    });
    try {
      await Promise.race([reached, late]);
    } finally {
      clearRealTimeout(timer);
    }
  }

  async #learnIds(): Promise<void> {
    await this.waitFor(
      (status) => {
        for (const node of this.#nodes) node.id = status.nodes.find(({ name }) => name === node.name)?.id ?? node.id;
        for (const node of this.#nodes) node.ids = processesOf(status.nodes, node.id).map(({ id }) => id);
        return this.#nodes.every((node) => node.id > 0);
      },
      { what: 'an id for every node' },
    );
  }

  /** A node that cannot be told now is told when it is started or resumed. */
  async #tellLinks(node: TestNode): Promise<void> {
    const ids = (nodes: readonly TestNode[]): number[] => nodes.flatMap((each) => each.ids);
    // It may end meanwhile, which its connections show first. One that was paused refuses until it has confirmed its users.
    const isTold = async (): Promise<boolean> => {
      if (!node.running || !node.listening || node.paused) return true;
      for (const admin of node.admins) {
        await admin.block(ids(node.blocked), ids(node.deafTo));
        for (const [peer, roundTrip_ms] of node.delays)
          for (const id of this.#nodes.includes(peer) ? peer.ids : []) await admin.delayLink(id, roundTrip_ms);
      }
      return true;
    };
    await poll(isTold, { what: `a change of the links of ${node.name}` });
  }

  /** Only a node that says so itself leads; of two that do, the one with the higher term. */
  async #leaderOfSlot(slot: number): Promise<TestNode | undefined> {
    let best: { node: TestNode; term: number } | undefined;
    for (const { node, status } of await this.#views()) {
      const tablet = status.tablets.find(({ slots }) => slots[0] <= slot && slot <= slots[1]);
      if (tablet === undefined || replicaOn(status, { replicas: [tablet.leader] }, node) === undefined) continue;
      const term = tablet.term ?? 0;
      if (best === undefined || term > best.term) best = { node, term };
    }
    return best?.node;
  }
}

/** Which of the node's processes has one of the replicas. */
function replicaOn(
  { nodes }: ClusterStatus,
  { replicas }: Pick<TabletStatus, 'replicas'>,
  node: ClusterNode,
): number | undefined {
  return processesOf(nodes, node.id).find(({ id }) => replicas.includes(id))?.id;
}
