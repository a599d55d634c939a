/** This node's part in `folkmoot pg restart` (planned/restart-rules.ts). It only ends the server: whoever keeps that running starts it again. */
import type { LocalServer } from '../server/local-server.ts';
import type { GroupAnswer, MemberReport } from './group-calls.ts';
import type { GroupLink } from './group-link.ts';
import { GROUP_SECTION, type GroupRecord, isOnlyVoter } from './group-record.ts';

/** Longer than a gateway takes to act on a report, and its last read to arrive. */
const LOOK_MS = 250;
const ANNOUNCE_MS = 2_000;
/** As long as a switchover gives transactions. */
const READS_MS = 5_000;
const READS = `SET LOCAL lock_timeout = '1s'; SELECT FROM pg_stat_activity
  WHERE backend_type = 'client backend' AND xact_start IS NOT NULL AND application_name <> 'folkmoot' LIMIT 1`;

interface Member {
  hasSettingsOf(record: GroupRecord): boolean;
  report(): MemberReport;
}

export class MemberRestart {
  readonly #server: LocalServer;
  readonly #link: GroupLink;
  readonly #member: Member;
  #isEnding = false;

  constructor(server: LocalServer, link: GroupLink, member: Member) {
    this.#server = server;
    this.#link = link;
    this.#member = member;
  }

  /** Its part of the member's report, which it overrides. Gateways begin no read on a learner, and let those finish that run. */
  get report(): Partial<Pick<MemberReport, 'role' | 'note' | 'pending'>> {
    const { pending, state } = this.#server;
    return {
      ...(pending.length > 0 && { pending }),
      ...(this.#isEnding && { role: state === 'standby' ? 'learner' : 'down', note: 'restarting for new settings' }),
    };
  }

  /** Empty while the server does not run, or has not been given the newest settings. */
  async tellPending(): Promise<GroupAnswer> {
    const server = this.#server;
    if (!(await this.#link.cluster.catalog.catchUp(GROUP_SECTION)) || !this.#isReady) return {};
    const pending = await server.pendingSettings();
    const replicas = server.state === 'primary' ? await server.replication() : [];
    const streaming = replicas
      .filter(({ state }) => state === 'streaming')
      .map(({ applicationName }) => applicationName);
    return this.#isReady ? { pending, streaming } : {};
  }

  /** Resolves when the restart has begun. */
  async begin(epoch: number): Promise<GroupAnswer> {
    const { record, self, log, activity } = this.#link;
    const { state, pending } = this.#server;
    if (record?.epoch !== epoch || !this.#isReady || pending.length === 0) return {};
    if (state === 'primary' && !isOnlyVoter(record, self)) return {};
    log.info({ settings: pending }, 'PostgreSQL restarts for new settings');
    if (state === 'primary') await this.#link.change({ type: 'restart', epoch });
    else {
      this.#isEnding = true;
      activity.wake();
      void this.#endStandby(epoch)
        .catch((error: unknown) => log.warn({ error }, 'PostgreSQL was not stopped for its restart'))
        .finally(() => {
          this.#isEnding = false;
          activity.wake();
        });
    }
    return { yes: true };
  }

  get #isReady(): boolean {
    const { record } = this.#link;
    const isRunning = this.#server.state === 'standby' || this.#server.state === 'primary';
    return isRunning && !this.#isEnding && record?.phase === 'serving' && this.#member.hasSettingsOf(record);
  }

  async #endStandby(epoch: number): Promise<void> {
    const link = this.#link;
    const { clock } = link;
    const call = { type: 'report', report: this.#member.report() } as const;
    await Promise.all(link.gatewayNodes().map((node) => link.isAlive(node) && link.ask(node, call, ANNOUNCE_MS)));
    const end_ms = clock.monotonic_ms() + READS_MS;
    // An election needs this server, and may make it the primary.
    const isSpare = (): boolean =>
      this.#link.record?.epoch === epoch && this.#link.record.phase === 'serving' && this.#server.state === 'standby';
    do await new Promise<void>((resolve) => clock.after(LOOK_MS, resolve));
    while (isSpare() && clock.monotonic_ms() < end_ms && (await this.#server.query(READS).catch(() => [])).length > 0);
    if (isSpare()) await this.#server.stop('fast');
  }
}
