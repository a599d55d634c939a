/** `folkmoot demo`: a throw-away cluster under load, whose nodes are killed and stopped; then everything is read back. */

import { setTimeout as sleep } from 'node:timers/promises';
import { AdminClient } from '../admin/admin-client.ts';
import type { ClusterStatus } from '../admin/cluster-status.ts';
import { count } from '../base/count.ts';
import { FolkmootError } from '../base/errors.ts';
import { flagsFor } from '../base/option-values.ts';
import type { OptionValues } from '../base/options.ts';
import { freeAddresses } from '../node/launch/addresses.ts';
import type { ChildNode } from '../node/launch/child-node.ts';
import { killAll, localNodes, startAll } from '../node/launch/local-nodes.ts';
import { type BinarySearch, tryBinaries } from '../pg/server/binaries.ts';
import { findSystemUser } from '../pg/server/system-user.ts';
import { longestGap_ms } from '../testing/writes/gaps.ts';
import { readBack } from '../testing/writes/read-back.ts';
import { type Write, WriteLoad } from '../testing/writes/write-load.ts';
import { type Command, type CommandContext, ExitCode } from './command.ts';
import { CQL, type DemoDoor, POSTGRES, REDIS, type TableWriter } from './demo/doors.ts';
import { describeShares, hasItsShare, joiningNode } from './demo/growth.ts';
import { steadyLanes } from './demo/steady-lanes.ts';
import { Watchdog } from './demo/watchdog.ts';
import { LocalFolder } from './local-folder.ts';
import { left, right, table } from './table.ts';

const NODES = 3;
/**
 * A second, for each door. In its first seconds a node runs code that is not compiled yet, and a write costs the three of them 3 ms
 * of processor time: more would saturate two cores, and the gaps would show queues instead of the failover.
 */
const RATE_MAX = 100;
const WRITES_MAX = 6_000;
const READ_ATTEMPTS = 5;
const GROWTH_TIMEOUT_MS = 60_000;
/** Beyond the time that a step is meant to take. */
const STEP_TIMEOUT_MS = 120_000;
const SILENCE_MS = 3_000;
const STANDBY_PATIENCE_MS = 15_000;
const ADMIN_TIMEOUT_MS = 5_000;

export const demoCommand: Command = {
  name: 'demo',
  summary: 'watch a cluster survive killed nodes without losing a write',
  details:
    'Starts three nodes in a temporary folder, on free addresses, and writes to them with Redis, Cassandra and, if it is installed, PostgreSQL clients. It kills a leading node with SIGKILL, starts it again, and reads every acknowledged write back through each node. It repeats this with all three nodes killed at once, and with a node that freezes (SIGSTOP). At the end a fourth node joins and takes over a part of the data. The exit code is 1 if any write is lost.',
  run: runDemo,
};

async function runDemo(context: CommandContext): Promise<ExitCode> {
  const folder = await LocalFolder.temporary();
  let nodes: ChildNode[] = [];
  const end = (): void => {
    void killAll(nodes)
      .then(() => folder.release())
      .then(() => process.exit(ExitCode.failed));
  };
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(signal, end);
  try {
    const begin_ms = performance.now();
    const search = await findPostgres(context.options);
    const hasPostgres = search !== null && 'binaries' in search;
    nodes = await startSomewhere(folder.path, nodeFlags(context.options, hasPostgres));
    const demo = new Demo(nodes, context, begin_ms, hasPostgres);
    if (search !== null && 'problem' in search) demo.say(`no PostgreSQL door: ${search.problem}. ${search.cure}`);
    return await demo.run();
  } finally {
    await killAll(nodes);
    await folder.release();
  }
}

/** Null when it is not wanted. Throws when it is and is not there. */
async function findPostgres(options: OptionValues): Promise<BinarySearch | null> {
  if (options.postgres === 'off') return null;
  const user = await findSystemUser(options['postgres-user']);
  const search = await tryBinaries({ folder: options['postgres-bin'], user });
  if ('problem' in search && options.postgres === 'on') {
    throw new FolkmootError('OPTION_INVALID', search.problem, search.cure);
  }
  return search;
}

