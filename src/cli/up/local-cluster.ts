/** The cluster of `folkmoot up`: where its nodes listen, their folder and their flags. */
import { join } from 'node:path';
import { FolkmootError } from '../../base/errors.ts';
import type { Logger } from '../../base/log.ts';
import { flagsFor } from '../../base/option-values.ts';
import type { OptionValues } from '../../base/options.ts';
import { allPorts, portsIn } from '../../base/ports.ts';
import {
  checkAddresses,
  freeAddresses,
  type NodeAddress,
  standardAddresses,
  withPorts,
} from '../../node/launch/addresses.ts';
import type { ChildNode } from '../../node/launch/child-node.ts';
import { killAll, localNodes, startAll } from '../../node/launch/local-nodes.ts';
import { machineResources, processesFor } from '../../node/machine/process-count.ts';
import { portsFrom } from '../../node/options.ts';
import type { CommandContext } from '../command.ts';
import { countOf, LocalFolder, localMembers, type Members } from '../local-folder.ts';
import type { RunningCluster } from './announcement.ts';

/** Free addresses are chosen for so many, since the console can add nodes. */
const FREE_NODES_MAX = 16;

/** Without and with a program behind `--`. */
export type Use = 'terminal' | 'program';

export class LocalCluster {
  /** Without those that the cluster has removed. */
  readonly nodes: ChildNode[];
  readonly folder: LocalFolder;
  readonly #context: CommandContext;
  readonly #use: Use;
  readonly #addressesOf: (count: number) => Promise<NodeAddress[]>;
  readonly #numbers = new Map<ChildNode, number>();
  #members: Members;

