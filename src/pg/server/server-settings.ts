/** Changes a server's settings, running or not. The contract of each operation is in local-server.ts. */
import { join } from 'node:path';
import { FolkmootError } from '../../base/errors.ts';
import { withoutMark } from '../../postgres-rules/defaults.ts';
import type { LocalServer, PendingSettings } from './local-server.ts';
import { Operations } from './operations.ts';
import { oldRuleIsGone, settingIsRead } from './replay.ts';
import { ORDERED_SETTINGS } from './required-settings.ts';
import type { Running, ServerLife } from './server-life.ts';
import type { Sessions } from './sessions.ts';
import { tryToStart } from './settings-trial.ts';
import { alwaysKept } from './user-settings.ts';

/** Every process reads the configuration at a reload, which the first commits after a failover should not wait for. */
const TIMERS_DELAY_MS = 200;
/**
 * PostgreSQL starts its worker that copies slots at most every ten seconds, and only when something wakes the postmaster,
 * which otherwise sleeps for a minute.
 */
const SLOT_WORKER_DELAY_MS = 11_000;

/** Opens another server with the same programs, for a trial. */
type OpenTrial = (folder: string) => Promise<LocalServer>;

export class ServerSettings {
  readonly #life: ServerLife;
  readonly #openTrial: OpenTrial;
  /** Trials of settings share a folder, so they take turns. */
  readonly #trials = new Operations();

  constructor(life: ServerLife, openTrial: OpenTrial) {
    this.#life = life;
    this.#openTrial = openTrial;
  }

