/** `folkmoot start`: one node of a real cluster, in the foreground. Also what `up`, `demo` and tests start as child processes. */

import module from 'node:module';
import { setTimeout as sleep } from 'node:timers/promises';
import type { FirstAccess } from '../admin/admin-source.ts';
import { describeError, FolkmootError, folderError } from '../base/errors.ts';
import type { Logger } from '../base/log.ts';
import { isLoopback } from '../base/loopback.ts';
import { formatAddress } from '../base/network.ts';
import type { OptionValues } from '../base/options.ts';
import { settleMemoryBudget } from '../base/process-memory.ts';
import { NO_USERS } from '../node/first-access.ts';
import { report } from '../node/launch/supervision.ts';
import { createLogger, type RootLogger } from '../node/logger.ts';
import type { Assignment, ProcessPlace, SupervisorOrder } from '../node/machine/messages.ts';
import { machineResources, processesFor } from '../node/machine/process-count.ts';
import { storedProcesses } from '../node/machine/process-folders.ts';
import { optionsOfProcess, processName } from '../node/machine/process-options.ts';
import { receiveAssignment, SupervisorLink } from '../node/machine/supervisor-link.ts';
import type { NodeApi } from '../node/node-api.ts';
import { nodeOptionsFrom, portsFrom } from '../node/options.ts';
import { allowGarbage } from '../node/system/garbage.ts';
import { fittedToMemory, memoryLimit_bytes } from '../node/system/machine-limits.ts';
import { collectWhenUrgent } from '../node/system/urgent-collection.ts';
import type { ScheduledBackup } from './backup/scheduled.ts';
import { type Command, type CommandContext, ExitCode } from './command.ts';
import { accessRequest, accessWithoutUser } from './first-access.ts';
import { refuseLocalCluster } from './local-folder.ts';
import { openPorts, readyLine } from './ready-line.ts';
import { asErrorOfProcess, serveSupervisor } from './start/machine-process.ts';
import type { StartRun } from './start/run-machine.ts';
import { listenForStop, type StopSignals } from './stop-signals.ts';
import { followLabOrders } from './up/lab-link.ts';

/** PostgreSQL, tablets, connections: one that uses up its time must not cost the next one its turn. */
const DRAIN_STAGES = 3;
/** Over the drain's own time: closing connections, the last flush. */
const STOP_MARGIN_MS = 15_000;
/** A node that is not ready by then waits for others or catches up, and has loaded its code. */
const LOADED_AFTER_MS = 5_000;

export const startCommand: Command = {
  name: 'start',
  summary: 'run one node',
  details: `Runs one node in the foreground until SIGTERM or Ctrl-C. Start one on each machine with the same --join list, then form the cluster once with "folkmoot init". The command prints a line that begins with "ready" when all ports accept clients.

  folkmoot start --data=/var/lib/folkmoot --listen=10.0.0.1 --join=10.0.0.1,10.0.0.2,10.0.0.3`,
  run: runStart,
};

async function runStart(given: CommandContext): Promise<ExitCode> {
  const assignment = given.options['process-number'] === 0 ? undefined : await receiveAssignment();
  const context = assignment === undefined ? given : assignedContext(given, assignment);
  const { options } = context;
  if (options.data === undefined) {
    throw new FolkmootError('OPTION_INVALID', '--data is missing', 'Name the folder for the data: --data=DIR.');
  }
  await refuseLocalCluster(options.data);
  const logger = createLogger({
    level: options['log-level'],
    format: options['log-format'],
    colour: process.stderr.isTTY === true && process.env['NO_COLOR'] === undefined,
  });
  for (const warning of context.warnings) logger.warn({}, warning);
  if (options.supervised) followParent(logger);
  endOnFailure(options.data, logger);
  const reloadListeners = [(reloaded: OptionValues) => logger.setLevel(reloaded['log-level'])];
  const told = toldToStop(context, logger, () => reload(context, logger, reloadListeners));
  try {
    const run = { context, dataFolder: options.data, logger, told };
    const wanted = options.processes || processesFor(machineResources(options['memory-bytes']));
    if (assignment !== undefined) await runNode(run, assignment.place);
    else if (wanted === 1 && (await storedProcesses(options.data)).length === 0) await runNode(run);
    else {
      const { runMachine } = await import('./start/run-machine.ts');
      await runMachine({ ...run, wanted, onReload: (listener) => reloadListeners.push(listener) });
    }
    return ExitCode.ok;
  } catch (error) {
    const { code, text, cure } = describeError(error);
    if (options['log-level'] === 'debug') logger.debug({ error }, 'start failed');
    await report({ type: 'failed', code, text, cure });
    // Who supervises prints it; twice would be once too often.
    if (options.supervised) return ExitCode.failed;
    throw error;
  }
}

