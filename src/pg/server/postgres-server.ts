/**
 * One PostgreSQL server of this node: its files, its processes, its place in the replication. What it promises is said in
 * local-server.ts; docs/internals/postgres.md tells how it works.
 *
 *   absent --initialize, clone--> stopped --start--> starting --> standby --promote--> primary
 *                                    ^                  |            |                    |
 *                                    +---- stopping <---+------------+--------------------+   stop, fence
 *                                             |
 *                                           failed                                            it ended by itself
 *
 * The state is 'stopped', 'absent' or 'failed' only when no process of the server is left.
 */
import { createHash } from 'node:crypto';
import { mkdir, readFile, rm, statfs, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Duplex } from 'node:stream';
import { errnoOf, FolkmootError } from '../../base/errors.ts';
import { type Logger, silentLogger } from '../../base/log.ts';
import { freeSpace } from '../../storage/free-space.ts';
import { receiveBackup } from './base-backup.ts';
import type { Binaries } from './binaries.ts';
import { Configuration, replaceFile } from './configuration.ts';
import { readReplayed, readShutdown, readSystemIdentifier, wasPrimary } from './control-file.ts';
import {
  deleteData,
  isComplete,
  isThere,
  logBytes,
  makePrivate,
  prepareFolders,
  removeData,
  removeOthers,
  replaceData,
  type ServerFolders,
  SOCKET_NAME,
  syncFolder,
  syncTree,
} from './folders.ts';
import { Guardian } from './guardian.ts';
import { InstalledVersions } from './installed-versions.ts';
import {
  type Ancestor,
  type Follow,
  type LocalServer,
  LogMissing,
  NoRoom,
  type Position,
  type Replica,
  type Row,
  type ServerState,
} from './local-server.ts';
import { LEFT_BEHIND, upgradeData } from './major-upgrade.ts';
import { Operations, untilSome } from './operations.ts';
import { Postmaster, pidFileOf } from './postmaster.ts';
import { endProcesses, type ServerMark, titlesOf } from './processes.ts';
import { checkpointAt, makeDatabase, runRewind } from './programs.ts';
import {
  isNotReady,
  oldRuleIsGone,
  primaryPosition,
  promotionIsComplete,
  replayIsComplete,
  replicasOf,
  settingIsRead,
  standbyPosition,
} from './replay.ts';
import { Sessions } from './sessions.ts';
import { tryToStart } from './settings-trial.ts';
import { giveTo, type SystemUser } from './system-user.ts';
import { historyFileName, parseHistory } from './timeline-history.ts';
import { wantedBySlots } from './user-settings.ts';

/** How often a server that is being shut down is looked at. */
const SHUTDOWN_LOOK_MS = 2;

const DROP_SLOTS =
  'SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE NOT active AND NOT temporary';

/** A standby that has replayed all that it has takes connections at once, or never. */
const MUTE_MS = 4_000;
/** Twice the setting wal_retrieve_retry_interval and more, so that it has looked for log again. */
const REPLAYED_MS = 250;
const SHUTDOWN_PATIENCE_MS = 60_000;

/** An outage of a switchover lasts as long: after that a recruiting is faster. */
const STOP_PATIENCE_MS = 5_000;

export interface PostgresServerOptions {
  /** The folder of this server alone; made when it is not there. */
  readonly folder: string;
  readonly binaries: Binaries;
  /** The option --postgres-bin, for the programs of other major versions. */
  readonly binaryFolders?: string | undefined;
  /** As whom it runs; null when this process is not root. */
  readonly user: SystemUser | null;
  readonly logger: Logger;
}

/** What there is while the server runs. */
interface Running {
  readonly postmaster: Postmaster;
  readonly sessions: Sessions;
}

