/** Answers the calls of `folkmoot restore` about SQL, on the node that recovers the data. */
import { join } from 'node:path';
import { isThere } from '../../base/absence.ts';
import { FolkmootError } from '../../base/errors.ts';
import { freeSpace } from '../../storage/free-space.ts';
import type { PostgresGroup } from '../group/postgres-group.ts';
import { removeRecovery } from '../server/folders.ts';
import type { PostgresServer, RecoveryPlace } from '../server/postgres-server.ts';
import { POLL_MS, type RecoveryPlan, type SqlHandlers } from './calls.ts';
import { within } from './patience.ts';
import type { PrimaryReader } from './primary-reader.ts';
import { Stage, stageLost } from './stage.ts';

export interface RestoreServiceOptions {
  readonly group: PostgresGroup;
  readonly primary: PrimaryReader;
  readonly server: () => PostgresServer | null;
  /** The cluster is closed to clients for a restore of everything. */
  readonly isRestoring: () => boolean;
  /** Keeps other groups from making a database of that name. False if it is taken. */
  readonly reserve: (name: string) => Promise<boolean>;
}

/** Lower oids are those of initdb. */
const MADE_BY_USERS = `SELECT to_json(name) FROM (
  SELECT oid, 'database ' || datname FROM pg_database
  UNION ALL SELECT oid, 'relation ' || relname FROM pg_class WHERE relpersistence <> 't'
  UNION ALL SELECT oid, 'function ' || proname FROM pg_proc WHERE pronamespace <> 'pg_catalog'::regnamespace
  UNION ALL SELECT oid, 'large object ' || oid FROM pg_largeobject_metadata) made (oid, name)
  WHERE oid >= 16384 ORDER BY oid LIMIT 1`;
const ABANDONED_MS = 3_600_000;
const DONE = { result: null };

export class RestoreService {
  readonly #options: RestoreServiceOptions;
  #stage: Stage | null = null;
  #abandon: NodeJS.Timeout | undefined;

  readonly handlers = {
    'sql-check': (plan) => this.#check(plan).then(() => DONE),
    'sql-set': ({ name, value }) => this.#options.group.operations.set(name, value).then(() => DONE),
    'sql-stage': (plan) => this.#open(plan).then(({ id, next }) => ({ result: { id, next } })),
    'sql-put': async ({ id, index, content }, data) => {
      await this.#find(id).put(index, content, data);
      return DONE;
    },
    'sql-recover': async ({ id }) => {
      const stage = this.#find(id);
      const isDone = (await within(POLL_MS, stage.recover())) !== null;
      return { result: { isDone, enablingStatements: stage.enablingStatements } };
    },
    'sql-adopt': ({ id, epoch }) => this.#adopt(id, epoch).then(() => DONE),
  } satisfies Partial<SqlHandlers>;

  constructor(options: RestoreServiceOptions) {
    this.#options = options;
  }

  async stop(): Promise<void> {
    clearTimeout(this.#abandon);
    await this.#stage?.close();
  }

  async #check(plan: RecoveryPlan): Promise<RecoveryPlace> {
    const { version } = plan.server;
    const place = await this.#options.server()?.placeFor(version);
    if (!place) {
      const text = `the backup needs PostgreSQL ${version}, which a node does not have`;
      throw new FolkmootError('WRONG_VERSION', text, 'Install it, and add it to --postgres-bin if that is set.');
    }
    if (plan.database === undefined) await this.#checkEmpty(plan);
    else await this.#checkBeside(plan.database.as, place);
    return place;
  }

  async #checkEmpty({ server }: RecoveryPlan): Promise<void> {
    const { primary, isRestoring } = this.#options;
    const cure = 'Restore into a new cluster, or one database with --database.';
    // It was empty just before the doors closed. What has slipped in is replaced, since nobody could drop it now.
    const made = isRestoring() ? null : await primary.json<string | null>(MADE_BY_USERS);
    if (made !== null) throw new FolkmootError('BAD_REQUEST', `the cluster is not empty: SQL has the ${made}`, cure);
    // Standbys would take the restored data for a continuation of their own.
    if ((await primary.state()).server.systemIdentifier === server.systemIdentifier) {
      throw new FolkmootError('BAD_REQUEST', 'the cluster already has another moment of this SQL data', cure);
    }
  }

  async #checkBeside(name: string, { binaries }: RecoveryPlace): Promise<void> {
    if ((await this.#options.primary.json<string[]>('SELECT json_agg(datname) FROM pg_database')).includes(name)) {
      throw new FolkmootError('BAD_REQUEST', `the database "${name}" exists`, 'Choose another name with --as.');
    }
    if (!(await isThere(join(binaries.folder, 'pg_dump')))) {
      const cure = "Install PostgreSQL's client programs on the primary's node.";
      throw new FolkmootError('BAD_REQUEST', `${binaries.folder} has no pg_dump`, cure);
    }
  }

  async #open(plan: RecoveryPlan): Promise<Stage> {
    if (this.#stage?.isOver === false && JSON.stringify(this.#stage.plan) === JSON.stringify(plan)) return this.#stage;
    const place = await this.#check(plan);
    clearTimeout(this.#abandon);
    await this.#stage?.abandon();
    await removeRecovery(place.folders);
    // One database is there as a dump and in the primary, too. A full disk would stop a cluster that serves.
    const needed = plan.bytes * (plan.database === undefined ? 1.1 : 3);
    const { bytes: free } = await freeSpace(place.folders.root);
    if (needed > free) {
      const text = `recovery needs ${Math.ceil(needed / 1e6)} MB in ${place.folders.root}, and ${Math.floor(free / 1e6)} MB are free`;
      throw new FolkmootError('TOO_LARGE', text, 'Make room on that disk.');
    }
    this.#stage = new Stage(plan, place, this.#stage, this.#options.reserve);
    this.#abandon = setTimeout(() => void this.#stage?.abandon(), ABANDONED_MS).unref();
    return this.#stage;
  }

  #find(id: string): Stage {
    if (this.#stage?.id !== id) throw stageLost();
    this.#abandon?.refresh();
    return this.#stage;
  }

  async #adopt(id: string, epoch: number): Promise<void> {
    const { group, isRestoring } = this.#options;
    const stage = this.#find(id);
    // A repetition.
    if (group.record?.restore?.epoch === epoch + 1 || (group.record?.epoch ?? 0) > epoch) return;
    if (!isRestoring())
      throw new FolkmootError('BAD_REQUEST', 'the cluster is open to clients', 'Use folkmoot restore.');
    await stage.recover();
    await this.#checkEmpty(stage.plan);
    const place = await this.#options.server()?.placeFor(stage.plan.server.version);
    // It was adopted in an epoch that came to nothing.
    if (!place || !(await isThere(place.folders.restored))) {
      await stage.close();
      throw stageLost();
    }
    await group.operations.restore(epoch, stage.plan.restorePoint);
  }
}