/** A process of a machine prints nothing, and leaves the config file to its supervisor. */
function assignedContext(context: CommandContext, { options, given, place }: Assignment): CommandContext {
  const own = { ...options, supervised: true, 'process-number': place.number };
  return { ...context, options: own, given: new Set(given), print: () => undefined };
}

/** `place`: the node is one of the processes of a machine. */
async function runNode({ context, dataFolder, logger, told }: StartRun, place?: ProcessPlace): Promise<void> {
  const { options } = context;
  const { number = 1, wanted = 1 } = place ?? {};
  const machine = place && { place, dataFolder, link: new SupervisorLink(place) };
  settleMemoryBudget(options['memory-bytes'], Math.max(wanted, number));
  // Loaded here, since the other commands need neither the store nor the doors and should answer at once.
  const { preferSockets } = await import('../base/link/links.ts');
  preferSockets(options.sockets === 'portable' ? 'portable' : 'batched');
  const { NodeLife } = await import('../node/node-life.ts');
  const { checkStandbyOptions, ScheduledFollower } = await import('./standby/scheduled-follower.ts');
  const { TargetTrials } = await import('./standby/target-trials.ts');
  const { SelfDemotion } = await import('./standby/self-demotion.ts');
  // Only a first process forms a cluster. When it is started again, a password from a pipe or a temporary file is gone.
  const mayForm = place === undefined || place.machine === 0;
  const users = mayForm ? await accessRequest(context, false) : accessWithoutUser(context);
  let later: Promise<FirstAccess> | undefined;
  const readAccess = async (): Promise<FirstAccess> => {
    later ??= mayForm ? Promise.resolve(users) : accessRequest(context, false);
    return number === 1 ? later : NO_USERS;
  };
  const access = { ...users, standbyOf: await checkStandbyOptions(options) };
  const log = logger.child({ name: processName(nodeName(options), number) });
  const asked = optionsOfProcess({ ...nodeOptionsFrom(options, dataFolder, log, access), readAccess }, number);
  const backup = await scheduledBackup(options, log);
  const node = new NodeLife(fittedToMemory(asked, memoryLimit_bytes(), context.given), machine);
  if (machine !== undefined) serveSupervisor(node, machine, log);
  void node.whenRemoved().then(() => report({ type: 'removed' }));
  if (backup !== undefined) node.admin.console.fullBackups.offer(backup);
  if (options.supervised && isLoopback(options.listen)) followLabOrders(node);
  const follower = new ScheduledFollower(node, options, log);
  const trials = new TargetTrials(node, options, log);
  node.admin.survey.offer((request) => trials.answer(request));
  const demotion = new SelfDemotion(node, options['demote-when-replaced'], log);
  const serving = serve(node, context, logger, () => follower.whenCopied());
  const before = await Promise.race([number === 1 ? serving : serving.catch(asErrorOfProcess), told]);
  if (before !== 'stop') {
    backup?.start(node);
    await Promise.race([told, node.whenRemoved()]);
    await backup?.stop();
  }
  trials.stop();
  demotion.stop();
  await follower.stop();
  await stopNode(node, options, logger);
}

async function scheduledBackup(options: OptionValues, logger: Logger): Promise<ScheduledBackup | undefined> {
  const target = options['backup-to'];
  if (target === undefined) return undefined;
  return (await import('./backup/scheduled.ts')).ScheduledBackup.check(target, options, logger);
}