export class PostgresServer implements LocalServer {
  readonly #folders: ServerFolders;
  readonly #versions: InstalledVersions;
  /** Those that fit the data. */
  #binaries: Binaries;
  readonly #user: SystemUser | null;
  readonly #logger: Logger;
  readonly #mark: ServerMark;
  readonly #configuration: Configuration;
  readonly #operations = new Operations();
  readonly #listeners = new Set<() => void>();
  #state: ServerState;
  #failure = '';
  /** The lower settings of a promotion that has not succeeded. */
  #triedToLower = '';
  /** Trials of settings share a folder, so they take turns. */
  readonly #trials = new Operations();
  #running: Running | null = null;
  /** What a standby has that takes no connections: it is found out without them, and no process of it runs after that. */
  #mute: Position | null = null;
  #guardian: Guardian | null = null;
  /** The end that is going on. */
  #ending: Promise<void> | null = null;
  /** The guardian of the server before, which could mistake the next one for it. */
  #releasing: Promise<void> = Promise.resolve();

  /** Prepares the folders and ends what an earlier life has left running. */
  static async open(options: PostgresServerOptions): Promise<PostgresServer> {
    const folders = await prepareFolders(options.folder, options.user);
    const id = createHash('sha256').update(folders.data).digest('hex').slice(0, 8);
    const mark = { dataFolder: folders.data, clusterName: `folkmoot-${id}` };
    await endProcesses(mark);
    const configuration = await Configuration.open(folders, options.user, mark.clusterName, options.binaries);
    const state = (await isComplete(folders)) ? 'stopped' : 'absent';
    return new PostgresServer(options, folders, mark, configuration, state);
  }

  private constructor(
    options: PostgresServerOptions,
    folders: ServerFolders,
    mark: ServerMark,
    configuration: Configuration,
    state: ServerState,
  ) {
    this.#binaries = options.binaries;
    this.#versions = new InstalledVersions(options.binaries, { folder: options.binaryFolders, user: options.user });
    this.#user = options.user;
    this.#logger = options.logger;
    this.#folders = folders;
    this.#mark = mark;
    this.#configuration = configuration;
    this.#state = state;
  }

  get state(): ServerState {
    return this.#state;
  }

  get majorVersion(): number {
    return this.#binaries.majorVersion;
  }

  get failure(): string {
    return this.#failure;
  }