function nodeFlags(options: OptionValues, hasPostgres: boolean): string[] {
  const own = flagsFor(options, 'demo').filter((flag) => /^--postgres-(bin|user)=/.test(flag));
  return ['--tablets=12', '--balance-after-ms=1000', ...(hasPostgres ? ['--postgres=on', ...own] : [])];
}

/** Another process may take an address between the check and the start; then there are others. */
async function startSomewhere(folder: string, flags: readonly string[]): Promise<ChildNode[]> {
  for (let attempt = 1; ; attempt++) {
    const addresses = await freeAddresses(NODES);
    const nodes = localNodes({
      addresses,
      folder: `${folder}/${attempt}`,
      flags,
      log: 'keep',
    });
    try {
      await startAll(nodes);
      return nodes;
    } catch (error) {
      if (!(error instanceof FolkmootError) || error.code !== 'PORT_TAKEN' || attempt === 5) throw error;
    }
  }
}

/** A door that is written to. */
interface DoorUnderLoad extends DemoDoor {
  readonly writers: readonly TableWriter[];
  readonly tabletOf: (key: string) => number;
  /** One after the other, by the same writers. */
  readonly loads: WriteLoad[];
  readonly lost: Set<string>;
}

class Demo {
  readonly #nodes: ChildNode[];
  readonly #context: CommandContext;
  readonly #begin_ms: number;
  readonly #hasPostgres: boolean;
  readonly #watchdog: Watchdog;

  constructor(nodes: ChildNode[], context: CommandContext, begin_ms: number, hasPostgres: boolean) {
    this.#nodes = nodes;
    this.#context = context;
    this.#begin_ms = begin_ms;
    this.#hasPostgres = hasPostgres;
    this.#watchdog = new Watchdog(context.options.seconds * 1_000 + STEP_TIMEOUT_MS);
  }

  run(): Promise<ExitCode> {
    return this.#watchdog.watch(this.#steps());
  }

