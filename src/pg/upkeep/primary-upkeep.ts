/** What this node's server does once in each epoch in which it serves as primary, whatever has made it that. Nothing waits for it. */
import { connect } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { ClusterVersion, hasVersion } from '../../cluster/cluster-version.ts';
import { ownParameters, UPKEEP } from '../../postgres-rules/own-session.ts';
import { MAKE_STATEMENT_COSTS } from '../../postgres-rules/statement-costs.ts';
import type { GroupLink } from '../group/group-link.ts';
import { FIRST_GROUP } from '../group/group-record.ts';
import type { LocalServer } from '../server/local-server.ts';
import { WireClient } from '../server/wire-client.ts';
import { catchUp } from './catch-up.ts';

const RETRY_MS = 10_000;
/** A backend otherwise finishes a long VACUUM after its connection has closed. */
const ENDS_WITH_CONNECTION = { client_connection_check_interval: '200ms' };

export class PrimaryUpkeep {
  readonly #server: LocalServer;
  readonly #link: GroupLink;
  /** `since`: as in due-tables.ts. It outlasts a pause, so that nothing is done twice. */
  #work: { readonly epoch: number; since?: number; isDone?: true } = { epoch: 0 };
  #running: AbortController | null = null;
  #notBefore_ms = 0;

  constructor(server: LocalServer, link: GroupLink) {
    this.#server = server;
    this.#link = link;
  }

  /** To be called at least once a second. `refusesWrites`: disks are full, or the cluster hands over to another one. */
  look(refusesWrites: boolean): void {
    const { record, self, clock, log } = this.#link;
    const isServing = record?.phase === 'serving' && record.primary === self && this.#server.state === 'primary';
    if (!isServing || refusesWrites || record.epoch !== this.#work.epoch) this.stop();
    if (!isServing || refusesWrites) return;
    if (record.epoch !== this.#work.epoch) this.#work = { epoch: record.epoch };
    if (this.#running !== null || this.#work.isDone || clock.monotonic_ms() < this.#notBefore_ms) return;
    const running = new AbortController();
    this.#running = running;
    this.#run(running.signal).catch((error: unknown) => {
      if (running.signal.aborted) return;
      log.debug({ error }, 'the upkeep of the PostgreSQL primary is put off');
      this.stop();
      this.#notBefore_ms = clock.monotonic_ms() + RETRY_MS;
    });
  }

  stop(): void {
    this.#running?.abort();
    this.#running = null;
  }

  async #run(signal: AbortSignal): Promise<void> {
    const { cluster, clock, log, id } = this.#link;
    const { socketPath, majorVersion } = this.#server;
    const work = this.#work;
    const parameters = { ...ownParameters(majorVersion), ...ENDS_WITH_CONNECTION, application_name: UPKEEP };
    const open = (database: string): Promise<WireClient> =>
      WireClient.open(connect({ path: socketPath, signal }), { ...parameters, database });
    const session = await open('postgres');
    try {
      work.since ??= Number((await session.query('SELECT extract(epoch FROM now())'))[0]?.[0]);
      // Release 0.6 would take the function for a user's, and ask every server for its library.
      if (hasVersion(cluster.view(), ClusterVersion.v0_7)) await session.query(MAKE_STATEMENT_COSTS);
    } finally {
      session.close();
    }
    const pause = (duration_ms: number): Promise<void> => sleep(duration_ms, undefined, { signal, ref: false });
    const isNewDatabase = id === FIRST_GROUP && work.epoch === 1;
    if (!isNewDatabase) await catchUp({ open, pause, now_ms: () => clock.monotonic_ms(), logger: log }, work.since);
    work.isDone = true;
  }
}
