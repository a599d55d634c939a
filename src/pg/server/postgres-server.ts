/**
 * One PostgreSQL server of this node, and its role in replication. Its processes are in server-life.ts, its files in
 * server-data.ts, its settings in server-settings.ts. The contract is in local-server.ts; docs/internals/postgres.md
 * explains how it works.
 */
import { createHash } from 'node:crypto';
import { rm, writeFile } from 'node:fs/promises';
import { type Logger, silentLogger } from '../../base/log.ts';
import type { Binaries } from './binaries.ts';
import { Configuration, replaceFile } from './configuration.ts';
import { readShutdown, readSystemIdentifier } from './control-file.ts';
import { isComplete, prepareFolders, type ServerFolders, syncFolder } from './folders.ts';
import { InstalledVersions } from './installed-versions.ts';
import type {
  Ancestor,
  Follow,
  LocalServer,
  PendingSettings,
  Position,
  Replica,
  Row,
  ServerState,
  Slot,
  StopMode,
} from './local-server.ts';
import { untilSome } from './operations.ts';
import { disableOutsideWork, MAY_HAVE_OUTSIDE_WORK, WHY_DISABLED } from './outside-work.ts';
import { endProcesses } from './processes.ts';
import { endOfRecord } from './record-end.ts';
import { primaryPosition, promotionIsComplete, replicasOf, retriesRecord, standbyPosition } from './replay.ts';
import { ServerData } from './server-data.ts';
import { asNotReady, notReady } from './server-errors.ts';
import { ServerLife } from './server-life.ts';
import { LogForwarder, type LogSink } from './server-log/forwarder.ts';
import { ServerSettings } from './server-settings.ts';
import { DROP_SLOTS, keepMemberSlots, logicalSlots, WAL_LEVEL } from './slots.ts';
import { isCutSoon, REPLAYED_MS, untilCut, untilWaiting } from './start-watch.ts';
import type { SystemUser } from './system-user.ts';

/** How often a server that is being shut down is looked at. */
const SHUTDOWN_LOOK_MS = 2;

export interface PostgresServerOptions {
  /** The folder of this server alone; made when it is not there. */
  readonly folder: string;
  readonly binaries: Binaries;
  /** The option --postgres-bin, for the programs of other major versions. */
  readonly binaryFolders?: string | undefined;
  /** As whom it runs; null when this process is not root. */
  readonly user: SystemUser | null;
  readonly logger: Logger;
  /** Where the entries of the server's own log go, besides its file. */
  readonly logSink?: LogSink | undefined;
}

/** What it takes to recover a backup beside a server. */
export interface RecoveryPlace {
  readonly folders: ServerFolders;
  readonly binaries: Binaries;
  readonly user: SystemUser | null;
}

export class PostgresServer implements LocalServer {
  readonly #life: ServerLife;
  readonly #data: ServerData;
  readonly #settings: ServerSettings;

  /** Prepares the folders and ends what an earlier life has left running. */
  static async open(options: PostgresServerOptions): Promise<PostgresServer> {
    const folders = await prepareFolders(options.folder, options.user);
    const id = createHash('sha256').update(folders.data).digest('hex').slice(0, 8);
    const mark = { dataFolder: folders.data, clusterName: `folkmoot-${id}` };
    await endProcesses(mark);
    const configuration = await Configuration.open(folders, options.user, mark.clusterName, options.binaries);
    const state = (await isComplete(folders)) ? 'stopped' : 'absent';
    const versions = new InstalledVersions(options.binaries, { folder: options.binaryFolders, user: options.user });
    const forwarder = await LogForwarder.open(folders.log, options.logSink);
    return new PostgresServer(new ServerLife({ ...options, folders, versions, mark, configuration, forwarder }, state));
  }