  setSynchronous(names: readonly string[], k: number): Promise<void> {
    const { operations, configuration } = this.#life;
    return operations.run(async (signal) => {
      const hadRule = configuration.synchronous !== '';
      await configuration.setSynchronous(names, k);
      if (this.#life.running === null) return;
      const { sessions } = this.#life.running;
      await this.#reload('synchronous_standby_names', configuration.synchronous, signal);
      // Whether commits wait at all is told by the checkpointer, which reads the configuration before each checkpoint.
      if (!hadRule && k > 0) await sessions.workAnew('CHECKPOINT');
      if (this.#life.state === 'primary') await oldRuleIsGone(sessions, signal);
    });
  }

  async trySetting(asked: string, settings: Readonly<Record<string, string>>): Promise<void> {
    await this.#life.configuration.checkUsers(asked, settings[asked] ?? '');
    const name = asked.toLowerCase().replaceAll("'", "''");
    const waits = `SELECT FROM pg_settings WHERE lower(name) = '${name}' AND context = 'postmaster'`;
    if (this.#life.running !== null && (await this.#life.running.sessions.look(waits)).length === 0) return;
    await this.#tryToStart(settings);
  }

  async leaveOutBad(settings: Readonly<Record<string, string>>): Promise<void> {
    const { operations, configuration, logger } = this.#life;
    if (this.#life.state !== 'failed' || Object.keys(withoutMark(settings)).length === 0) return;
    try {
      await this.#tryToStart(settings);
    } catch (error) {
      if (!(error instanceof FolkmootError && error.code === 'BAD_REQUEST')) throw error;
      logger.error({ reason: error.message }, 'PostgreSQL starts without the settings of users');
      await operations.run(() => configuration.setUsers(alwaysKept(settings), true));
    }
  }

  #tryToStart(settings: Readonly<Record<string, string>>): Promise<void> {
    const folder = join(this.#life.folders.root, 'trial');
    const options = { folder, binaries: this.#life.binaries, user: this.#life.user };
    return this.#trials.run(() => tryToStart({ ...options, open: () => this.#openTrial(folder) }, settings));
  }

  setSettings(settings: Readonly<Record<string, string>>, isStored = false): Promise<readonly string[]> {
    const { operations, configuration } = this.#life;
    return operations.run(async (signal) => {
      const before = await configuration.users();
      await configuration.setUsers(settings, isStored);
      const { running } = this.#life;
      if (running === null) return [];
      const problem = await this.#problemOfSettings(running.sessions);
      if (problem !== null) {
        await configuration.writeUsers(before);
        throw new FolkmootError('BAD_REQUEST', problem, 'Check the name and the value.');
      }
      await this.#reload('primary_conninfo', configuration.conninfo, signal);
      running.pending = await this.#findPending(running);
      return running.pending;
    });
  }

  pending(): Promise<PendingSettings> {
    const { operations, configuration } = this.#life;
    return operations.run(async () => ({
      names: this.#life.running?.pending ?? [],
      held: this.#life.state === 'standby' ? await configuration.heldByPrimary() : [],
    }));
  }

  /** PostgreSQL's flag alone would not do: it stays on when a new line is taken out again, and a standby's required.conf hides a lower limit. */
  async #findPending({ sessions, settings }: Running): Promise<string[]> {
    const { configuration } = this.#life;
    const chosen = await configuration.chosen();
    const changed = (await sessions.once('SELECT lower(name) FROM pg_settings WHERE pending_restart'))
      .map(([name]) => name ?? '')
      .filter(
        (name) => chosen.get(name) !== settings.get(name) && !ORDERED_SETTINGS.some((each) => each.name === name),
      );
    return [...changed, ...configuration.order.differing(await configuration.wanted())].sort();
  }

  keepLog(bytes: number, slot_bytes?: number): Promise<void> {
    return this.#life.operations.run(async () => {
      if ((await this.#life.configuration.setKeptLog(bytes, slot_bytes)) && this.#life.running !== null)
        await this.#life.signalReload();
    });
  }

  async copySlots(through: string): Promise<void> {
    const { operations, configuration } = this.#life;
    if (through === configuration.slotName) return;
    await operations.run(async () => {
      if (this.#life.state !== 'standby' || this.#life.running === null || configuration.conninfo === '') return;
      await configuration.setSlotName(through);
      const { sessions } = await this.#life.signalReload();
      if (through === '') return;
      setTimeout(() => sessions.workAnew('').catch(() => undefined), SLOT_WORKER_DELAY_MS).unref();
    });
  }

  setReadOnly(isReadOnly: boolean): Promise<void> {
    return this.#life.operations.run(async () => {
      await this.#life.configuration.setReadOnly(isReadOnly);
      if (this.#life.running !== null) await this.#life.signalReload();
    });
  }

  /** After a promotion: soon gives the server PostgreSQL's own timers. */
  dropStandbyTimers(): void {
    const { operations, configuration, logger, running } = this.#life;
    const drop = async (): Promise<void> => {
      if (this.#life.running !== running) return;
      await configuration.setTimersOf('primary');
      await this.#life.signalReload();
    };
    const failed = (error: unknown): void => {
      if (this.#life.state === 'primary') logger.warn({ error }, 'subscriptions keep the short timeouts of a standby');
    };
    setTimeout(() => operations.run(drop).catch(failed), TIMERS_DELAY_MS).unref();
  }

  async #reload(name: string, value: string, signal: AbortSignal): Promise<void> {
    const { sessions } = await this.#life.signalReload();
    await settingIsRead(sessions, name, value, signal);
  }

  /** What PostgreSQL says about the file of the users' settings, which it has not taken yet. */
  async #problemOfSettings(sessions: Sessions): Promise<string | null> {
    const file = this.#life.configuration.usersFile.replaceAll("'", "''");
    const rows = await sessions.once(
      `SELECT f.name, f.error FROM pg_file_settings f LEFT JOIN pg_settings s ON s.name = f.name
        WHERE f.error IS NOT NULL AND f.sourcefile = '${file}' AND s.context IS DISTINCT FROM 'postmaster'`,
    );
    const [row] = rows;
    return row === undefined ? null : `PostgreSQL does not take the setting ${row[0]}: ${row[1]}`;
  }
}
