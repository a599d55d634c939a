/** Makes, replaces and removes a server's data folder. The contract of each operation is in local-server.ts. */
import { mkdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Duplex } from 'node:stream';
import { isThere } from '../../base/absence.ts';
import { errnoOf, FolkmootError } from '../../base/errors.ts';
import { freeSpace } from '../../storage/free-space.ts';
import { volumeSpace } from '../../storage/volume-space.ts';
import { receiveBackup } from './base-backup.ts';
import {
  deleteData,
  logBytes,
  removeData,
  removeOthers,
  replaceData,
  SOCKET_NAME,
  syncFolder,
  syncTree,
} from './folders.ts';
import { type Ancestor, NoRoom } from './local-server.ts';
import { LEFT_BEHIND, upgradeData } from './major-upgrade.ts';
import { checkpointAt, makeDatabase, runRewind } from './programs.ts';
import { conflict } from './server-errors.ts';
import type { ServerLife } from './server-life.ts';
import { giveTo } from './system-user.ts';
import { historyFileName, parseHistory } from './timeline-history.ts';
import { lackOfRoom } from './upgrade-room.ts';

export class ServerData {
  readonly #life: ServerLife;

  constructor(life: ServerLife) {
    this.#life = life;
  }

  initialize(): Promise<void> {
    const { operations, folders, user } = this.#life;
    return operations.run(async (signal) => {
      await this.#life.mustNotRun();
      if (await this.#life.exists()) throw conflict('there is a database already', 'Remove it first.');
      await this.#makePart();
      await makeDatabase(this.#life.binaries, folders.part, user, signal);
      await syncTree(folders.part);
      await replaceData(folders);
      this.#life.become('stopped');
    });
  }

  clone(
    connectTo: () => Duplex,
    label: string,
    onProgress: (bytes: number, total: number) => void = () => undefined,
    mayGiveUp: () => boolean = () => true,
  ): Promise<void> {
    const { operations, folders, versions, user } = this.#life;
    return operations.run(async (signal) => {
      await this.#life.mustNotRun();
      await this.#makePart();
      const tablespaces = join(folders.tablespaces, String(Date.now()));
      await this.#life.setLogStream(null);
      const stream = await receiveBackup({
        connect: connectTo,
        label,
        folder: folders.part,
        spoolFolder: folders.spool,
        tablespaces,
        user,
        ownVersionFor: async (source) => ((await versions.find(source)) ?? this.#life.binaries).majorVersion,
        signal,
        onProgress,
        onSize: async (bytes, free) => {
          const needed = bytes * 1.1;
          if (needed <= free) return;
          const hasData = await this.#life.exists();
          if (hasData && !mayGiveUp()) throw new NoRoom(needed, free, true);
          await deleteData(folders);
          await removeOthers(folders.tablespaces, '');
          this.#life.become('absent');
          // File systems that copy on write may compress, and some count no blocks.
          const space = await freeSpace(folders.root);
          if (space.copiesOnWrite || !Number.isFinite(space.bytes)) return;
          // A copy that cannot fit would only fill the disk that the node's tablets are on, again and again.
          if (!hasData && bytes > free) throw new NoRoom(needed, free, false);
        },
      });
      await this.#life.setLogStream(stream);
      await replaceData(folders);
      await removeOthers(folders.tablespaces, tablespaces);
      this.#life.become('stopped');
    });
  }

  rewind(sourceSocketFolder: string): Promise<boolean> {
    const { operations, folders, configuration, user, logger } = this.#life;
    return operations.run(async (signal) => {
      await this.#life.mustNotRun();
      if (!this.#life.binaries.hasRewind || !(await this.#life.exists())) return false;
      await checkpointAt(join(sourceSocketFolder, SOCKET_NAME), this.#life.binaries.majorVersion, signal);
      await writeFile(folders.rewinding, '');
      await syncFolder(folders.root);
      // What did not stop in order is recovered first, in a mode that knows no standbys.
      await rm(this.#life.dataFile('standby.signal'), { force: true });
      try {
        const list = ['-D', folders.data, configuration.rewindArgument()];
        const text = await runRewind(this.#life.binaries, list, sourceSocketFolder, user, signal);
        logger.info({ text }, 'PostgreSQL was rewound');
      } catch (error) {
        signal.throwIfAborted();
        logger.warn({ reason: String(error) }, 'PostgreSQL cannot be rewound');
        this.#life.become('absent');
        return false;
      }
      await syncTree(folders.data);
      await rm(folders.rewinding);
      await syncFolder(folders.root);
      this.#life.become('stopped');
      return true;
    });
  }

  async upgradeObstacle(version: number): Promise<string> {
    const { folders, versions } = this.#life;
    return (await versions.upgradeObstacle(folders.data, version)) || lackOfRoom(folders);
  }

  upgrade(version: number): Promise<string> {
    const { operations, folders, versions, user } = this.#life;
    return operations.run(async (signal) => {
      const { sessions } = this.#life.mustRunAs('primary');
      const to = await versions.find(version);
      if (to === null) return `PostgreSQL ${version} was not found`;
      const leftBehind = (await sessions.once(LEFT_BEHIND))[0]?.[0] ?? '';
      await this.#life.shutDown();
      await this.#life.configuration.choosePreloaded(false);
      const place = { folders, clusterName: this.#life.mark.clusterName, user };
      const problem = await upgradeData({ ...place, from: this.#life.binaries, to, leftBehind, signal }).then(
        () => '',
        (error: Error) => error.message,
      );
      await (problem === '' ? replaceData(folders) : rm(folders.part, { recursive: true, force: true }));
      await this.#life.start('primary', signal);
      return problem;
    });
  }

  adoptRestored(): Promise<boolean> {
    const { operations, folders } = this.#life;
    return operations.run(async (signal) => {
      this.#life.mustRunAs('primary');
      if (!(await isThere(folders.restored))) return false;
      await this.#life.shutDown();
      await replaceData(folders, folders.restored);
      await this.#life.start('primary', signal);
      return true;
    });
  }

  async ancestorsOf(timeline: number): Promise<readonly Ancestor[]> {
    if (timeline === 1) return [];
    const path = join(this.#life.folders.data, 'pg_wal', historyFileName(timeline));
    const text = await readFile(path, 'utf8').catch((error) => {
      if (errnoOf(error) === 'ENOENT') return '';
      throw error;
    });
    const ancestors = parseHistory(text);
    if (ancestors !== null && ancestors.length > 0) return ancestors;
    throw new FolkmootError('NOT_FOUND', `this server does not know timeline ${timeline}`, 'Ask the primary.');
  }

  async roomForLog(): Promise<number> {
    const space = await volumeSpace(this.#life.folders.root);
    return space === null ? Number.POSITIVE_INFINITY : space.free_bytes + (await logBytes(this.#life.folders));
  }

  async remove(): Promise<void> {
    await this.#life.stop('immediate');
    await this.#life.operations.run(async () => {
      await removeData(this.#life.folders);
      this.#life.become('absent');
    });
  }

  async #makePart(): Promise<void> {
    const { folders, user } = this.#life;
    await rm(folders.part, { recursive: true, force: true });
    await mkdir(folders.part, { mode: 0o700 });
    await giveTo(user, folders.part);
  }
}
