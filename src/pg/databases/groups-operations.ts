/** What operators ask about several groups, through any node. Whatever can be refused is refused before anything changes. */

import type { Clock } from '../../base/clock.ts';
import { FolkmootError } from '../../base/errors.ts';
import { type PlannedOptions, passObstacles } from '../../base/obstacles.ts';
import { isReadOnly } from '../../cluster/catalog/standby-record.ts';
import type { NodeId, NodeView } from '../../cluster/view.ts';
import type { GroupCluster } from '../group/group-link.ts';
import { onlyOnPrimary } from '../group/group-operations.ts';
import type { GroupId, GroupRecord, Voter } from '../group/group-record.ts';
import type { PostgresGroup } from '../group/postgres-group.ts';
import { fileObstacles } from '../planned/file-obstacles.ts';
import { findObstacles } from '../planned/obstacle-list.ts';
import { roomForCopy } from './copy-room.ts';
import { DatabaseSql } from './database-sql.ts';
import { type ListedRecords, readGroups, STANDARD_DATABASES } from './directory.ts';
import type { DirectoryRequest } from './directory-rules.ts';
import { placeGroup } from './group-placement.ts';
import type { PlacingCluster } from './server-placement.ts';

interface Groups {
  readonly first: PostgresGroup;
  readonly all: readonly PostgresGroup[];
  readonly records: ListedRecords;
  get(id: GroupId): PostgresGroup;
  ownerOf(database: string): GroupId;
  change(request: DirectoryRequest): Promise<unknown>;
}

type Cluster = GroupCluster & PlacingCluster;

export class GroupsOperations {
  readonly #groups: Groups;
  readonly #cluster: Cluster;
  readonly #clock: Clock;

  constructor(groups: Groups, cluster: Cluster, clock: Clock) {
    this.#groups = groups;
    this.#cluster = cluster;
    this.#clock = clock;
  }

  /** Resolves when the group is in the catalog; it serves a few seconds later. */
  async add(): Promise<GroupId> {
    if (isReadOnly(this.#cluster.catalog)) throw onlyOnPrimary();
    const voters = await this.#place(this.#groups.first, 0);
    return (await this.#groups.change({ type: 'add-group', voters, firstHas: await this.#firstHas() })) as GroupId;
  }

  /** Resolves with the new group when the move has begun. */
  async move(database: string, options: PlannedOptions = {}): Promise<GroupId> {
    if (isReadOnly(this.#cluster.catalog)) throw onlyOnPrimary();
    if (STANDARD_DATABASES.includes(database)) {
      const cure = 'Copy its tables into a database of their own.';
      throw new FolkmootError('BAD_REQUEST', `every group has its own database "${database}"`, cure);
    }
    const source = this.#groups.get(this.#groups.ownerOf(database));
    const plan = await onPrimary(source, async (sql, record) => {
      const found = (await sql.list()).find(({ name }) => name === database);
      if (found === undefined)
        throw new FolkmootError('NOT_FOUND', `there is no database "${database}"`, 'See folkmoot pg groups.');
      const { oid, isOpen } = found;
      if (!isOpen)
        throw new FolkmootError(
          'CONFLICT',
          `"${database}" cannot move: it allows no connections`,
          'Change that, and try again.',
        );
      const obstacles = await findObstacles({ operation: 'move', oid, database, isOpen }, sql.ask);
      const bytes = await sql.bytes();
      const voters = await this.#place(source, bytes);
      const missingFiles = await fileObstacles(
        { rpc: this.#cluster.rpc, clock: this.#clock, record, ask: sql.ask },
        { servers: voters, mayBePrimary: (node: NodeId) => node === voters[0]?.node, database },
      );
      passObstacles([...obstacles, ...missingFiles.values()], options);
      return {
        database,
        oid,
        from: source.id,
        bytes,
        voters,
        ...(options.force === true && { isForced: options.force }),
      };
    });
    return (await this.#groups.change({ type: 'begin-move', ...plan, firstHas: await this.#firstHas() })) as GroupId;
  }

  async cancelMove(): Promise<void> {
    await this.#groups.change({ type: 'cancel-move' });
  }

  #firstHas(): Promise<string[]> {
    if (this.#groups.all.length > 1) return Promise.resolve([]);
    return onPrimary(this.#groups.first, async (sql) => (await sql.list()).map(({ name }) => name));
  }

  /** A new group gets at least as many voters as `like` has. */
  async #place(like: PostgresGroup, bytes: number): Promise<Voter[]> {
    const view = this.#cluster.view();
    const able = view.nodes.filter(({ ports, leaving, alive }) => (ports.postgres ?? 0) !== 0 && !leaving && alive);
    const wanted = like.record?.voters.length ?? 1;
    if (able.length < wanted) {
      const text = `a new group needs ${wanted} living nodes with PostgreSQL, and there are ${able.length}`;
      throw new FolkmootError('CONFLICT', text, 'Start or add nodes.');
    }
    const rooms = await Promise.all(able.map(({ id }) => this.#groups.first.ask(id, { type: 'room' })));
    const needed = roomForCopy(bytes, 'optional');
    const records = readGroups(this.#groups.records).map(([, record]) => record);
    const { balancer } = this.#cluster;
    const fit = [...balancer.sites().values()].filter(({ id }) => balancer.isFit(id));
    const best = Math.max(1, ...fit.map(({ preference = 0 }) => preference));
    const preferred = fit.filter(({ preference }) => preference === best).map(({ id }) => id);
    const lacking: NodeView[] = [];
    for (;;) {
      const candidates = able.filter((node) => !lacking.includes(node));
      const chosen = placeGroup(candidates, records, preferred);
      if (chosen.length < wanted) {
        const text = `each server of the new group needs ${Math.ceil(needed / 1e6)} MB, which ${lacking.map(({ name }) => name).join(' and ')} cannot give`;
        throw new FolkmootError('DISK_FULL', text, 'Make room on the disks, or add nodes.');
      }
      // Nodes of one machine may share its disk.
      const short = chosen.find(
        (node) =>
          (rooms[able.indexOf(node)]?.free_bytes ?? 0) <
          needed * chosen.filter(({ host }) => host === node.host).length,
      );
      if (short === undefined) return chosen.map(({ id, name }) => ({ node: id, name }));
      lacking.push(short);
    }
  }
}

async function onPrimary<T>(
  group: PostgresGroup,
  work: (sql: DatabaseSql, record: GroupRecord) => Promise<T>,
): Promise<T> {
  const { record } = group;
  if (record?.phase !== 'serving')
    throw new FolkmootError('UNAVAILABLE', `group ${group.id} has no primary at the moment`, 'See folkmoot pg status.');
  const sql = new DatabaseSql(group, record.primary);
  try {
    return await work(sql, record);
  } finally {
    sql.end();
  }
}