  /** Starts nothing. `say` is told when there will be no SQL. */
  static async open(
    given: CommandContext,
    use: Use,
    logger: Logger,
    say: (line: string) => void,
  ): Promise<LocalCluster> {
    const stored = await localMembers(given.options.data);
    const count = stored === undefined || given.given.has('nodes') ? given.options.nodes : countOf(stored);
    const members = stored ?? { highest: count, removed: [] };
    const processes = given.options.processes || processesFor(machineResources(given.options['memory-bytes']), count);
    const options = { ...(await withPostgres(given.options, say)), nodes: count, processes };
    const context = { ...given, options };
    const addressesOf = await addressPlan(context, use === 'program' || options['free-ports']);
    const addresses = await addressesOf(members.highest);
    const used = addresses.filter((_, index) => !members.removed.includes(index + 1));
    const folder = await LocalFolder.open(options.data, count, () => checkAddresses(used), logger);
    const cluster = new LocalCluster(context, use, folder, addressesOf, members);
    try {
      cluster.nodes.push(...(await cluster.#nodesAt(addresses, 0)));
      return cluster;
    } catch (error) {
      await cluster.close();
      throw error;
    }
  }

  private constructor(
    context: CommandContext,
    use: Use,
    folder: LocalFolder,
    addressesOf: (count: number) => Promise<NodeAddress[]>,
    members: Members,
  ) {
    this.#members = members;
    this.nodes = [];
    this.folder = folder;
    this.#context = context;
    this.#use = use;
    this.#addressesOf = addressesOf;
  }

  /** The path of ca.crt; undefined without TLS. */
  get authority(): string | undefined {
    return this.#context.options.tls ? join(this.#certificates, 'ca.crt') : undefined;
  }

  get #certificates(): string {
    return join(this.folder.path, 'certs');
  }

  async describe(): Promise<RunningCluster> {
    const { options } = this.#context;
    return {
      addresses: this.nodes.map(({ options: { name, host, ports } }) => ({ name, host, ports })),
      hasUsers: options.auth !== 'off',
      authority: this.authority ?? null,
      account: await postgresAccount(options, this.nodes[0] as ChildNode),
    };
  }

  /** Resolves when all nodes serve. One that was removed while it was down learns that only now. */
  async start(): Promise<void> {
    await startAll(this.nodes, ({ wasRemoved }) => wasRemoved);
    this.forgetRemoved();
  }

  /** Nodes that have ended because the cluster has removed them are not started again, also not by the next `up`. */
  forgetRemoved(): void {
    for (const [node, number] of this.#numbers) {
      if (!node.wasRemoved || node.running) continue;
      this.#numbers.delete(node);
      this.nodes.splice(this.nodes.indexOf(node), 1);
      this.#setMembers({ removed: [...this.#members.removed, number] });
    }
  }

  #setMembers(change: Partial<Members>): void {
    this.#members = { ...this.#members, ...change };
    this.folder.setMembers(this.#members);
  }

  /** A node that joins the others; from now on the folder is for one more. */
  async nextNode(): Promise<ChildNode> {
    const { highest } = this.#members;
    const addresses = await this.#addressesOf(highest + 1);
    await checkAddresses(addresses.slice(-1));
    const [node] = await this.#nodesAt(addresses, highest);
    this.#setMembers({ highest: highest + 1 });
    return node as ChildNode;
  }

  /** Has the nodes that run hand over and end. Resolves with how many did not end cleanly. */
  async stop(): Promise<number> {
    const running = this.nodes.filter((node) => node.running);
    // Nodes that stop together would warn that they lose each other.
    if (!this.#context.given.has('log-level')) for (const node of running) node.tell({ type: 'quiet' });
    return (await Promise.all(running.map((node) => node.stop()))).filter(({ code }) => code !== 0).length;
  }

  /** Kills what still runs, and removes the folder if it is a temporary one. */
  async close(): Promise<void> {
    await killAll(this.nodes);
    await this.folder.release();
  }

  /** Those from index `first` on. Their certificates are made anew at each start, of the authority that the folder has already. */
  async #nodesAt(addresses: readonly NodeAddress[], first: number): Promise<ChildNode[]> {
    const certificates = this.#context.options.tls ? this.#certificates : null;
    if (certificates !== null) {
      const { makeCertificates } = await import('../../node/tls/make-certificates.ts');
      const hosts = [...new Set(addresses.slice(first).map(({ host }) => host))];
      await makeCertificates({ folder: certificates, hosts, days: 365 });
    }
    const flags = nodeFlags(this.#context);
    // After Ctrl-C, a program still needs the cluster to clean up.
    const isDetached = this.#use === 'program';
    const options = { addresses, folder: this.folder.path, flags, certificates, isDetached };
    const numbered = localNodes({ ...options, log: 'inherit' })
      .map((node, index) => ({ node, number: index + 1 }))
      .filter(({ number }) => number > first && !this.#members.removed.includes(number));
    for (const { node, number } of numbered) this.#numbers.set(node, number);
    return numbered.map(({ node }) => node);
  }
}

/** Gives the addresses of the first so many nodes. */
async function addressPlan(
  { options, given }: CommandContext,
  isFree: boolean,
): Promise<(count: number) => Promise<NodeAddress[]>> {
  const ports = portsFrom(options);
  if (!isFree) return (count) => standardAddresses(count, ports);
  const kept = portsIn(ports).filter(({ option, port }) => port === 0 || given.has(option));
  const free = withPorts(
    await freeAddresses(FREE_NODES_MAX),
    Object.fromEntries(kept.map(({ name, port }) => [name, port])),
  );
  return async (count) => {
    if (count <= free.length) return free.slice(0, count);
    throw new FolkmootError('CONFLICT', `free ports are chosen for ${free.length} nodes at most`, 'Use fixed ports.');
  };
}

/** The user that the nodes have chosen for PostgreSQL; null unless it is another one than theirs. */
async function postgresAccount(options: OptionValues, node: ChildNode): Promise<string | null> {
  if (options.postgres === 'off' || process.getuid?.() !== 0) return null;
  const { defaultAccount } = await import('../../pg/server/system-user.ts');
  return options['postgres-user'] ?? defaultAccount(join(node.options.dataFolder, 'postgres', 'data'));
}

/** `auto` decided for all nodes, and said. */
async function withPostgres(options: OptionValues, say: (line: string) => void): Promise<OptionValues> {
  if (options.postgres !== 'auto') return options;
  const { tryBinaries } = await import('../../pg/server/binaries.ts');
  const { findSystemUser } = await import('../../pg/server/system-user.ts');
  const user = await findSystemUser(options['postgres-user']);
  const search = await tryBinaries({ folder: options['postgres-bin'], user });
  if (!('problem' in search)) return { ...options, postgres: 'on' };
  say(`no PostgreSQL door: ${search.problem}. ${search.cure}`);
  return { ...options, postgres: 'off' };
}

/** Options that every node takes over; who and where it is, `localNodes` says. */
function nodeFlags({ options, given }: CommandContext): string[] {
  const ports = allPorts.map(([, { option }]) => option).join('|');
  const own = new RegExp(`^--(data|tls|name|listen|join|auto-init|supervised|${ports})\\b`);
  const flags = flagsFor(options, 'start', given).filter((flag) => !own.test(flag));
  // What three nodes tell each other while they form a cluster is not what somebody in front of a terminal waits for.
  return given.has('log-level') ? flags : [...flags, '--log-level=warn'];
}
