/**
 * On the node that is to have the primary of a move's new group: the sessions that it needs while clients wait. Each costs a
 * process with empty caches, so they are opened during the copy; a standby's sessions outlast its promotion.
 */
import { setTimeout as pause } from 'node:timers/promises';
import type { NodeId } from '../../cluster/view.ts';
import type { PostgresGroup } from '../group/postgres-group.ts';
import type { WireClient } from '../server/wire-client.ts';
import { openSession, WARM_UP } from './database-sql.ts';

const ANSWER_MS = 100;

/** A digest of all that a further group copies from the first one; no row on a standby. */
const ROLES = `SELECT sha256(convert_to(string_agg(entry, ' ' ORDER BY entry COLLATE "C"), 'UTF8')) FROM (
    SELECT r::text FROM pg_authid r
    UNION ALL SELECT (to_jsonb(m) - 'oid')::text FROM pg_auth_members m
    UNION ALL SELECT s::text FROM pg_db_role_setting s WHERE setdatabase IN (0, 4)) entries (entry)
  HAVING NOT pg_is_in_recovery()`;

export class WarmSessions {
  readonly #group: PostgresGroup;
  readonly #first: PostgresGroup;
  readonly #clients = new Set<WireClient>();
  #spare: WireClient | undefined;
  #roles: { readonly own: WireClient; readonly ofFirst: WireClient; readonly epoch: number } | null = null;
  #isEnded = false;

  /**
   * `group`: its server on the node `self` runs. `version`: of that server. `database`: the one that moves.
   * What cannot be opened now is opened when needed.
   */
  constructor(group: PostgresGroup, first: PostgresGroup, self: NodeId, version: number, database: string) {
    this.#group = group;
    this.#first = first;
    this.#openAll(self, version).catch(() => undefined);
    // A copy has no pg_internal.init, and the first backend of a database builds it.
    openSession(group, self, version, database).then(
      (client) => client.close(),
      () => undefined,
    );
  }

  /** In the database `postgres`. It is the caller's from now on. */
  take(): WireClient | undefined {
    const spare = this.#spare;
    return spare !== undefined && this.#clients.delete(spare) && spare.isOpen ? spare : undefined;
  }

  /** Whether the new primary has just the roles that the first group has now; false when that is not known at once. */
  async hasCurrentRoles(): Promise<boolean> {
    if (this.#roles === null) return false;
    const { own, ofFirst, epoch } = this.#roles;
    const answers = Promise.all([own, ofFirst].map(async (client) => (await client.query(ROLES))[0]?.[0]));
    const [here, there] = await Promise.race([answers.catch(() => []), pause(ANSWER_MS, [])]);
    const view = this.#first.view();
    return here !== undefined && here === there && view.availability === 'serving' && view.epoch === epoch;
  }

  end(): void {
    this.#isEnded = true;
    for (const client of this.#clients) client.close();
  }

  async #openAll(self: NodeId, version: number): Promise<void> {
    await this.#group.server?.query('');
    this.#spare = await this.#open(this.#group, self, version, WARM_UP);
    const own = await this.#open(this.#group, self, version, ROLES);
    const { record } = this.#first;
    if (record?.phase !== 'serving') return;
    const ofFirst = await this.#open(this.#first, record.primary, record.version ?? 0, ROLES);
    this.#roles = { own, ofFirst, epoch: record.epoch };
  }

  async #open(group: PostgresGroup, node: NodeId, version: number, sql: string): Promise<WireClient> {
    const client = await openSession(group, node, version, 'postgres');
    this.#clients.add(client);
    if (this.#isEnded) client.close();
    await client.query(sql);
    return client;
  }
}
