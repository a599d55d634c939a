/** `folkmoot start` on a machine with several processes: this one becomes their supervisor. */
import { FolkmootError } from '../../base/errors.ts';
import type { OptionValues } from '../../base/options.ts';
import { readIdentity } from '../../cluster/membership/identity.ts';
import { type ParentOrder, report } from '../../node/launch/supervision.ts';
import type { RootLogger } from '../../node/logger.ts';
import { finishDiscards, processesFolder, processFolder, storedProcesses } from '../../node/machine/process-folders.ts';
import { Supervisor } from '../../node/machine/supervisor.ts';
import { checkOlderFolder } from '../../node/older-folder.ts';
import { nodeOptionsFrom } from '../../node/options.ts';
import { type FolderLock, lockFolder } from '../../node/system/folder-lock.ts';
import { RealDisk } from '../../node/system/real-disk.ts';
import type { CommandContext } from '../command.ts';

export interface StartRun {
  readonly context: CommandContext;
  readonly dataFolder: string;
  readonly logger: RootLogger;
  /** Resolves at the first request to stop. */
  readonly told: Promise<'stop'>;
}

export interface MachineRun extends StartRun {
  readonly wanted: number;
  /** Calls its listener with the options whenever the config file was read again. */
  readonly onReload: (listener: (options: OptionValues) => void) => void;
}

export async function runMachine({ context, dataFolder, wanted, logger, told, onReload }: MachineRun): Promise<void> {
  await checkOlderFolder(nodeOptionsFrom(context.options, dataFolder, logger));
  const lock = await lockProcesses(dataFolder);
  try {
    const unusable = await finishDiscards(dataFolder, logger);
    const stored = await storedProcesses(dataFolder);
    const supervisor = new Supervisor({
      options: context.options,
      given: [...context.given],
      dataFolder,
      wanted,
      stored,
      unusable,
      machine: await machineOfFolders(dataFolder, stored),
      logger,
      report: (message) => {
        if (message.type === 'ready') context.print(message.line);
        void report(message);
      },
    });
    process.on('exit', () => supervisor.kill());
    if (context.options.supervised) process.on('message', (order: ParentOrder) => supervisor.tell(order));
    onReload((options) => supervisor.tell({ type: 'log-level', level: options['log-level'] }));
    void told.then(() => supervisor.stop());
    logger.info({ processes: wanted }, 'starting the processes of this machine');
    await supervisor.run();
  } finally {
    await lock.release();
  }
}

async function lockProcesses(dataFolder: string): Promise<FolderLock> {
  try {
    return await lockFolder(processesFolder(dataFolder));
  } catch (error) {
    if (!(error instanceof FolkmootError) || error.code !== 'DISK_FULL') throw error;
    // Loaded only here, since a supervisor has no other use for the store's code.
    await (await import('../../node/open-store.ts')).makeRoomToStart(dataFolder);
    return await lockFolder(processesFolder(dataFolder));
  }
}

/** The id of the first process, or 0. Refuses folders that do not belong together, as after an interrupted `clone` or `recover`. */
async function machineOfFolders(dataFolder: string, stored: readonly number[]): Promise<number> {
  const disk = new RealDisk();
  const first = await readIdentity(disk, dataFolder);
  for (const folder of stored.map((number) => processFolder(dataFolder, number))) {
    const { node, clusterId } = await readIdentity(disk, folder);
    if (first.node !== 0 && (node === 0 || clusterId === first.clusterId)) continue;
    throw new FolkmootError(
      'FOLDER_UNUSABLE',
      `${folder} and ${dataFolder} do not belong to the same cluster`,
      'If "folkmoot clone" or "folkmoot recover" was interrupted, run it again. To start anew, use an empty data folder.',
    );
  }
  return first.node;
}
