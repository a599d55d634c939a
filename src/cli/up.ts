/** `folkmoot up`: a local cluster in the foreground, one process a node. */
import { readFile } from 'node:fs/promises';
import type { ChildNode } from '../node/launch/child-node.ts';
import { createLogger, type RootLogger } from '../node/logger.ts';
import { type Command, type CommandContext, ExitCode } from './command.ts';
import { listenForStop, type StopSignals } from './stop-signals.ts';
import { addressesAsJson, announcement } from './up/announcement.ts';
import { LocalCluster } from './up/local-cluster.ts';

export const upCommand: Command = {
  name: 'up',
  summary: 'run a local cluster until Ctrl-C, or for one program',
  details: `Runs a cluster on this machine until Ctrl-C or SIGTERM. Each node is a process, and node N listens on 127.0.0.N. Where only 127.0.0.1 exists, as on macOS, each further node uses ports that are 100 higher. The command prints a line that begins with "ready" when all ports accept clients, or with --json one line of JSON. With --data the data is kept, and the next "up" on that folder starts the same nodes again, except those that were removed from the cluster.

  folkmoot up --data=./cluster
  redis-cli -c -h 127.0.0.1 -p 6379

With a program behind "--", the cluster takes free ports and lasts as long as that program runs. The program finds DATABASE_URL, REDIS_URL and the other addresses in its environment, and "up" ends with its exit code.

  folkmoot up --nodes=1 -- pytest`,
  argument: {
    name: 'program',
    description: 'a program to run with the cluster, and its arguments, behind "--"',
    isMany: true,
    isOptional: true,
    isProgram: true,
  },
  run: runUp,
};

async function runUp(context: CommandContext): Promise<number> {
  const { options, words, print, warn } = context;
  const logger = createLogger({
    level: options['log-level'],
    format: options['log-format'],
    colour: process.stderr.isTTY === true && process.env['NO_COLOR'] === undefined,
  });
  for (const warning of context.warnings) logger.warn({}, warning);
  if (words.length > 0) return (await import('./up/with-program.ts')).runWithProgram(context, logger);
  const stop = listenForStop(['SIGINT', 'SIGTERM', 'SIGHUP']);
  const cluster = await LocalCluster.open(context, 'terminal', logger, options.json ? warn : print);
  try {
    const { temporary, path } = cluster.folder;
    if (temporary) logger.info({ folder: path }, 'temporary data folder, removed at the end; see --data');
    await Promise.race([cluster.start(), stop.first]);
    if (!stop.asked) {
      const running = await cluster.describe();
      const lines = options.json ? [addressesAsJson(running)] : announcement(running, process.stdout.isTTY === true);
      const code = await serve(cluster, () => lines.forEach(print), stop, logger);
      if (code !== ExitCode.ok) return code;
    }
    const failed = await Promise.race([cluster.stop(), stop.second]);
    if (typeof failed === 'number' && failed > 0) logger.error({ failed }, 'not every node ended cleanly');
    return failed === 0 ? ExitCode.ok : ExitCode.failed;
  } finally {
    await cluster.close();
  }
}

/** Until told to stop (ok), or until no node is left (failed). One that ends is left alone: whoever killed it may want to see what happens. */
async function serve(
  cluster: LocalCluster,
  announce: () => void,
  stop: StopSignals,
  logger: RootLogger,
): Promise<ExitCode> {
  const { nodes, authority } = cluster;
  let allEnded = (): void => undefined;
  const ended = new Promise<void>((resolve) => {
    allEnded = resolve;
  });
  const watch = async (node: ChildNode): Promise<void> => {
    const { code, signal } = await node.exited();
    cluster.forgetRemoved();
    if (stop.asked) return;
    const left = nodes.filter((other) => other.running).length;
    const cause = signal === null ? `with exit code ${code}` : `by ${signal}`;
    const how = node.wasRemoved ? 'since it was removed' : cause;
    logger.warn({ left }, `${node.name} ended ${how}; ${left} of ${nodes.length} nodes are left`);
    if (left === 0) allEnded();
  };
  for (const node of nodes) void watch(node);
  // Loaded here: no other command needs the clients.
  const { FailureLab } = await import('./up/failure-lab.ts');
  const lab = new FailureLab({
    nodes,
    logger,
    authority: authority === undefined ? null : await readFile(authority),
    makeNode: () => cluster.nextNode(),
    started: (node) => void watch(node),
  });
  announce();
  await Promise.race([stop.first, ended]);
  await lab.close();
  return stop.asked ? ExitCode.ok : ExitCode.failed;
}
