/** Sends one group's part of a backup to a node that recovers it: to become the group's data, or for one database to be copied from. */
import { setTimeout as pause } from 'node:timers/promises';
import { assert } from '../../base/assert.ts';
import { FolkmootError } from '../../base/errors.ts';
import { unavailable } from '../../cluster/backup/messages.ts';
import type { NodeId } from '../../cluster/view.ts';
import type { GroupState, RecoveryPlan } from '../../pg/backup/calls.ts';
import type { GroupId } from '../../pg/group/group-record.ts';
import { WHY_DISABLED } from '../../pg/server/outside-work.ts';
import { DEFAULTS_MARK } from '../../postgres-rules/defaults.ts';
import { megabytes, Progress } from '../progress.ts';
import type { Seal } from '../repository/types.ts';
import type { SqlRestore } from '../sql-part.ts';
import { askSql } from './ask.ts';
import type { SqlOptions } from './capture.ts';
import type { DatabaseMoment } from './database-moment.ts';
import { bytesOf, type Piece, piecesOf, type SqlDetail, sqlPartOf } from './detail.ts';

const LOOK_MS = 200;
const LOOKS_PER_REPORT = 50;
const ADOPTIONS_MAX = 4;
const NAME_BYTES_MAX = 63;

export class GroupRestore implements SqlRestore {
  readonly options: SqlOptions;
  readonly #part: GroupId;

  /** `part`: the id that the group had where the backup was made. */
  constructor(options: SqlOptions, part: GroupId) {
    this.#part = part;
    this.options = options;
  }

