/** `folkmoot up -- PROGRAM`: a cluster for as long as a program runs. Standard output is the program's alone. */
import { FolkmootError } from '../../base/errors.ts';
import type { Logger } from '../../base/log.ts';
import type { ChildNode } from '../../node/launch/child-node.ts';
import { localAdmin } from '../../testing/cluster-node.ts';
import type { Entrance } from '../../testing/snapshot/door-data.ts';
import { Snapshots } from '../../testing/snapshot/snapshots.ts';
import { urlsOf } from '../../testing/urls.ts';
import type { CommandContext } from '../command.ts';
import { addressesAsJson } from './announcement.ts';
import { programEnvironment, variablesOf } from './environment.ts';
import { LocalCluster } from './local-cluster.ts';
import { openSnapshotPort } from './snapshot-port.ts';
import { exitCodeOf, UserProgram } from './user-program.ts';

/** Another process may take a free port before a node has it. */
const ATTEMPTS = 5;

/** Resolves with the program's exit code. */
export async function runWithProgram(context: CommandContext, logger: Logger): Promise<number> {
  const program = new UserProgram(context.words);
  await program.check();
  for (let attempt = 1; ; attempt += 1) {
    const cluster = await LocalCluster.open(context, 'program', logger, context.warn);
    try {
      const signal = await Promise.race([program.interrupted, cluster.start()]);
      return signal === undefined ? await run(program, cluster, context, logger) : exitCodeOf(signal);
    } catch (error) {
      if (!(error instanceof FolkmootError) || error.code !== 'PORT_TAKEN' || attempt === ATTEMPTS) throw error;
    } finally {
      // The program's verdict outweighs a folder that cannot be removed.
      await cluster.close().catch((error: Error) => context.warn(error.message));
    }
  }
}

async function run(
  program: UserProgram,
  cluster: LocalCluster,
  context: CommandContext,
  logger: Logger,
): Promise<number> {
  const { nodes, authority } = cluster;
  if (context.options.json) process.stderr.write(`${addressesAsJson(await cluster.describe())}\n`);
  const port = await openSnapshotPort(new Snapshots(() => entranceOf(cluster)));
  const own = { ...variablesOf(urlsOf((nodes[0] as ChildNode).options, authority), authority), ...port.variables };
  const { environment, removed } = programEnvironment(process.env, own);
  if (removed.length > 0)
    context.warn(`the program runs without ${removed.join(', ')}, which could lead it to another database`);
  const code = await program.run(environment).finally(port.close);
  for (const crash of nodes.flatMap(({ crashes }) => crashes)) logger.warn({}, crash);
  // Killing the nodes would be faster, but their PostgreSQL servers would outlive this command for a moment.
  await Promise.race([cluster.stop(), program.interrupted]);
  cluster.forgetRemoved();
  return code;
}

async function entranceOf({ nodes, authority }: LocalCluster): Promise<Entrance> {
  const { options: address } = nodes.find(({ running }) => running) ?? (nodes[0] as ChildNode);
  return { address, ca: authority, status: await localAdmin(address.host, address.ports.admin, authority).status() };
}