  async #steps(): Promise<ExitCode> {
    const ready_ms = performance.now() - this.#begin_ms;
    const { seconds, writers: writerCount } = this.#context.options;
    const first = this.#nodes[0] as ChildNode;
    const { host, ports } = first.options;
    this.say(`three nodes ready: redis-cli -c -h ${host} -p ${ports.redis}`);
    this.say(`                   cqlsh -u cassandra -p cassandra ${host} ${ports.cql}`);
    if (this.#hasPostgres)
      this.say(`                   psql postgresql://postgres:postgres@${host}:${ports.postgres}/`);
    this.say(`console, while this runs: http://${host}:${ports.admin}/`);
    const status = await this.#status();
    const doors = this.#doors(status, this.#nodes, 'redis');
    for (const { writers } of doors) await writers[0]?.makeTable?.();

    const firstLoads = startLoads(doors, 'a', seconds);
    this.say(`${writerCount} writers at each door write; a majority syncs to disk before each acknowledgement`);
    await sleep((seconds * 1_000) / 3);
    const victim = this.#busiest(await this.#statusWithStandbys());
    await victim.node.kill();
    this.say(`kill -9 ${victim.node.name}, ${victim.roles}`);
    await sleep((seconds * 1_000) / 3);
    const again_ms = await timed(() => startAll([victim.node]));
    this.say(`${victim.node.name} is back after ${Math.round(again_ms)} ms`);
    await sleep((seconds * 1_000) / 3);
    await Promise.all(firstLoads.map((load) => load.drain()));
    await this.#readBack(doors);

    const secondLoads = startLoads(doors, 'b', 60);
    await sleep(1_000);
    await killAll(this.#nodes);
    await Promise.all(secondLoads.map((load) => load.abandon()));
    this.say('kill -9 all three nodes while they are written to');
    const all_ms = await timed(() => startAll(this.#nodes));
    this.say(`all three are back after ${Math.round(all_ms)} ms`);
    await this.#readBack(doors);
    // Windows cannot stop a process.
    if (process.platform !== 'win32') doors.push(...(await this.#silence()));
    doors.push(...(await this.#grow()));
    return this.#verdict(doors, ready_ms);
  }

  async #grow(): Promise<DoorUnderLoad[]> {
    const doors = this.#doors(await this.#status(), [...this.#nodes], 'redis')
      .filter(({ name }) => name !== 'postgresql')
      .map((door) => ({ ...door, name: `${door.name}, new node` }));
    const loads = startLoads(doors, 'd', GROWTH_TIMEOUT_MS / 1_000);
    const node = await joiningNode(this.#nodes);
    this.#nodes.push(node);
    await startAll([node]);
    this.say(`${node.name} has joined`);
    const deadline_ms = performance.now() + GROWTH_TIMEOUT_MS;
    let status = await this.#status();
    while (!hasItsShare(status, node.name) && performance.now() < deadline_ms) {
      await sleep(200);
      status = await this.#status();
    }
    const how = hasItsShare(status, node.name) ? 'were split and moved' : 'are still being split and moved';
    this.say(`tablets ${how} under load: ${describeShares(status)}`);
    await Promise.all(loads.map((load) => load.stop()));
    await this.#readBack(doors);
    return doors;
  }

  /**
   * A machine without power closes no connection. Its own clients wait for as long as their time-outs say, so the writers use the
   * other two nodes, which forward to it.
   */
  async #silence(): Promise<DoorUnderLoad[]> {
    const status = await this.#statusWithStandbys();
    const { node, roles } = this.#busiest(status);
    const others = this.#nodes.filter((other) => other !== node);
    const doors = this.#doors(status, others, 'redisSingle').map((door) => ({
      ...door,
      name: `${door.name}, silent node`,
    }));
    const loads = startLoads(doors, 'c', 60);
    // On a slow machine it takes seconds until every door's writers have logged in.
    for (let second = 0; second < 15; second++) {
      await sleep(1_000);
      if (loads.every((load) => load.count('acknowledged') > 0)) break;
    }
    node.pause();
    this.say(`kill -STOP ${node.name}, ${roles}: silent for ${SILENCE_MS / 1_000} s, its connections open`);
    await sleep(SILENCE_MS);
    node.resume();
    await Promise.all(loads.map((load) => load.stop()));
    await this.#readBack(doors);
    return doors;
  }

  #doors(status: ClusterStatus, nodes: readonly ChildNode[], redisPort: 'redis' | 'redisSingle'): DoorUnderLoad[] {
    const tabletOf = tabletFinder(status);
    return [{ ...REDIS, writePort: redisPort }, CQL, ...(this.#hasPostgres ? [POSTGRES] : [])].map((door) => {
      const seeds = nodes.map(({ options }) => ({ host: options.host, port: options.ports[door.writePort] }));
      const writers = Array.from({ length: this.#context.options.writers }, () => door.writer(seeds));
      return { ...door, writers, tabletOf: (key) => tabletOf(door.slotOf(key)), loads: [], lost: new Set() };
    });
  }

  async #readBack(doors: readonly DoorUnderLoad[]): Promise<void> {
    for (const { name, loads, reader, readPort, lost } of doors) {
      const acknowledged = writesOf(loads, 'acknowledged');
      const before = lost.size;
      for (const { options } of this.#nodes) {
        const endpoint = { host: options.host, port: options.ports[readPort] };
        const verdict = await patiently(() => readBack(acknowledged, reader(endpoint)));
        for (const { key } of verdict.lost) lost.add(key);
      }
      const result = lost.size === before ? 'all there' : `${count(lost.size - before)} LOST`;
      this.say(`${name}: ${count(acknowledged.length)} acknowledged writes read back through each node: ${result}`);
    }
  }

  #verdict(doors: readonly DoorUnderLoad[], ready_ms: number): ExitCode {
    const rows = doors.map(({ name, loads, lost }) => {
      const gap_ms = Math.max(...loads.map(({ writes }) => longestGap_ms(writes)));
      const gap = `${count(Math.round(gap_ms))} ms`;
      return [
        name,
        count(writesOf(loads, 'acknowledged').length),
        count(lost.size),
        count(writesOf(loads, 'unknown').length),
        gap,
        `${count(Math.round(ready_ms))} ms`,
      ];
    });
    const columns = [
      left('door'),
      right('acknowledged'),
      right('lost'),
      right('unknown'),
      right('longest gap'),
      right('ready after'),
    ];
    const { print } = this.#context;
    print('');
    for (const line of table(columns, rows)) print(`  ${line}`);
    print('');
    const idle = doors.find(({ loads }) => writesOf(loads, 'acknowledged').length === 0);
    if (idle !== undefined) {
      print(`  Nothing was acknowledged through the ${idle.name} door: the cluster did not work.`);
      return ExitCode.failed;
    }
    const lost = doors.flatMap((door) => [...door.lost]);
    if (lost.length > 0) {
      print(`  LOST, for example: ${lost.slice(0, 3).join(', ')}`);
      return ExitCode.failed;
    }
    print('  Nothing acknowledged was lost. Run one yourself: folkmoot up');
    return ExitCode.ok;
  }

  /** The node whose loss is felt at every door: that of PostgreSQL's primary if it leads tablets, or else the one that leads most. */
  #busiest({ nodes, tablets, postgres }: ClusterStatus): { node: ChildNode; roles: string } {
    const candidates = this.#nodes.map((node) => {
      const id = nodes.find(({ name }) => name === node.name)?.id;
      const leads = tablets.filter(({ leader }) => leader === id).length;
      const isPrimary = leads > 0 && id === postgres?.primary;
      const roles = `leader of ${leads} of ${tablets.length} tablets${isPrimary ? ' and primary of PostgreSQL' : ''}`;
      return { node, roles, weight: isPrimary ? tablets.length : leads };
    });
    return candidates.reduce((most, other) => (other.weight > most.weight ? other : most));
  }

  /** After a start of all nodes PostgreSQL serves before it has both standbys, and cannot fail over until then. */
  async #statusWithStandbys(): Promise<ClusterStatus> {
    const deadline_ms = performance.now() + STANDBY_PATIENCE_MS;
    for (;;) {
      const status = await this.#status();
      const standbys = status.postgres?.servers.filter(({ role }) => role === 'standby').length;
      if (!this.#hasPostgres || standbys === NODES - 1 || performance.now() > deadline_ms) return status;
      await sleep(100);
    }
  }

  #status(): Promise<ClusterStatus> {
    const { host, ports } = (this.#nodes.find((node) => node.running) as ChildNode).options;
    return new AdminClient({ host, port: ports.admin }, ADMIN_TIMEOUT_MS).status();
  }

  say(text: string): void {
    this.#watchdog.progressed();
    const seconds = (performance.now() - this.#begin_ms) / 1_000;
    this.#context.print(`${seconds.toFixed(1).padStart(5)} s  ${text}`);
  }
}

