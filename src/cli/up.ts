/** `folkmoot up`: a local cluster in the foreground, one process a node, all in this process's group. */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { flagsFor } from '../base/option-values.ts';
import type { OptionValues } from '../base/options.ts';
import { allPorts, type NodePorts } from '../base/ports.ts';
import { checkAddresses, type NodeAddress, standardAddresses } from '../node/launch/addresses.ts';
import type { ChildNode } from '../node/launch/child-node.ts';
import { killAll, localNodes, startAll } from '../node/launch/local-nodes.ts';
import { createLogger, type RootLogger } from '../node/logger.ts';
import { machineResources, processesFor } from '../node/machine/process-count.ts';
import { portsFrom } from '../node/options.ts';
import { type Command, type CommandContext, ExitCode } from './command.ts';
import { LocalFolder, localNodeCount } from './local-folder.ts';
import { listenForStop, type StopSignals } from './stop-signals.ts';
import { announcement } from './up/announcement.ts';

export const upCommand: Command = {
  name: 'up',
  summary: 'run a local cluster until Ctrl-C',
  details: `Runs a cluster on this machine until Ctrl-C or SIGTERM. Each node is a process, and node N listens on 127.0.0.N. Where only 127.0.0.1 exists, as on macOS, each further node uses ports that are 100 higher. The command prints a line that begins with "ready" when all ports accept clients. With --data the data is kept, and the next "up" on that folder starts the same nodes again.

  folkmoot up --data=./cluster
  redis-cli -c -h 127.0.0.1 -p 6379`,
  run: runUp,
};

interface LocalCluster {
  readonly nodes: ChildNode[];
  readonly folder: LocalFolder;
  readonly flags: readonly string[];
  /** Of the first node. */
  readonly ports: NodePorts;
  readonly certificates: string | null;
}

async function runUp(given: CommandContext): Promise<ExitCode> {
  const stored = given.given.has('nodes') ? undefined : await localNodeCount(given.options.data);
  const count = stored ?? given.options.nodes;
  const processes = given.options.processes || processesFor(machineResources(given.options['memory-bytes']), count);
  const context = { ...given, options: { ...(await withPostgres(given)), nodes: count, processes } };
  const { options } = context;
  const logger = createLogger({
    level: options['log-level'],
    format: options['log-format'],
    colour: process.stderr.isTTY === true && process.env['NO_COLOR'] === undefined,
  });
  for (const warning of context.warnings) logger.warn({}, warning);
  const addresses = await standardAddresses(options.nodes, portsFrom(options));
  const stop = listenForStop(['SIGINT', 'SIGTERM', 'SIGHUP']);
  const folder = await LocalFolder.open(options.data, options.nodes, () => checkAddresses(addresses), logger);
  const certificates = options.tls
    ? await localCertificates(folder.path, [...new Set(addresses.map(({ host }) => host))])
    : null;
  const flags = nodeFlags(context);
  const nodes = localNodes({ addresses, folder: folder.path, flags, log: 'inherit', certificates });
  try {
    if (folder.temporary) logger.info({ folder: folder.path }, 'temporary data folder, removed at the end; see --data');
    await Promise.race([startAll(nodes), stop.first]);
    if (!stop.asked) {
      const cluster = { nodes, folder, flags, ports: portsFrom(options), certificates };
      const account = await postgresAccount(options, folder);
      const code = await serve(cluster, () => announce(context, addresses, certificates, account), stop, logger);
      if (code !== ExitCode.ok) return code;
    }
    // Nodes that stop together would warn that they lose each other.
    if (!context.given.has('log-level')) for (const node of nodes) node.tell({ type: 'quiet' });
    return await stopAll(nodes, stop, logger);
  } finally {
    await killAll(nodes);
    await folder.release();
  }
}

function announce(
  { options, print }: CommandContext,
  addresses: readonly NodeAddress[],
  certificates: string | null,
  account: string | null,
): void {
  const authority = certificates === null ? null : join(certificates, 'ca.crt');
  const cluster = { addresses, hasUsers: options.auth !== 'off', authority, account };
  for (const line of announcement(cluster, process.stdout.isTTY === true)) print(line);
}

/** The user that the nodes have chosen for PostgreSQL; null unless it is another one than theirs. */
async function postgresAccount(options: OptionValues, folder: LocalFolder): Promise<string | null> {
  if (options.postgres === 'off' || process.getuid?.() !== 0) return null;
  const { defaultAccount } = await import('../pg/server/system-user.ts');
  return options['postgres-user'] ?? defaultAccount(join(folder.path, 'node-1', 'postgres', 'data'));
}

