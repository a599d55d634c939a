/** SQL's parts of a backup: one for each group of servers, each of which is captured and restored as if it were the only one. */
import { setTimeout as pause } from 'node:timers/promises';
import { FolkmootError } from '../../base/errors.ts';
import { type Asker, unavailable } from '../../cluster/backup/messages.ts';
import type { GroupsState, SqlMarks } from '../../pg/backup/calls.ts';
import { addressed } from '../../pg/group/group-calls.ts';
import { FIRST_GROUP, type GroupId } from '../../pg/group/group-record.ts';
import { sideBySide } from '../repository/target.ts';
import type { Seal, SealPart } from '../repository/types.ts';
import type { SqlCapture, SqlRestore } from '../sql-part.ts';
import { askSql } from './ask.ts';
import { GroupCapture, type SqlOptions } from './capture.ts';
import { findMoment } from './database-moment.ts';
import { groupsIn, partName, sqlPartOf } from './detail.ts';
import { GroupRestore } from './restore.ts';

const LOOK_MS = 200;

export class PostgresCapture implements SqlCapture {
  readonly #options: SqlOptions;
  readonly #chain: string;
  readonly #parent: Seal | null;
  readonly #captures = new Map<GroupId, GroupCapture>();

  constructor(options: SqlOptions, chain: string, parent: Seal | null) {
    this.#options = options;
    this.#chain = chain;
    this.#parent = parent;
  }

  async prepare(mayCopyBase = true): Promise<void> {
    const { link, signal } = this.#options;
    // A move may have gone on while bases were copied.
    for (let prepared = ''; ;) {
      const { groups, isSplitting } = await groupsOf(link);
      if (isSplitting) await pause(LOOK_MS, null, { signal });
      else if (String(groups) === prepared) return;
      else {
        for (const id of groups) await this.#captureOf(id).prepare(mayCopyBase);
        prepared = String(groups);
      }
    }
  }

  async complete(marks: SqlMarks | null): Promise<Record<string, SealPart>> {
    if (Object.keys(marks?.others ?? {}).some((id) => !this.#captures.has(Number(id))))
      throw unavailable('a group of PostgreSQL servers has only just formed');
    const parts = [...this.#captures].map(async ([id, capture]) => {
      const part = await capture.complete(id === FIRST_GROUP ? marks : (marks?.others?.[id] ?? null));
      return part === null ? [] : [[partName(id), part] as const];
    });
    return Object.fromEntries((await sideBySide(parts)).flat());
  }

  committed(): void {
    for (const capture of this.#captures.values()) capture.committed();
  }

  close(): void {
    for (const capture of this.#captures.values()) capture.close();
  }

  #captureOf(id: GroupId): GroupCapture {
    const capture =
      this.#captures.get(id) ?? new GroupCapture(forGroup(this.#options, id), this.#chain, sqlPartOf(this.#parent, id));
    this.#captures.set(id, capture);
    return capture;
  }
}

/** The backup's groups become the cluster's in their order; those that it lacks are added. */
export class PostgresRestore implements SqlRestore {
  protected readonly options: SqlOptions;

  constructor(options: SqlOptions) {
    this.options = options;
  }

  async check(lineage: readonly Seal[]): Promise<void> {
    const parts = groupsIn(lineage.at(-1));
    if (parts.length === 0) return;
    const { groups, databases } = await groupsOf(this.options.link);
    if (databases.length > 0) {
      const cure = 'Restore into a new cluster, or one database with --database.';
      throw new FolkmootError('BAD_REQUEST', `the cluster is not empty: SQL has the database ${databases[0]}`, cure);
    }
    for (const [at, part] of parts.entries()) await this.#restoreOf(part, groups[at] ?? FIRST_GROUP).check(lineage);
  }

  async verify(lineage: readonly Seal[]): Promise<void> {
    for (const part of groupsIn(lineage.at(-1))) await this.#restoreOf(part, FIRST_GROUP).verify(lineage);
  }

  async prepare(lineage: readonly Seal[]): Promise<void> {
    for (const [part, group] of await this.#places(lineage)) await this.#restoreOf(part, group).prepare(lineage);
  }

  async restore(lineage: readonly Seal[]): Promise<void> {
    const places = await this.#places(lineage);
    const { groups } = places.length === 0 ? { groups: [] } : await groupsOf(this.options.link);
    for (const [part, group] of places) {
      await this.restoreGroup(this.#restoreOf(part, group), lineage);
      const databases = sqlPartOf(lineage.at(-1), part)?.detail.server.databases ?? [];
      if (groups.length > 1) await askSql(this.options.link, 'sql-list', { group, databases });
    }
  }

  protected restoreGroup(group: GroupRestore, lineage: readonly Seal[]): Promise<void> {
    return group.restore(lineage);
  }

  /** One database, into the first group of a cluster that goes on serving. */
  async restoreDatabase(name: string, as: string, time_us?: number, isDryRun = false): Promise<void> {
    const moment = await findMoment(this.options, name, time_us);
    if (!isDryRun && (await groupsOf(this.options.link)).databases.includes(as))
      throw new FolkmootError('BAD_REQUEST', `the database "${as}" exists`, 'Choose another name with --as.');
    await this.#restoreOf(moment.part, FIRST_GROUP).restoreDatabase(moment, { name, as }, isDryRun);
  }

  async #places(lineage: readonly Seal[]): Promise<[part: GroupId, group: GroupId][]> {
    const { link, report } = this.options;
    const parts = groupsIn(lineage.at(-1));
    if (parts.length < 2) return parts.map((part) => [part, FIRST_GROUP]);
    for (;;) {
      const { groups } = await groupsOf(link);
      if (groups.length >= parts.length) return parts.map((part, at) => [part, groups[at] as GroupId]);
      report('adding a group of PostgreSQL servers');
      await askSql(link, 'sql-add-group', { count: parts.length });
    }
  }

  #restoreOf(part: GroupId, group: GroupId): GroupRestore {
    return new GroupRestore(forGroup(this.options, group), part);
  }
}

async function groupsOf(link: Asker): Promise<GroupsState> {
  return (await askSql(link, 'sql-groups', {})).result;
}

function forGroup(options: SqlOptions, group: GroupId): SqlOptions {
  const link: Asker = { ask: (name, args, how) => options.link.ask(name, addressed(args as object, group), how) };
  return { ...options, link };
}
