/** Gives this node's server the settings of the group's record and its synchronous rule, and remembers what it was given. */
import { FolkmootError } from '../../base/errors.ts';
import type { GroupAnswer } from './group-calls.ts';
import type { GroupRecord } from './group-record.ts';
import { ruleOf } from './next-step.ts';
import { hidesWarnings, withSetting } from './setting-rules.ts';
import type { StepRunnerOptions } from './step-runner-options.ts';

const RETRY_MS = 200;

type Options = Pick<StepRunnerOptions, 'server' | 'record' | 'clock' | 'logger'>;

export class MemberSettings {
  readonly #options: Options;
  /** As JSON: those that the server was given last; null for others than the record's. */
  #settings: string | null = null;
  #settingsNotBefore_ms = 0;
  #rule = '';

  constructor(options: Options) {
    this.#options = options;
  }

  get areApplied(): boolean {
    return this.#settings !== null;
  }

  /** Whether the server has been told these, though it may still be reading them. */
  areOf(record: GroupRecord): boolean {
    return this.#settings === JSON.stringify(record.settings);
  }

  /** As `ruleOf` says it; empty when it is not known. */
  get rule(): string {
    return this.#rule;
  }

  async setRule(names: readonly string[], k: number): Promise<void> {
    // After a failure either rule may be in force.
    this.#rule = '';
    await this.#options.server.setSynchronous(names, k);
    this.#rule = ruleOf(names, k);
  }

  /** A standby that waits for nobody starts with a rule that nobody fulfils, which its promotion has to replace. */
  noteStandbyStart(): void {
    if (this.#rule === ruleOf([], 0)) this.#rule = '';
  }

  /** The next `apply` gives them to the server again. */
  forget(): void {
    this.#settings = null;
  }

  async apply(record: GroupRecord): Promise<void> {
    // Every change of the record makes new objects of all that is in it.
    const settings = JSON.stringify(record.settings);
    const { server, clock } = this.#options;
    if (settings === this.#settings || clock.monotonic_ms() < this.#settingsNotBefore_ms) return;
    if (server.state === 'starting' || server.state === 'stopping') return;
    this.#settings = settings;
    try {
      await server.setSettings(record.settings, true);
    } catch (error) {
      const isRefused = error instanceof FolkmootError && error.code === 'BAD_REQUEST';
      if (!isRefused) {
        this.#settings = null;
        this.#settingsNotBefore_ms = clock.monotonic_ms() + RETRY_MS;
      }
      this.#options.logger.warn({ error }, 'PostgreSQL did not take settings');
    }
  }

  /** Gives the server the record's settings with one changed. They stay until the record's are given to it, which is soon. */
  async trySetting(name: string, value: string | null): Promise<GroupAnswer> {
    const record = this.#options.record();
    const { server } = this.#options;
    if (record === null || server.state !== (record.feed === undefined ? 'primary' : 'standby')) return {};
    if (hidesWarnings(name, value)) return { afterRestart: [] };
    const settings = withSetting(record.settings, name, value);
    try {
      if (value !== null) await server.trySetting(name, settings);
      this.#settings = null;
      return { afterRestart: await server.setSettings(settings, true) };
    } catch (error) {
      const isRefused = error instanceof FolkmootError && error.code === 'BAD_REQUEST';
      return isRefused ? { problem: error.message } : {};
    }
  }

  /** After a failed start. With them a copy of the primary's data would not start either. */
  async leaveOutBad(): Promise<void> {
    const { server, record } = this.#options;
    // A stop empties it.
    if (server.failure === '') return;
    await server.leaveOutBad(record()?.settings ?? {}).catch((error: unknown) => {
      this.#options.logger.debug({ error }, 'whether PostgreSQL starts with its settings was not found out');
    });
  }
}