/** For about `seconds`; the rate keeps the number of writes within what can be read back. */
function startLoads(doors: readonly DoorUnderLoad[], prefix: string, seconds: number): WriteLoad[] {
  return doors.map(({ writers, tabletOf, loads }) => {
    const load = new WriteLoad(steadyLanes(writers, prefix, Math.min(RATE_MAX, WRITES_MAX / seconds), tabletOf));
    loads.push(load);
    return load;
  });
}

function writesOf(loads: readonly WriteLoad[], outcome: Write['outcome']): Write[] {
  return loads.flatMap(({ writes }) => writes.filter((write) => write.outcome === outcome));
}

/** Which tablet a slot belongs to, for gaps by tablet. */
function tabletFinder(status: ClusterStatus): (slot: number) => number {
  const bySlot: number[] = [];
  for (const { id, slots } of status.tablets) for (let slot = slots[0]; slot <= slots[1]; slot++) bySlot[slot] = id;
  return (slot) => bySlot[slot] ?? 0;
}

/** A node that has just come back may answer with an error, which is no loss. */
async function patiently<T>(read: () => Promise<T>): Promise<T> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await read();
    } catch (error) {
      if (attempt === READ_ATTEMPTS) throw error;
      await sleep(1_000);
    }
  }
}

async function timed(work: () => Promise<void>): Promise<number> {
  const begin_ms = performance.now();
  await work();
  return performance.now() - begin_ms;
}
