/**
 * The state and the processes of one PostgreSQL server.
 *
 *   absent --initialize, clone--> stopped --start--> starting --> standby --promote--> primary
 *                                    ^                  |            |                    |
 *                                    +---- stopping <---+------------+--------------------+   stop, fence
 *                                             |
 *                                           failed                                            it ended by itself
 *
 * The state is 'stopped', 'absent' or 'failed' only when no process of the server is left.
 */
import { chmod, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { isThere } from '../../base/absence.ts';
import { FolkmootError } from '../../base/errors.ts';
import type { Logger } from '../../base/log.ts';
import type { Binaries } from './binaries.ts';
import { untilCaughtUp } from './catch-up.ts';
import type { Configuration } from './configuration.ts';
import { type LogPlace, readReplayed, wasPrimary } from './control-file.ts';
import { isComplete, makePrivate, removeOthers, type ServerFolders, SOCKET_NAME } from './folders.ts';
import { completeForkSegments } from './fork-segments.ts';
import { Guardian } from './guardian.ts';
import type { InstalledVersions } from './installed-versions.ts';
import type { Position, ServerState, StopMode } from './local-server.ts';
import type { LogStream } from './log-stream.ts';
import { Operations } from './operations.ts';
import { NO_OUTSIDE_WORK } from './outside-work.ts';
import { Postmaster, pidFileOf } from './postmaster.ts';
import { endProcesses, type ServerMark } from './processes.ts';
import { Pulse } from './pulse.ts';
import { conflict, notReady, stopped } from './server-errors.ts';
import { LINE_PREFIX } from './server-log/entries.ts';
import type { LogForwarder } from './server-log/forwarder.ts';
import { Sessions } from './sessions.ts';
import { REPLAYED_MS, untilUsable, untilWaiting } from './start-watch.ts';
import type { SystemUser } from './system-user.ts';

const SHUTDOWN_PATIENCE_MS = 60_000;

/** An outage of a switchover lasts as long: after that a recruiting is faster. */
const STOP_PATIENCE_MS = 5_000;

export interface ServerParts {
  readonly folders: ServerFolders;
  readonly versions: InstalledVersions;
  readonly binaries: Binaries;
  readonly user: SystemUser | null;
  readonly logger: Logger;
  readonly mark: ServerMark;
  readonly configuration: Configuration;
  /** Null when the server's log stays in its file. */
  readonly forwarder: LogForwarder | null;
}

/** What there is while the server runs. */
export interface Running {
  readonly postmaster: Postmaster;
  readonly sessions: Sessions;
  readonly pulse: Pulse;
  /** What it was started with, as `Configuration.chosen` gave it. */
  readonly settings: ReadonlyMap<string, string>;
  /** As in `LocalServer`. */
  pending: readonly string[];
}

export class ServerLife {
  readonly folders: ServerFolders;
  readonly versions: InstalledVersions;
  /** Those that fit the data. */
  #binaries: Binaries;
  readonly user: SystemUser | null;
  readonly logger: Logger;
  readonly mark: ServerMark;
  readonly configuration: Configuration;
  /** Whatever changes the server runs in here, and is interrupted when the server ends. */
  readonly operations = new Operations();
  /** A server that is launched meanwhile runs no subscription, and no job of pg_cron. */
  holdsOutsideWork = false;
  readonly #listeners = new Set<() => void>();
  readonly #forwarder: LogForwarder | null;
  #state: ServerState;
  #failure = '';
  #running: Running | null = null;
  /** What a standby has that takes no connections: it is found out without them, and no process of it runs after that. */
  #mute: Position | null = null;
  #guardian: Guardian | null = null;
  /** From a clone until its first start is over. */
  #logStream: LogStream | null = null;
  /** The end that is going on. */
  #ending: Promise<void> | null = null;
  /** The guardian of the server before, which could mistake the next one for it. */
  #releasing: Promise<void> = Promise.resolve();

  constructor(parts: ServerParts, state: ServerState) {
    this.folders = parts.folders;
    this.versions = parts.versions;
    this.#binaries = parts.binaries;
    this.user = parts.user;
    this.logger = parts.logger;
    this.mark = parts.mark;
    this.configuration = parts.configuration;
    this.#forwarder = parts.forwarder;
    this.#state = state;
  }

  get state(): ServerState {
    return this.#state;
  }

  get failure(): string {
    return this.#failure;
  }

  get binaries(): Binaries {
    return this.#binaries;
  }

  get running(): Running | null {
    return this.#running;
  }

  get mute(): Position | null {
    return this.#mute;
  }

  get socketPath(): string {
    return join(this.folders.socket, SOCKET_NAME);
  }

  watch(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  exists(): Promise<boolean> {
    return isComplete(this.folders);
  }

  /** Within an operation. Closes the one before. */
  async setLogStream(stream: LogStream | null): Promise<void> {
    const before = this.#logStream;
    this.#logStream = stream;
    await before?.close().catch((error: unknown) => this.logger.warn({ error }, 'the log of a copy was not removed'));
  }

  stop(mode: StopMode): Promise<void> {
    if (this.#state === 'failed') this.#failure = '';
    return this.#end(mode);
  }

  /** As `stop`, from within an operation, which cannot wait for its own end. */
  async abort(): Promise<void> {
    this.#end('immediate', stopped()).catch(() => undefined);
    await this.#ending;
  }

  /** One that comes while another one goes on makes it faster when it is stricter, and then shares its end. */
  async #end(mode: StopMode, reason: Error = stopped()): Promise<void> {
    const forwarded = this.#forwarder?.idle;
    void this.operations.interrupt(reason);
    // After the interrupted ones, of which a clone may still leave a stream.
    const idle = this.operations.run(() => this.setLogStream(null)).catch(() => undefined);
    if (this.#running !== null) this.become('stopping');
    this.#running?.sessions.close();
    if (mode !== 'immediate') {
      const timeout_ms = mode === 'clean' ? SHUTDOWN_PATIENCE_MS : STOP_PATIENCE_MS;
      this.#running?.postmaster.signal('SIGINT');
      // A backend that does not end, deep in the kernel or stopped, would hold up the others for ever.
      if (this.#running !== null) await Promise.race([this.#running.postmaster.ended, patience(timeout_ms)]);
    }
    this.#ending ??= this.#endAll().finally(() => {
      this.#ending = null;
    });
    await this.#ending;
    await idle;
    // The node may exit next. A fence does not wait for the log.
    if (mode !== 'immediate') await forwarded;
  }

  async #endAll(): Promise<void> {
    const running = this.#running;
    await endProcesses(this.mark);
    await running?.postmaster.ended;
    const guardian = this.#guardian;
    this.#guardian = null;
    // The server is gone without it, and who waits for that need not wait for a shell.
    if (guardian !== null) this.#releasing = guardian.release();
    this.#running = null;
    // The server has ended whatever the disk says, and who acts on its data asks again.
    const state = (await this.exists().catch(() => true)) ? 'stopped' : 'absent';
    this.become(this.#failure === '' ? state : 'failed');
  }

  async start(as: 'standby' | 'primary', signal: AbortSignal, isAlone = false): Promise<void> {
    if (isAlone || as === 'primary') await this.setLogStream(null);
    const { postmaster, sessions } = await this.launch(as, signal, isAlone);
    try {
      const stream = this.#logStream;
      if (stream !== null) {
        await untilCaughtUp(
          { stream, logFolder: this.dataFile('pg_wal'), postmaster, sessions, mark: this.mark },
          signal,
        );
        await postmaster.followsAnew();
        await this.setLogStream(null);
      }
      const isUp = await untilUsable(postmaster, this.mark, sessions, as, isAlone, signal);
      if (!isUp) return await this.askMute(signal);
    } catch (error) {
      // Whoever hears of it finds the server ended.
      if (!signal.aborted) this.#end('immediate', stopped()).catch(() => undefined);
      await this.#ending;
      throw error;
    }
    this.become(as);
  }

  /** A 'successor' is a standby that takes no connections before its promotion, and so need not match its primary's settings. */
  async launch(as: 'standby' | 'successor' | 'primary', signal: AbortSignal, isAlone: boolean): Promise<Running> {
    await endProcesses(this.mark);
    const binaries = (await this.versions.forData(this.folders.data)) ?? this.#binaries;
    if (binaries !== this.#binaries) await this.configuration.usePrograms(binaries);
    this.#binaries = binaries;
    // Its number may belong to another process by now, and PostgreSQL would not start.
    await rm(pidFileOf(this.folders), { force: true });
    // Temporary folders are cleaned by systems, and `remove` does it too.
    await makePrivate(this.folders.socket, this.user);
    // Kubernetes gives a volume's group write access at each mount, with which PostgreSQL refuses to start.
    await chmod(this.folders.data, 0o700).catch(() => undefined);
    await this.configuration.cleanAutomatic();
    await this.configuration.choosePreloaded();
    await this.configuration.setTimersOf(as === 'primary' ? 'primary' : 'standby');
    if (as === 'standby') await this.configuration.learnRequired(this.#failure !== '');
    else await this.configuration.dropRequired();
    if (as === 'standby' && (await wasPrimary(this.folders.data))) await writeFile(this.folders.formerPrimary, '');
    if (as !== 'primary') await completeForkSegments(this.dataFile('pg_wal'));
    // Users have lowered the setting, without which there are no such slots; PostgreSQL would never start.
    const cannotHave = /logical replication slot .* exists, but wal_level/.test(this.#failure);
    if (cannotHave) await removeOthers(this.dataFile('pg_replslot'), '');
    if (as === 'standby' && !isAlone) await this.dropSlots(() => removeOthers(this.dataFile('pg_replslot'), ''));
    const settings = await this.configuration.chosen();
    const pending = this.configuration.order.differing(await this.configuration.wanted());
    signal.throwIfAborted();
    await this.#guard();
    const list = this.configuration.arguments();
    if (as === 'successor') list.push('-c', 'hot_standby=off');
    if (this.holdsOutsideWork) list.push(...NO_OUTSIDE_WORK.flatMap((setting) => ['-c', setting]));
    const forwarder = this.#forwarder;
    if (forwarder !== null) list.push('-c', `log_line_prefix=${LINE_PREFIX}`);
    const postmaster = await Postmaster.start(this.#binaries, this.folders, this.user, list, signal, forwarder?.rotate);
    forwarder?.forwardUntil(postmaster.ended);
    this.#failure = '';
    const sessions = new Sessions(this.socketPath, this.#binaries.majorVersion);
    const pulse = new Pulse(this.socketPath, postmaster.pid, sessions);
    const running = { postmaster, sessions, pulse, settings, pending };
    this.#running = running;
    this.become('starting');
    void postmaster.ended.then(() => this.#postmasterEnded(postmaster));
    return running;
  }

  /**
   * It may take no connections as long as transactions of its dead primary are open in its log, or their locks lock everybody out. It writes how
   * far it is when it is shut down: exactly, if it has passed no checkpoint since its start, as in a second one.
   */
  async askMute(signal: AbortSignal): Promise<void> {
    this.logger.warn({}, 'this PostgreSQL standby takes no connections before it is promoted or its primary is back');
    await this.shutDown();
    const { postmaster } = await this.launch('standby', signal, true);
    await untilWaiting(postmaster, REPLAYED_MS, signal);
    await this.shutDown();
    const found = await readReplayed(this.folders.data);
    if (found === null) throw notReady();
    this.becomeMute(found);
  }

  /** A standby without processes, which has the log up to there. */
  becomeMute({ lsn, timeline }: LogPlace): void {
    this.#mute = { timeline, received: lsn, replayed: lsn };
    this.become('standby');
  }

  /** In order, within an operation. */
  async shutDown(): Promise<void> {
    const running = this.#running;
    if (running === null) throw stopped();
    this.become('stopping');
    running.sessions.close();
    running.postmaster.signal('SIGINT');
    await Promise.race([running.postmaster.ended, patience(SHUTDOWN_PATIENCE_MS)]);
    await this.#endAll();
    await this.#releasing;
  }

  /**
   * For one that follows another server: slots of its time as primary would hold log for ever and, over hot_standby_feedback, the rows that
   * VACUUM may remove. One that follows nobody may be primary again, and keeps them.
   */
  async dropSlots(drop: () => Promise<unknown>): Promise<void> {
    if (!(await isThere(this.folders.formerPrimary))) return;
    try {
      await drop();
      await rm(this.folders.formerPrimary);
    } catch (error) {
      this.logger.warn({ reason: String(error) }, 'slots of a former primary are left until its next start');
    }
  }

  /** By itself, unless it was told to. */
  async #postmasterEnded(postmaster: Postmaster): Promise<void> {
    if (this.#running?.postmaster !== postmaster || this.#state === 'stopping') return;
    this.become('stopping');
    // What is left of it may still acknowledge something.
    const [words] = await Promise.all([postmaster.lastWords(), endProcesses(this.mark)]);
    this.#failure = words;
    this.logger.error({ reason: this.#failure }, 'PostgreSQL ended by itself');
    await this.#end('immediate', new FolkmootError('NOT_READY', this.#failure, `Look into ${this.folders.log}.`));
  }

  /** There is no server without a guardian: one that cannot be started is why the server is not. */
  async #guard(): Promise<void> {
    const guardian = await Guardian.start(this.mark, this.user);
    this.#guardian = guardian;
    void guardian.ended.then(() => {
      if (this.#guardian !== guardian) return;
      this.logger.warn({}, 'the guardian of PostgreSQL ended; another one is started');
      this.#guard().catch((error: unknown) => {
        this.logger.error({ reason: String(error) }, 'PostgreSQL is stopped: it has no guardian');
        return this.stop('immediate');
      });
    });
  }

  async signalReload(): Promise<Running> {
    const running = this.#running;
    if (running === null) throw notReady();
    await this.configuration.cleanAutomatic();
    running.postmaster.signal('SIGHUP');
    return running;
  }

  dataFile(name: string): string {
    return join(this.folders.data, name);
  }

  become(state: ServerState): void {
    if (state !== 'standby') this.#mute = null;
    if (this.#state === state) return;
    this.#state = state;
    for (const listener of [...this.#listeners]) listener();
  }

  async mustNotRun(): Promise<void> {
    await this.#ending;
    await this.#releasing;
    if (this.#running !== null) throw conflict('the PostgreSQL server of this node runs', 'Stop it first.');
  }

  async mustBeStartable(): Promise<void> {
    await this.mustNotRun();
    if (!(await this.exists())) throw conflict('this node has no complete database', 'Clone it from another node.');
  }

  mustRunAs(state: ServerState): Running {
    if (this.#running !== null && this.#state === state) return this.#running;
    throw conflict(`the PostgreSQL server of this node is ${this.#state}, not ${state}`, 'Try again.');
  }
}

function patience(duration_ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, duration_ms).unref());
}