/** `auto` decided for all nodes, and said. */
async function withPostgres({ options, print }: CommandContext): Promise<OptionValues> {
  if (options.postgres !== 'auto') return options;
  const { findBinaries } = await import('../pg/server/binaries.ts');
  const { findSystemUser } = await import('../pg/server/system-user.ts');
  const user = await findSystemUser(options['postgres-user']);
  const search = await findBinaries({ folder: options['postgres-bin'], user });
  if ('binaries' in search) return { ...options, postgres: 'on' };
  print(`no PostgreSQL door: ${search.problem}. ${search.cure}`);
  return { ...options, postgres: 'off' };
}

/** For TLS on one machine; made anew at each start, of the authority that the folder has already. */
async function localCertificates(folder: string, hosts: readonly string[]): Promise<string> {
  const { makeCertificates } = await import('../node/tls/make-certificates.ts');
  const certificates = join(folder, 'certs');
  await makeCertificates({ folder: certificates, hosts, days: 365 });
  return certificates;
}

/** Options that every node takes over; who and where it is, `localNodes` says. */
function nodeFlags({ options, given }: CommandContext): string[] {
  const ports = allPorts.map(([, { option }]) => option).join('|');
  const own = new RegExp(`^--(data|tls|name|listen|join|auto-init|supervised|${ports})\\b`);
  const flags = flagsFor(options, 'start', given).filter((flag) => !own.test(flag));
  // What three nodes tell each other while they form a cluster is not what somebody in front of a terminal waits for.
  return given.has('log-level') ? flags : [...flags, '--log-level=warn'];
}

/** Until told to stop (ok), or until no node is left (failed). One that ends is left alone: whoever killed it may want to see what happens. */
async function serve(
  cluster: LocalCluster,
  announce: () => void,
  stop: StopSignals,
  logger: RootLogger,
): Promise<ExitCode> {
  const { nodes, certificates } = cluster;
  let allEnded = (): void => undefined;
  const ended = new Promise<void>((resolve) => {
    allEnded = resolve;
  });
  const watch = async (node: ChildNode): Promise<void> => {
    const { code, signal } = await node.exited();
    if (stop.asked) return;
    const left = nodes.filter((other) => other.running).length;
    const how = signal === null ? `with exit code ${code}` : `by ${signal}`;
    logger.warn({ left }, `${node.name} ended ${how}; ${left} of ${nodes.length} nodes are left`);
    if (left === 0) allEnded();
  };
  for (const node of nodes) void watch(node);
  // Loaded here: no other command needs the clients.
  const { FailureLab } = await import('./up/failure-lab.ts');
  const lab = new FailureLab({
    nodes,
    logger,
    authority: certificates === null ? null : await readFile(join(certificates, 'ca.crt')),
    makeNode: () => nextNode(cluster),
    started: (node) => void watch(node),
  });
  announce();
  await Promise.race([stop.first, ended]);
  await lab.close();
  return stop.asked ? ExitCode.ok : ExitCode.failed;
}

/** A node that joins the others; from now on the folder is for one more. */
async function nextNode({ nodes, folder, flags, ports, certificates }: LocalCluster): Promise<ChildNode> {
  const addresses = await standardAddresses(nodes.length + 1, ports);
  const added = addresses.slice(-1);
  await checkAddresses(added);
  if (certificates !== null)
    await localCertificates(
      folder.path,
      added.map(({ host }) => host),
    );
  await folder.setNodeCount(addresses.length);
  return localNodes({ addresses, folder: folder.path, flags, log: 'inherit', certificates }).at(-1) as ChildNode;
}

async function stopAll(nodes: readonly ChildNode[], stop: StopSignals, logger: RootLogger): Promise<ExitCode> {
  const running = nodes.filter((node) => node.running);
  const stopped = Promise.all(running.map((node) => node.stop()));
  const outcome = await Promise.race([stopped, stop.second]);
  if (typeof outcome === 'string') {
    await killAll(nodes);
    return ExitCode.failed;
  }
  const failed = outcome.filter(({ code }) => code !== 0).length;
  if (failed > 0) logger.error({ failed }, 'not every node ended cleanly');
  return failed > 0 ? ExitCode.failed : ExitCode.ok;
}