  private constructor(life: ServerLife) {
    this.#life = life;
    this.#data = new ServerData(life);
    this.#settings = new ServerSettings(life, (folder) =>
      PostgresServer.open({ folder, binaries: life.binaries, user: life.user, logger: silentLogger }),
    );
  }

  get state(): ServerState {
    return this.#life.state;
  }

  get majorVersion(): number {
    return this.#life.binaries.majorVersion;
  }

  get failure(): string {
    return this.#life.failure;
  }

  get socketPath(): string {
    return this.#life.socketPath;
  }

  /** Where a standby on this machine finds it (`Follow`). */
  get socketFolder(): string {
    return this.#life.folders.socket;
  }

  /** The id of the main process; 0 while there is none. */
  get pid(): number {
    return this.#life.running?.postmaster.pid ?? 0;
  }

  watch(listener: () => void): () => void {
    return this.#life.watch(listener);
  }

  stop(mode: StopMode): Promise<void> {
    return this.#life.stop(mode);
  }

  fence(): Promise<void> {
    return this.stop('immediate');
  }

  // Data.

  exists(): Promise<boolean> {
    return this.#life.exists();
  }

  async systemIdentifier(): Promise<string | null> {
    return (await this.#life.exists()) ? readSystemIdentifier(this.#life.folders.data) : null;
  }

  upgradeObstacle(version: number): Promise<string> {
    return this.#data.upgradeObstacle(version);
  }

  async forkOf(timeline: number): Promise<bigint> {
    const ancestors = await this.ancestorsOf(timeline);
    return ancestors.at(-1)?.end ?? 0n;
  }

  ancestorsOf(timeline: number): Promise<readonly Ancestor[]> {
    return this.#data.ancestorsOf(timeline);
  }

  initialize(): Promise<void> {
    return this.#data.initialize();
  }

  clone(...request: Parameters<ServerData['clone']>): Promise<void> {
    return this.#data.clone(...request);
  }

  rewind(sourceSocketFolder: string): Promise<boolean> {
    return this.#data.rewind(sourceSocketFolder);
  }

  upgrade(version: number): Promise<string> {
    return this.#data.upgrade(version);
  }

  adoptRestored(): Promise<boolean> {
    return this.#data.adoptRestored();
  }

  get place(): Omit<RecoveryPlace, 'binaries'> {
    return this.#life;
  }

  /** Null when this machine lacks that major version. */
  async placeFor(version: number): Promise<RecoveryPlace | null> {
    const { folders, user, versions } = this.#life;
    const binaries = await versions.find(version);
    return binaries && { folders, binaries, user };
  }

  roomForLog(): Promise<number> {
    return this.#data.roomForLog();
  }

  remove(): Promise<void> {
    return this.#data.remove();
  }

  // Settings.

  setSynchronous(names: readonly string[], k: number): Promise<void> {
    return this.#settings.setSynchronous(names, k);
  }

  trySetting(asked: string, settings: Readonly<Record<string, string>>): Promise<void> {
    return this.#settings.trySetting(asked, settings);
  }

  leaveOutBad(settings: Readonly<Record<string, string>>): Promise<void> {
    return this.#settings.leaveOutBad(settings);
  }

  setSettings(settings: Readonly<Record<string, string>>, isStored = false): Promise<readonly string[]> {
    return this.#settings.setSettings(settings, isStored);
  }

  get pending(): readonly string[] {
    return this.#life.running?.pending ?? [];
  }

  pendingSettings(): Promise<PendingSettings> {
    return this.#settings.pending();
  }

  keepLog(bytes: number, slot_bytes?: number): Promise<void> {
    return this.#settings.keepLog(bytes, slot_bytes);
  }

  copySlots(through: string): Promise<void> {
    return this.#settings.copySlots(through);
  }

  setReadOnly(isReadOnly: boolean): Promise<void> {
    return this.#settings.setReadOnly(isReadOnly);
  }

  // Replication.

  startStandby(follow: Follow | null): Promise<void> {
    return this.#life.operations.run(async (signal) => {
      await this.#prepareStandby(follow);
      await this.#life.start('standby', signal, follow === null);
    });
  }

  startDormant(): Promise<bigint | null> {
    return this.#life.operations.run(async (signal) => {
      const shutdown = await readShutdown(this.#life.folders.data);
      const lsn = shutdown && (await endOfRecord(this.#life.dataFile('pg_wal'), shutdown));
      if (shutdown === null || lsn === null) return null;
      await this.#prepareStandby(null);
      signal.throwIfAborted();
      this.#life.becomeMute({ ...shutdown, lsn });
      return lsn;
    });
  }

  startPrimary(): Promise<void> {
    return this.#life.operations.run((signal) => this.#startPrimary(signal));
  }

  follow(follow: Follow | null): Promise<void> {
    return this.#life.operations.run(async (signal) => {
      if (this.#life.mute !== null) return this.#followMute(follow, signal);
      const { postmaster, sessions } = this.#life.mustRunAs('standby');
      if (follow === null && !(await postmaster.isReady())) {
        // It streams, but cannot be asked yet. What it has is found out by a start that follows nobody.
        await this.#life.abort();
        throw notReady();
      }
      await this.#life.configuration.setFollow(follow);
      await postmaster.followsAnew();
      try {
        await this.#life.signalReload();
        // That it has heard matters only for a cut; a later one waits for whatever it reads now.
        if (follow !== null) {
          void this.#life.dropSlots(() => sessions.look(DROP_SLOTS));
          return;
        }
        if (!(await untilCut(postmaster, sessions, signal))) await this.#life.askMute(signal);
      } catch (error) {
        throw asNotReady(error);
      }
    });
  }

  tryCut(): Promise<boolean> {
    return this.#life.operations.run(async (signal) => {
      if (this.#life.mute !== null) return false;
      const { postmaster, sessions } = this.#life.mustRunAs('standby');
      if (!(await postmaster.isReady())) return false;
      await this.#life.configuration.setFollow(null);
      await postmaster.followsAnew();
      await this.#life.signalReload();
      return await isCutSoon(sessions, signal);
    });
  }

  async position(): Promise<Position> {
    if (this.#life.mute !== null) return this.#life.mute;
    const running = this.#life.running;
    if (running === null || (await this.#isTooEarlyToAsk())) throw notReady();
    try {
      return await (this.#life.state === 'primary' ? primaryPosition : standbyPosition)(running.sessions);
    } catch (error) {
      throw asNotReady(error);
    }
  }

  async makesProgress(): Promise<boolean> {
    const { running, state } = this.#life;
    return running === null || running.pulse.beats(state === 'standby' || state === 'primary');
  }

  async isRefusedLog(): Promise<boolean> {
    return this.#life.state === 'standby' && (await this.#life.running?.postmaster.isRefusedLog()) === true;
  }

  async retriesRecord(): Promise<boolean> {
    const { running, configuration } = this.#life;
    if (running === null || !this.#isReplaying || configuration.conninfo === '') return false;
    const { postmaster, sessions } = running;
    // One that is not consistent cannot be asked.
    if (await this.#isTooEarlyToAsk()) return postmaster.hasRetried();
    return retriesRecord(sessions).catch(async () => !(await postmaster.isReady()) && postmaster.hasRetried());
  }

  /** Of the servers that start only one that follows is asked, and not before it takes connections: it logs each attempt. */
  async #isTooEarlyToAsk(): Promise<boolean> {
    const { state, running } = this.#life;
    return state === 'starting' && !(this.#isReplaying && (await running?.postmaster.isReady()));
  }

  /** A copy is still starting while it catches up. */
  get #isReplaying(): boolean {
    const { state, configuration } = this.#life;
    return state === 'standby' || (state === 'starting' && configuration.conninfo !== '');
  }

  promote({ disablesOutsideWork } = { disablesOutsideWork: false }): Promise<Position> {
    return this.#life.operations.run(async (signal) => {
      const life = this.#life;
      if (!disablesOutsideWork || !(await this.#mayHaveOutsideWork())) return this.#promote(signal);
      life.holdsOutsideWork = true;
      try {
        await this.#promote(signal);
        const statements = await disableOutsideWork((sql, database) => this.query(sql, database));
        if (statements.length > 0) life.logger.warn({ statements }, WHY_DISABLED);
        await life.shutDown();
      } finally {
        life.holdsOutsideWork = false;
      }
      await this.#startPrimary(signal);
      return this.position();
    });
  }

  /** A standby that takes no connections cannot say. */
  async #mayHaveOutsideWork(): Promise<boolean> {
    const rows = await this.#life.running?.sessions.look(MAY_HAVE_OUTSIDE_WORK).catch(() => undefined);
    return rows?.length !== 0;
  }

  async #promote(signal: AbortSignal): Promise<Position> {
    const isDormant = this.#life.mute !== null && (await readShutdown(this.#life.folders.data)) !== null;
    if (isDormant) {
      await this.#startPrimary(signal);
      return this.position();
    }
    await this.#prepareForPromotion(signal);
    const { postmaster, sessions } = this.#life.running ?? this.#life.mustRunAs('standby');
    await writeFile(this.#life.dataFile('promote'), '');
    // Needed as soon as it writes, and a new session costs a process.
    sessions.work('').catch(() => undefined);
    // pg_promote() would look every 100 ms whether it is done.
    postmaster.signal('SIGUSR1');
    await promotionIsComplete(sessions, signal);
    this.#life.configuration.order.promoted();
    sessions.endReplication();
    this.#life.become('primary');
    this.#settings.dropStandbyTimers();
    return primaryPosition(sessions);
  }

  query(sql: string, database?: string): Promise<readonly Row[]> {
    const running = this.#life.running;
    if (running === null) return Promise.reject(notReady());
    return running.sessions.work(sql, database);
  }

  /** A question that waits for no other, and holds none up. No rows while the server does not run. */
  async inspect(sql: string): Promise<readonly Row[]> {
    return (await this.#life.running?.sessions.inspect(sql)) ?? [];
  }

  async replication(): Promise<readonly Replica[]> {
    const running = this.#life.running;
    if (running === null) throw notReady();
    return replicasOf(running.sessions);
  }

  async slots(): Promise<readonly Slot[]> {
    const running = this.#life.running;
    if (running === null) throw notReady();
    return logicalSlots(running.sessions);
  }

  async walLevel(): Promise<string> {
    const running = this.#life.running;
    if (running === null) throw notReady();
    return (await running.sessions.look(`SELECT ${WAL_LEVEL}`))[0]?.[0] ?? '';
  }

  async keepMemberSlots(names: readonly string[]): Promise<readonly string[]> {
    return keepMemberSlots(this.#life.mustRunAs('primary').sessions, names);
  }

  async endOutgrown(): Promise<void> {
    const running = this.#life.running;
    if (running === null || !this.#isReplaying) return;
    const [row = []] = await running.sessions.look('SELECT pg_is_wal_replay_paused()');
    if (row[0] !== 't') return;
    // PostgreSQL ends by itself when the replay is resumed.
    if (await running.postmaster.isOutgrown()) await running.sessions.look('SELECT pg_wal_replay_resume()');
  }

  async handOver(): Promise<bigint | null> {
    this.#life.mustRunAs('primary');
    let hasEnded = false;
    const end = this.stop('fast').finally(() => {
      hasEnded = true;
    });
    // Whoever stops it hears of a failure.
    end.catch(() => undefined);
    const found = await untilSome(
      async () => {
        const isLast = hasEnded;
        const place = await readShutdown(this.#life.folders.data);
        return place !== null || isLast ? { place } : null;
      },
      // It ends, in one way or another.
      new AbortController().signal,
      SHUTDOWN_LOOK_MS,
    );
    return found.place?.lsn ?? null;
  }

  async #prepareStandby(follow: Follow | null): Promise<void> {
    const { folders, configuration, user } = this.#life;
    await this.#life.mustBeStartable();
    await configuration.setFollow(follow);
    await configuration.setSomeRule();
    await replaceFile(this.#life.dataFile('standby.signal'), '', user);
    await syncFolder(folders.data);
  }

  async #startPrimary(signal: AbortSignal): Promise<void> {
    const { folders, configuration } = this.#life;
    await this.#life.mustBeStartable();
    await configuration.setFollow(null);
    await rm(this.#life.dataFile('standby.signal'), { force: true });
    await syncFolder(folders.data);
    await this.#life.start('primary', signal);
  }

  /** When it takes connections is seen later: its primary may end before. */
  async #followMute(follow: Follow | null, signal: AbortSignal): Promise<void> {
    if (follow === null) return;
    await this.#life.configuration.setFollow(follow);
    await this.#life.launch('standby', signal, false);
    this.#life.become('standby');
  }

  /**
   * Every primary was a standby before, so settings that standbys must match can fall only here, by a restart. If that
   * fails, the next promotion goes without it.
   */
  async #prepareForPromotion(signal: AbortSignal): Promise<void> {
    const { configuration, logger } = this.#life;
    const wanted = await configuration.wanted();
    const lowered = this.#life.state === 'standby' ? configuration.order.tryToLower(wanted) : '';
    const lowers = lowered !== '';
    const restarts = lowers || this.#life.holdsOutsideWork;
    if (!restarts && this.#life.mute === null) return;
    if (lowers) logger.info({ lowered }, 'PostgreSQL restarts with lower settings before its promotion');
    if (restarts) {
      if (this.#life.running !== null) await this.#life.shutDown();
      await configuration.setFollow(null);
    }
    const { postmaster } = await this.#life.launch(lowers ? 'successor' : 'standby', signal, true);
    await untilWaiting(postmaster, REPLAYED_MS, signal);
  }
}