async function serve(
  node: NodeApi,
  context: CommandContext,
  logger: RootLogger,
  whenCopied: () => Promise<void>,
): Promise<'serving'> {
  const { options } = context;
  const isFirst = options['process-number'] <= 1;
  const started = node.start();
  node.whenListening().then(
    async () => {
      await report({ type: 'listening' });
      if (isFirst && options.join.length > 0 && !options['auto-init'] && node.status().clusterId === '') {
        logger.info(
          { admin: formatAddress(options.listen, options['admin-port']) },
          'waiting for `folkmoot init`, or to join if the cluster is formed already',
        );
      }
    },
    // `start` rejects with the same error.
    () => undefined,
  );
  await Promise.race([started, sleep(LOADED_AFTER_MS)]);
  // Node.js would write it only at the exit, which a node may never reach.
  module.flushCompileCache?.();
  // No sooner: once a flag is changed, V8 rejects all cached code, also that of Node.js's own modules in a new thread.
  allowGarbage();
  collectWhenUrgent();
  await started;
  await Promise.race([whenCopied(), node.whenRemoved()]);
  const { self, nodes } = node.status();
  const line = readyLine(
    nodeName(options),
    [
      {
        host: options.listen,
        ports: openPorts(portsFrom(options), nodes.find(({ id }) => id === self)?.ports),
      },
    ],
    options['tls-dir'] !== undefined,
  );
  context.print(line);
  await report({ type: 'ready', line });
  return 'serving';
}

/** Resolves at the first request to end; who presses Ctrl-C again later does not want to wait. */
async function toldToStop(context: CommandContext, logger: RootLogger, onHangUp: () => unknown): Promise<'stop'> {
  const { options } = context;
  let stop: StopSignals;
  if (options.supervised) {
    // Ctrl-C and a closed terminal reach the whole process group; the parent decides, and says SIGTERM, or SIGKILL to hurry.
    stop = listenForStop(['SIGTERM']);
    for (const signal of ['SIGINT', 'SIGHUP'] as const) process.on(signal, () => undefined);
  } else if (options.config === undefined) {
    stop = listenForStop(['SIGINT', 'SIGTERM', 'SIGHUP']);
  } else {
    stop = listenForStop(['SIGINT', 'SIGTERM']);
    process.on('SIGHUP', onHangUp);
  }
  if (!options.supervised) void stop.second.then(() => process.exit(ExitCode.failed));
  logger.info({ signal: await stop.first }, 'stopping');
  return 'stop';
}

/** Takes over what the option table marks as reloadable. */
async function reload(
  context: CommandContext,
  logger: RootLogger,
  listeners: readonly ((options: OptionValues) => void)[],
): Promise<void> {
  try {
    const options = await context.reload();
    for (const listener of listeners) listener(options);
    logger.info({ level: options['log-level'] }, 'config file read again');
  } catch (error) {
    logger.error({ error }, 'config file not taken over');
  }
}

async function stopNode(node: NodeApi, options: OptionValues, logger: RootLogger): Promise<void> {
  const drain_ms = DRAIN_STAGES * options['drain-timeout-ms'];
  const watchdog = setTimeout(() => {
    logger.error({}, 'the node does not stop; ending the process');
    process.exit(ExitCode.failed);
  }, drain_ms + STOP_MARGIN_MS);
  let timer: NodeJS.Timeout | undefined;
  const deadline = new Promise<void>((resolve) => {
    timer = setTimeout(resolve, drain_ms);
  });
  try {
    await Promise.race([node.drain(), deadline]);
  } catch (error) {
    logger.warn({ error }, 'leadership was not handed over');
  }
  clearTimeout(timer);
  await node.stop();
  clearTimeout(watchdog);
}

/** A child without its parent would be a stray that keeps ports and folder. */
function followParent(logger: RootLogger): void {
  process.on('disconnect', () => process.exit(ExitCode.failed));
  if (process.send === undefined) {
    throw new FolkmootError('OPTION_INVALID', '--supervised without an IPC channel', 'Leave it out.');
  }
  // The parent may have ended before anybody listened.
  if (!process.connected) process.exit(ExitCode.failed);
  process.on('message', (order: SupervisorOrder) => {
    if (order.type === 'quiet') logger.setLevel('error');
    else if (order.type === 'log-level') logger.setLevel(order.level);
  });
}

/**
 * A node that broke one of its own rules, or whose disk failed, ends at once: its peers repair a crash, not corruption.
 * The log is written synchronously; the report to a parent is a courtesy.
 */
function endOnFailure(folder: string, logger: RootLogger): void {
  const end = (thrown: unknown): void => {
    const error = folderError(thrown, folder);
    const { code, text, cure } = describeError(error);
    logger.error(
      { error: thrown, cure },
      code === 'INTERNAL' ? 'the node ends because of a bug' : `the node ends: ${text}`,
    );
    void report({ type: 'failed', code, text, cure });
    process.exit(ExitCode.failed);
  };
  process.on('uncaughtException', end);
  process.on('unhandledRejection', end);
}

function nodeName(options: OptionValues): string {
  return options.name ?? options.listen;
}