  get socketPath(): string {
    return join(this.#folders.socket, SOCKET_NAME);
  }

  /** Where a standby on this machine finds it (`Follow`). */
  get socketFolder(): string {
    return this.#folders.socket;
  }

  /** The id of the main process; 0 while there is none. */
  get pid(): number {
    return this.#running?.postmaster.pid ?? 0;
  }

  watch(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  exists(): Promise<boolean> {
    return isComplete(this.#folders);
  }

  async systemIdentifier(): Promise<string | null> {
    return (await this.exists()) ? readSystemIdentifier(this.#folders.data) : null;
  }

  initialize(): Promise<void> {
    return this.#operations.run(async (signal) => {
      await this.#mustNotRun();
      if (await this.exists()) throw conflict('there is a database already', 'Remove it first.');
      await this.#makePart();
      await makeDatabase(this.#binaries, this.#folders.part, this.#user, signal);
      await syncTree(this.#folders.part);
      await replaceData(this.#folders);
      this.#become('stopped');
    });
  }

  clone(
    connectTo: () => Duplex,
    label: string,
    onProgress: (bytes: number, total: number) => void = () => undefined,
    mayGiveUp: () => boolean = () => true,
  ): Promise<void> {
    return this.#operations.run(async (signal) => {
      await this.#mustNotRun();
      await this.#makePart();
      const tablespaces = join(this.#folders.tablespaces, String(Date.now()));
      await receiveBackup({
        connect: connectTo,
        label,
        folder: this.#folders.part,
        tablespaces,
        user: this.#user,
        ownVersionFor: async (source) => ((await this.#versions.find(source)) ?? this.#binaries).majorVersion,
        signal,
        onProgress,
        onSize: async (bytes, free) => {
          const needed = bytes * 1.1;
          if (needed <= free) return;
          const hasData = await this.exists();
          if (hasData && !mayGiveUp()) throw new NoRoom(needed, free, true);
          await deleteData(this.#folders);
          await removeOthers(this.#folders.tablespaces, '');
          this.#become('absent');
          // File systems that copy on write may compress, and some count no blocks.
          const space = await freeSpace(this.#folders.root);
          if (space.copiesOnWrite || !Number.isFinite(space.bytes)) return;
          // A copy that cannot fit would only fill the disk that the node's tablets are on, again and again.
          if (!hasData && bytes > free) throw new NoRoom(needed, free, false);
        },
      });
      await replaceData(this.#folders);
      await removeOthers(this.#folders.tablespaces, tablespaces);
      this.#become('stopped');
    });
  }

  rewind(sourceSocketFolder: string): Promise<boolean> {
    return this.#operations.run(async (signal) => {
      await this.#mustNotRun();
      if (!this.#binaries.hasRewind || !(await this.exists())) return false;
      await checkpointAt(join(sourceSocketFolder, SOCKET_NAME), signal);
      await writeFile(this.#folders.rewinding, '');
      await syncFolder(this.#folders.root);
      // What did not stop in order is recovered first, in a mode that knows no standbys.
      await rm(this.#dataFile('standby.signal'), { force: true });
      try {
        const list = ['-D', this.#folders.data, this.#configuration.rewindArgument()];
        const text = await runRewind(this.#binaries, list, sourceSocketFolder, this.#user, signal);
        this.#logger.info({ text }, 'PostgreSQL was rewound');
      } catch (error) {
        signal.throwIfAborted();
        this.#logger.warn({ reason: String(error) }, 'PostgreSQL cannot be rewound');
        this.#become('absent');
        return false;
      }
      await syncTree(this.#folders.data);
      await rm(this.#folders.rewinding);
      await syncFolder(this.#folders.root);
      this.#become('stopped');
      return true;
    });
  }

  startStandby(follow: Follow | null): Promise<void> {
    return this.#operations.run(async (signal) => {
      await this.#mustBeStartable();
      await this.#configuration.setFollow(follow);
      await this.#configuration.setSomeRule();
      await replaceFile(this.#dataFile('standby.signal'), '', this.#user);
      await syncFolder(this.#folders.data);
      await this.#start('standby', signal, follow === null);
    });
  }

  startPrimary(): Promise<void> {
    return this.#operations.run(async (signal) => {
      await this.#mustBeStartable();
      await this.#configuration.setFollow(null);
      await rm(this.#dataFile('standby.signal'), { force: true });
      await syncFolder(this.#folders.data);
      await this.#start('primary', signal);
    });
  }

  follow(follow: Follow | null): Promise<void> {
    return this.#operations.run(async (signal) => {
      if (this.#mute !== null) return this.#followMute(follow, signal);
      const { postmaster, sessions } = this.#mustRunAs('standby');
      if (follow === null && !(await postmaster.isReady())) {
        // It streams, but cannot be asked yet. What it has is found out by a start that follows nobody.
        this.#end('immediate', stopped()).catch(() => undefined);
        await this.#ending;
        throw notReady();
      }
      await this.#configuration.setFollow(follow);
      await postmaster.followsAnew();
      try {
        await this.#signalReload();
        // That it has heard matters only for a cut; a later one waits for whatever it reads now.
        if (follow !== null) {
          void this.#dropSlots(() => sessions.look(DROP_SLOTS));
          return;
        }
        await settingIsRead(sessions, 'primary_conninfo', '', signal);
        await replayIsComplete(sessions, signal);
      } catch (error) {
        throw asNotReady(error);
      }
    });
  }

  async position(): Promise<Position> {
    if (this.#mute !== null) return this.#mute;
    const running = this.#running;
    if (running === null) throw notReady();
    try {
      return await (this.#state === 'primary' ? primaryPosition : standbyPosition)(running.sessions);
    } catch (error) {
      throw asNotReady(error);
    }
  }

  async isRefusedLog(): Promise<boolean> {
    return this.#state === 'standby' && (await this.#running?.postmaster.isRefusedLog()) === true;
  }

  promote(): Promise<Position> {
    return this.#operations.run(async (signal) => {
      await this.#prepareForPromotion(signal);
      const { postmaster, sessions } = this.#running ?? this.#mustRunAs('standby');
      await writeFile(this.#dataFile('promote'), '');
      // Needed as soon as it writes, and a new session costs a process.
      sessions.work('').catch(() => undefined);
      // pg_promote() would look every 100 ms whether it is done.
      postmaster.signal('SIGUSR1');
      await promotionIsComplete(sessions, signal);
      this.#triedToLower = '';
      sessions.endReplication();
      this.#become('primary');
      return primaryPosition(sessions);
    });
  }

  upgradeObstacle(version: number): Promise<string> {
    return this.#versions.upgradeObstacle(this.#folders.data, version);
  }

  upgrade(version: number): Promise<string> {
    return this.#operations.run(async (signal) => {
      const { sessions } = this.#mustRunAs('primary');
      const to = await this.#versions.find(version);
      if (to === null) return `PostgreSQL ${version} was not found`;
      const leftBehind = (await sessions.once(LEFT_BEHIND))[0]?.[0] ?? '';
      await this.#shutDown();
      const place = { folders: this.#folders, clusterName: this.#mark.clusterName, user: this.#user };
      const problem = await upgradeData({ ...place, from: this.#binaries, to, leftBehind, signal }).then(
        () => '',
        (error: Error) => error.message,
      );
      await (problem === '' ? replaceData(this.#folders) : rm(this.#folders.part, { recursive: true, force: true }));
      await this.#start('primary', signal);
      return problem;
    });
  }

  async forkOf(timeline: number): Promise<bigint> {
    const ancestors = await this.ancestorsOf(timeline);
    return ancestors.at(-1)?.end ?? 0n;
  }

  async ancestorsOf(timeline: number): Promise<readonly Ancestor[]> {
    if (timeline === 1) return [];
    const path = join(this.#folders.data, 'pg_wal', historyFileName(timeline));
    const text = await readFile(path, 'utf8').catch((error) => {
      if (errnoOf(error) === 'ENOENT') return '';
      throw error;
    });
    const ancestors = parseHistory(text);
    if (ancestors !== null && ancestors.length > 0) return ancestors;
    throw new FolkmootError('NOT_FOUND', `this server does not know timeline ${timeline}`, 'Ask the primary.');
  }

  setSynchronous(names: readonly string[], k: number): Promise<void> {
    return this.#operations.run(async (signal) => {
      const hadRule = this.#configuration.synchronous !== '';
      await this.#configuration.setSynchronous(names, k);
      if (this.#running === null) return;
      const { sessions } = this.#running;
      await this.#reload('synchronous_standby_names', this.#configuration.synchronous, signal);
      // Whether commits wait at all is told by the checkpointer, which reads the configuration before each checkpoint.
      if (!hadRule && k > 0) await sessions.once('CHECKPOINT');
      if (this.#state === 'primary') await oldRuleIsGone(sessions, signal);
    });
  }

  async trySetting(asked: string, settings: Readonly<Record<string, string>>): Promise<void> {
    await this.#configuration.checkUsers(asked, settings[asked] ?? '');
    const name = asked.toLowerCase().replaceAll("'", "''");
    const waits = `SELECT FROM pg_settings WHERE lower(name) = '${name}' AND context = 'postmaster'`;
    if (this.#running !== null && (await this.#running.sessions.look(waits)).length === 0) return;
    await this.#tryToStart(settings);
  }

  async leaveOutBad(settings: Readonly<Record<string, string>>): Promise<void> {
    if (this.#state !== 'failed' || Object.keys(settings).length === 0) return;
    try {
      await this.#tryToStart(settings);
    } catch (error) {
      if (!(error instanceof FolkmootError && error.code === 'BAD_REQUEST')) throw error;
      this.#logger.error({ reason: error.message }, 'PostgreSQL starts without the settings of users');
      await this.#operations.run(() => this.#configuration.setUsers(wantedBySlots(settings), true));
    }
  }

  #tryToStart(settings: Readonly<Record<string, string>>): Promise<void> {
    const folder = join(this.#folders.root, 'trial');
    const options = { folder, binaries: this.#binaries, user: this.#user, logger: silentLogger };
    return this.#trials.run(() => tryToStart({ ...options, open: () => PostgresServer.open(options) }, settings));
  }

  setSettings(settings: Readonly<Record<string, string>>, isStored = false): Promise<readonly string[]> {
    return this.#operations.run(async (signal) => {
      const before = await this.#configuration.users();
      await this.#configuration.setUsers(settings, isStored);
      if (this.#running === null) return [];
      const { sessions } = this.#running;
      const problem = await this.#problemOfSettings(sessions);
      if (problem !== null) {
        await this.#configuration.restoreUsers(before);
        throw new FolkmootError('BAD_REQUEST', problem, 'Check the name and the value.');
      }
      await this.#reload('primary_conninfo', this.#configuration.conninfo, signal);
      const rows = await sessions.once('SELECT name FROM pg_settings WHERE pending_restart ORDER BY name');
      return rows.map(([name]) => name ?? '');
    });
  }

  query(sql: string, database?: string): Promise<readonly Row[]> {
    const running = this.#running;
    if (running === null) return Promise.reject(notReady());
    return running.sessions.work(sql, database);
  }

  async replication(): Promise<readonly Replica[]> {
    const running = this.#running;
    if (running === null) throw notReady();
    return replicasOf(running.sessions);
  }

  async endOutgrown(): Promise<void> {
    const running = this.#running;
    if (running === null || this.#state !== 'standby') return;
    const [row = []] = await running.sessions.look('SELECT pg_is_wal_replay_paused()');
    if (row[0] !== 't') return;
    // PostgreSQL ends by itself when the replay is resumed.
    if (await running.postmaster.isOutgrown()) await running.sessions.look('SELECT pg_wal_replay_resume()');
  }

  keepLog(bytes: number): Promise<void> {
    return this.#operations.run(async () => {
      if ((await this.#configuration.setKeptLog(bytes)) && this.#running !== null) await this.#signalReload();
    });
  }

  setReadOnly(isReadOnly: boolean): Promise<void> {
    return this.#operations.run(async () => {
      await this.#configuration.setReadOnly(isReadOnly);
      if (this.#running !== null) await this.#signalReload();
    });
  }

  async roomForLog(): Promise<number> {
    const { bavail, blocks, bsize } = await statfs(this.#folders.root);
    return blocks === 0 ? Number.POSITIVE_INFINITY : bavail * bsize + (await logBytes(this.#folders));
  }

  async handOver(): Promise<bigint | null> {
    this.#mustRunAs('primary');
    let hasEnded = false;
    const end = this.stop('fast').finally(() => {
      hasEnded = true;
    });
    // Whoever stops it hears of a failure.
    end.catch(() => undefined);
    const found = await untilSome(
      async () => {
        const isLast = hasEnded;
        const place = await readShutdown(this.#folders.data);
        return place !== null || isLast ? { place } : null;
      },
      // It ends, in one way or another.
      new AbortController().signal,
      SHUTDOWN_LOOK_MS,
    );
    return found.place;
  }

  stop(mode: 'fast' | 'immediate'): Promise<void> {
    if (this.#state === 'failed') this.#failure = '';
    return this.#end(mode);
  }

  fence(): Promise<void> {
    return this.stop('immediate');
  }

  async remove(): Promise<void> {
    await this.fence();
    await this.#operations.run(async () => {
      await removeData(this.#folders);
      this.#become('absent');
    });
  }

  /** One that comes while another one goes on makes it faster when it is stricter, and then shares its end. */
  async #end(mode: 'fast' | 'immediate', reason: Error = stopped()): Promise<void> {
    const idle = this.#operations.interrupt(reason);
    if (this.#running !== null) this.#become('stopping');
    this.#running?.sessions.close();
    if (mode === 'fast') {
      this.#running?.postmaster.signal('SIGINT');
      // A backend that does not end, deep in the kernel or stopped, would hold up the others for ever.
      if (this.#running !== null) await Promise.race([this.#running.postmaster.ended, patience(STOP_PATIENCE_MS)]);
    }
    this.#ending ??= this.#endAll().finally(() => {
      this.#ending = null;
    });
    await this.#ending;
    await idle;
  }

  async #endAll(): Promise<void> {
    const running = this.#running;
    await endProcesses(this.#mark);
    await running?.postmaster.ended;
    const guardian = this.#guardian;
    this.#guardian = null;
    // The server is gone without it, and who waits for that need not wait for a shell.
    if (guardian !== null) this.#releasing = guardian.release();
    this.#running = null;
    const state = (await this.exists()) ? 'stopped' : 'absent';
    this.#become(this.#failure === '' ? state : 'failed');
  }

  async #start(as: 'standby' | 'primary', signal: AbortSignal, isAlone = false): Promise<void> {
    const { postmaster, sessions } = await this.#launch(as, signal, isAlone);
    try {
      const isUp = await this.#untilUsable(postmaster, sessions, as, isAlone, signal);
      if (!isUp) return await this.#askMute(signal);
    } catch (error) {
      // Whoever hears of it finds the server ended.
      if (!signal.aborted) this.#end('immediate', stopped()).catch(() => undefined);
      await this.#ending;
      throw error;
    }
    this.#become(as);
  }

  /** A 'successor' is a standby that takes no connections before its promotion, and so need not match its primary's settings. */
  async #launch(as: 'standby' | 'successor' | 'primary', signal: AbortSignal, isAlone: boolean): Promise<Running> {
    await endProcesses(this.#mark);
    const binaries = (await this.#versions.forData(this.#folders.data)) ?? this.#binaries;
    if (binaries !== this.#binaries) await this.#configuration.useLibrariesOf(binaries);
    this.#binaries = binaries;
    // Its number may belong to another process by now, and PostgreSQL would not start.
    await rm(pidFileOf(this.#folders), { force: true });
    // Temporary folders are cleaned by systems, and `remove` does it too.
    await makePrivate(this.#folders.socket, this.#user);
    await this.#configuration.cleanAutomatic();
    if (as === 'standby') await this.#configuration.learnRequired(this.#failure !== '');
    else await this.#configuration.dropRequired();
    if (as === 'standby' && (await wasPrimary(this.#folders.data))) await writeFile(this.#folders.formerPrimary, '');
    // Users have lowered the setting, without which there are no such slots; PostgreSQL would never start.
    const cannotHave = /logical replication slot .* exists, but wal_level/.test(this.#failure);
    if (cannotHave) await removeOthers(this.#dataFile('pg_replslot'), '');
    if (as === 'standby' && !isAlone) await this.#dropSlots(() => removeOthers(this.#dataFile('pg_replslot'), ''));
    signal.throwIfAborted();
    await this.#guard();
    const list = this.#configuration.arguments();
    if (as === 'successor') list.push('-c', 'hot_standby=off');
    const postmaster = await Postmaster.start(this.#binaries, this.#folders, this.#user, list, signal);
    this.#failure = '';
    const running = { postmaster, sessions: new Sessions(this.socketPath, this.#binaries.majorVersion) };
    this.#running = running;
    this.#become('starting');
    void postmaster.ended.then(() => this.#postmasterEnded(postmaster));
    return running;
  }

  /** False for a standby that follows nobody, has replayed all that it has, and still answers nobody. */
  async #untilUsable(
    postmaster: Postmaster,
    sessions: Sessions,
    as: 'standby' | 'primary',
    isAlone: boolean,
    signal: AbortSignal,
  ): Promise<boolean> {
    if (!isAlone) {
      await this.#untilUp(postmaster, as, false, signal);
      return true;
    }
    const decided = new AbortController();
    const either = AbortSignal.any([signal, decided.signal]);
    const isUp = async (): Promise<boolean> => {
      await this.#untilUp(postmaster, as, true, either);
      // It takes connections when it is consistent, which may be long before the end of what it has.
      await this.#untilReplayed(sessions, either);
      return true;
    };
    const isMute = async (): Promise<boolean> => {
      await untilWaiting(postmaster, MUTE_MS, either);
      return false;
    };
    const answers = [isUp(), isMute()];
    for (const answer of answers) answer.catch(() => undefined);
    try {
      return await Promise.race(answers);
    } finally {
      decided.abort();
    }
  }

  /**
   * It may take no connections as long as transactions of its dead primary are open in its log, or their locks lock everybody out. It writes how
   * far it is when it is shut down: exactly, if it has passed no checkpoint since its start, as in a second one.
   */
  async #askMute(signal: AbortSignal): Promise<void> {
    this.#logger.warn({}, 'this PostgreSQL standby takes no connections before it is promoted or its primary is back');
    await this.#shutDown();
    const { postmaster } = await this.#launch('standby', signal, true);
    await untilWaiting(postmaster, REPLAYED_MS, signal);
    await this.#shutDown();
    const found = await readReplayed(this.#folders.data);
    if (found === null) throw notReady();
    this.#mute = { timeline: found.timeline, received: found.lsn, replayed: found.lsn };
    this.#become('standby');
  }

  /** In order, within an operation. */
  async #shutDown(): Promise<void> {
    const running = this.#running;
    if (running === null) throw stopped();
    this.#become('stopping');
    running.sessions.close();
    running.postmaster.signal('SIGINT');
    await Promise.race([running.postmaster.ended, patience(SHUTDOWN_PATIENCE_MS)]);
    await this.#endAll();
    await this.#releasing;
  }

  /** When it takes connections is seen later: its primary may end before. */
  async #followMute(follow: Follow | null, signal: AbortSignal): Promise<void> {
    if (follow === null) return;
    await this.#configuration.setFollow(follow);
    await this.#launch('standby', signal, false);
    this.#become('standby');
  }

  /**
   * Every primary was a standby before, so settings that standbys must match can fall only here, by a restart. If that
   * fails, the next promotion goes without it.
   */
  async #prepareForPromotion(signal: AbortSignal): Promise<void> {
    const lowered = await this.#configuration.lowered();
    const lowers = this.#state === 'standby' && lowered !== '' && lowered !== this.#triedToLower;
    if (!lowers && this.#mute === null) return;
    if (lowers) {
      this.#triedToLower = lowered;
      this.#logger.info({ lowered }, 'PostgreSQL restarts with lower settings before its promotion');
      if (this.#running !== null) await this.#shutDown();
      await this.#configuration.setFollow(null);
    }
    const { postmaster } = await this.#launch(lowers ? 'successor' : 'standby', signal, true);
    await untilWaiting(postmaster, REPLAYED_MS, signal);
  }

  /** Until it takes connections; or, as a standby that is not consistent yet, streams. */
  async #untilUp(
    postmaster: Postmaster,
    as: 'standby' | 'primary',
    isAlone: boolean,
    signal: AbortSignal,
  ): Promise<void> {
    let looks = 0;
    await untilSome(
      async () => {
        if (await postmaster.isReady()) return true;
        looks += 1;
        // Titles are looked at rarely: for that all processes of the machine are listed.
        if (as === 'primary' || looks % 32 !== 0) return null;
        if (isAlone && (await postmaster.lacksLog())) throw new LogMissing('it is a copy that was not completed');
        if (isAlone) return null;
        if (await postmaster.isRefusedLog()) throw new LogMissing('the primary does not have it any more');
        return titlesOf(this.#mark).some((title) => title.includes('walreceiver streaming')) ? true : null;
      },
      signal,
      4,
    );
  }

  /**
   * For one that follows another server: slots of its time as primary would hold log for ever and, over hot_standby_feedback, the rows that
   * VACUUM may remove. One that follows nobody may be primary again, and keeps them.
   */
  async #dropSlots(drop: () => Promise<unknown>): Promise<void> {
    if (!(await isThere(this.#folders.formerPrimary))) return;
    try {
      await drop();
      await rm(this.#folders.formerPrimary);
    } catch (error) {
      this.#logger.warn({ reason: String(error) }, 'slots of a former primary are left until its next start');
    }
  }

  async #untilReplayed(sessions: Sessions, signal: AbortSignal): Promise<void> {
    await untilSome(
      async () => {
        try {
          await replayIsComplete(sessions, signal);
          return true;
        } catch (error) {
          // When it has ended, the signal says why.
          if (isNotReady(error)) return null;
          throw error;
        }
      },
      signal,
      4,
    );
  }

  /** By itself, unless it was told to. */
  async #postmasterEnded(postmaster: Postmaster): Promise<void> {
    if (this.#running?.postmaster !== postmaster || this.#state === 'stopping') return;
    this.#become('stopping');
    // What is left of it may still acknowledge something.
    const [words] = await Promise.all([postmaster.lastWords(), endProcesses(this.#mark)]);
    this.#failure = words;
    this.#logger.error({ reason: this.#failure }, 'PostgreSQL ended by itself');
    await this.#end('immediate', new FolkmootError('NOT_READY', this.#failure, `Look into ${this.#folders.log}.`));
  }

  /** There is no server without a guardian: one that cannot be started is why the server is not. */
  async #guard(): Promise<void> {
    const guardian = await Guardian.start(this.#mark, this.#user);
    this.#guardian = guardian;
    void guardian.ended.then(() => {
      if (this.#guardian !== guardian) return;
      this.#logger.warn({}, 'the guardian of PostgreSQL ended; another one is started');
      this.#guard().catch((error: unknown) => {
        this.#logger.error({ reason: String(error) }, 'PostgreSQL is stopped: it has no guardian');
        return this.fence();
      });
    });
  }

  async #reload(name: string, value: string, signal: AbortSignal): Promise<void> {
    const { sessions } = await this.#signalReload();
    await settingIsRead(sessions, name, value, signal);
  }

  async #signalReload(): Promise<Running> {
    const running = this.#running;
    if (running === null) throw notReady();
    await this.#configuration.cleanAutomatic();
    running.postmaster.signal('SIGHUP');
    return running;
  }

  /** What PostgreSQL says about the file of the users' settings, which it has not taken yet. */
  async #problemOfSettings(sessions: Sessions): Promise<string | null> {
    const file = this.#configuration.usersFile.replaceAll("'", "''");
    const rows = await sessions.once(
      `SELECT f.name, f.error FROM pg_file_settings f LEFT JOIN pg_settings s ON s.name = f.name
        WHERE f.error IS NOT NULL AND f.sourcefile = '${file}' AND s.context IS DISTINCT FROM 'postmaster'`,
    );
    const [row] = rows;
    return row === undefined ? null : `PostgreSQL does not take the setting ${row[0]}: ${row[1]}`;
  }

  async #makePart(): Promise<void> {
    await rm(this.#folders.part, { recursive: true, force: true });
    await mkdir(this.#folders.part, { mode: 0o700 });
    await giveTo(this.#user, this.#folders.part);
  }

  #dataFile(name: string): string {
    return join(this.#folders.data, name);
  }

  #become(state: ServerState): void {
    if (state !== 'standby') this.#mute = null;
    if (this.#state === state) return;
    this.#state = state;
    for (const listener of [...this.#listeners]) listener();
  }

  async #mustNotRun(): Promise<void> {
    await this.#ending;
    await this.#releasing;
    if (this.#running !== null) throw conflict('the PostgreSQL server of this node runs', 'Stop it first.');
  }

  async #mustBeStartable(): Promise<void> {
    await this.#mustNotRun();
    if (!(await this.exists())) throw conflict('this node has no complete database', 'Clone it from another node.');
  }

  #mustRunAs(state: ServerState): Running {
    if (this.#running !== null && this.#state === state) return this.#running;
    throw conflict(`the PostgreSQL server of this node is ${this.#state}, not ${state}`, 'Try again.');
  }
}

/** Until it has found no more log for so long. */
async function untilWaiting(postmaster: Postmaster, duration_ms: number, signal: AbortSignal): Promise<void> {
  await untilSome(async () => ((await postmaster.waitsFor_ms()) >= duration_ms ? true : null), signal, 100);
}

function patience(duration_ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, duration_ms).unref());
}

function stopped(): FolkmootError {
  return conflict('the PostgreSQL server of this node was stopped meanwhile', 'Start it again.');
}

function conflict(text: string, cure: string): FolkmootError {
  return new FolkmootError('CONFLICT', text, cure);
}

function asNotReady(error: unknown): unknown {
  return isNotReady(error) ? notReady(error) : error;
}

function notReady(cause?: unknown): FolkmootError {
  return new FolkmootError('NOT_READY', 'the PostgreSQL server of this node takes no connections yet', 'Try again.', {
    cause,
  });
}