  async check(lineage: readonly Seal[]): Promise<void> {
    const detail = sqlPartOf(lineage.at(-1), this.#part)?.detail;
    if (detail === undefined) return;
    const { primary, standbys } = await this.#serving();
    const plan = planOf(detail, piecesOf(lineage, this.#part));
    for (const node of [primary, ...standbys]) await askSql(this.options.link, 'sql-check', plan, { node });
  }

  async verify(lineage: readonly Seal[]): Promise<void> {
    const { repository, report, signal } = this.options;
    const pieces = piecesOf(lineage, this.#part);
    const progress = new Progress(report, 'checking SQL', bytesOf(pieces));
    for (const { object } of pieces) {
      signal.throwIfAborted();
      progress.add((await repository.get(object)).length);
    }
  }

  async prepare(lineage: readonly Seal[]): Promise<void> {
    const detail = sqlPartOf(lineage.at(-1), this.#part)?.detail;
    if (detail === undefined) return;
    const pieces = piecesOf(lineage, this.#part);
    await this.#recover(recovererIn(await this.#serving()), planOf(detail, pieces), pieces);
  }

  async restore(lineage: readonly Seal[]): Promise<void> {
    const detail = sqlPartOf(lineage.at(-1), this.#part)?.detail;
    if (detail === undefined) return;
    const { link, report } = this.options;
    let group = await this.#serving();
    if (hasAdopted(group, detail)) return;
    await this.#applySettings(detail.settings, group);
    const node = recovererIn(group);
    const pieces = piecesOf(lineage, this.#part);
    const { id, enablingStatements } = await this.#recover(node, planOf(detail, pieces), pieces);
    this.#reportDisabled(enablingStatements);
    report('SQL is recovered; the servers of the group take it over');
    group = await this.#serving();
    for (let attempt = 0; !hasAdopted(group, detail); attempt += 1) {
      if (attempt === ADOPTIONS_MAX) throw unavailable(`node ${node}, which has the SQL data, does not become primary`);
      await askSql(link, 'sql-adopt', { id, epoch: group.epoch }, { node });
      group = await this.#serving(group.epoch + 1);
    }
  }

  /** One database, beside those of a cluster that goes on serving. */
  async restoreDatabase(
    { time_ms, chain, lineage, lastCommit }: DatabaseMoment,
    { name, as }: { name: string; as: string },
    isDryRun: boolean,
  ): Promise<void> {
    const { repository, report } = this.options;
    if (as === '' || Buffer.byteLength(as) > NAME_BYTES_MAX) {
      throw new FolkmootError('OPTION_INVALID', `a database's name has 1 to ${NAME_BYTES_MAX} bytes`, 'Correct --as.');
    }
    const detail = sqlPartOf(lineage.at(-1), this.#part)?.detail;
    assert(detail !== undefined, 'the group that has the database is in the backup');
    const subject = `database "${name}" as of ${new Date(time_ms).toISOString()}`;
    const pieces = piecesOf(lineage, this.#part);
    if (isDryRun) {
      report(`would restore the ${subject} into "${as}", after recovering ${megabytes(bytesOf(pieces))} of SQL`);
      return;
    }
    report(`restoring the ${subject}`);
    const plan = { ...planOf(detail, pieces), database: { name, as }, lastCommit: lastCommit?.toString() };
    await repository.whileReading(chain, async () => this.#recover((await this.#serving()).primary, plan, pieces));
    report(`restored the ${subject} into "${as}"`);
  }

  #reportDisabled(enablingStatements: readonly string[] | undefined): void {
    const { report } = this.options;
    if (enablingStatements === undefined)
      report('warning: this node runs release 0.6, which leaves SQL subscriptions and jobs of pg_cron enabled');
    else if (enablingStatements.length > 0)
      for (const line of [`${WHY_DISABLED}.`, ...enablingStatements]) report(line);
  }

  /** Resolves with the id of the node's stage, and its last answer. */
  async #recover(node: NodeId, plan: RecoveryPlan, pieces: readonly Piece[]) {
    const { link, repository, report, signal } = this.options;
    const { id, next } = (await askSql(link, 'sql-stage', plan, { node })).result;
    const progress = new Progress(report, 'loading SQL', plan.bytes);
    progress.skip(bytesOf(pieces.slice(0, next)));
    const read = (index: number) => pieces[index] && repository.get(pieces[index].object);
    for (let index = next, data = await read(index); data !== undefined; index += 1) {
      signal.throwIfAborted();
      const { content, object } = pieces[index] as Piece;
      [data] = await Promise.all([read(index + 1), askSql(link, 'sql-put', { id, index, content }, { node, data })]);
      progress.add(object.bytes);
    }
    if (next < pieces.length) report('PostgreSQL replays its log');
    for (;;) {
      const { result } = await askSql(link, 'sql-recover', { id }, { node });
      if (result.isDone) return { id, ...result };
      signal.throwIfAborted();
    }
  }

  /** What was set on the new cluster stays: its machines may be smaller. The defaults are those of the backup's cluster. */
  async #applySettings(settings: SqlDetail['settings'], group: GroupState): Promise<void> {
    if (DEFAULTS_MARK in group.settings && !(DEFAULTS_MARK in settings))
      await askSql(this.options.link, 'sql-set', { name: DEFAULTS_MARK, value: null });
    const own = new Set(Object.keys(group.settings).map((name) => name.toLowerCase()));
    for (const [name, value] of Object.entries(settings)) {
      if (own.has(name.toLowerCase())) continue;
      await askSql(this.options.link, 'sql-set', { name, value }).catch((cause: unknown) => {
        if (!(cause instanceof FolkmootError && cause.code === 'BAD_REQUEST')) throw cause;
        this.options.report(`the setting ${name} = ${value} is left out: ${cause.message}`);
      });
    }
  }

  /** Waits without a limit: after a restore the group serves only when a standby has copied all of it. */
  async #serving(epoch = 0): Promise<GroupState> {
    const { link, report, signal } = this.options;
    for (let looks = 1; ; looks += 1) {
      const { result: group } = await askSql(link, 'sql-group', {});
      if (group === null) {
        const cure =
          'Install PostgreSQL on the nodes, and wait until folkmoot pg status shows a primary. Or restore with --without-sql.';
        throw new FolkmootError('BAD_REQUEST', 'the backup has SQL, but the cluster has no PostgreSQL', cure);
      }
      if (group.primary !== 0 && group.epoch >= epoch) return group;
      if (looks % LOOKS_PER_REPORT === 0) report(`waiting for PostgreSQL: ${group.reason}`);
      await pause(LOOK_MS, null, { signal });
    }
  }
}

function recovererIn({ standbys, primary }: GroupState): NodeId {
  return standbys[0] ?? primary;
}

function hasAdopted(group: GroupState, { server, restorePoint }: SqlDetail): boolean {
  return group.systemIdentifier === server.systemIdentifier && group.restorePoint === restorePoint;
}

function planOf({ server, restorePoint }: SqlDetail, pieces: readonly Piece[]): RecoveryPlan {
  return { server, restorePoint, bytes: bytesOf(pieces) };
}
