/** Gathers what the plan of a group's members has to know of the cluster and of the other groups, on any node. */
import type { Clock } from '../../base/clock.ts';
import type { Balancer } from '../../cluster/placement/balancer.ts';
import type { Rpc } from '../../cluster/transport/rpc.ts';
import type { ClusterView, NodeId } from '../../cluster/view.ts';
import { askServer } from '../group/ask-server.ts';
import type { GroupCluster } from '../group/group-link.ts';
import { type GroupId, type GroupRecord, hasNode, learnersOf, readersOf } from '../group/group-record.ts';
import type { GroupRequest } from '../group/group-rules.ts';
import { planMembers } from '../group/members/membership-plan.ts';
import {
  lackingSlots,
  type PlanInput,
  type ServerSite,
  type ServerWait,
  type WantedVoters,
  wantedVoters,
} from '../group/members/wanted-voters.ts';
import type { PostgresGroup } from '../group/postgres-group.ts';
import { fileObstacles } from '../planned/file-obstacles.ts';
import { CopyRoom, type Measures } from './copy-room.ts';
import { GROUP_BYTES } from './database-sql.ts';
import type { Move } from './directory.ts';
import { FileChecks } from './file-checks.ts';
import { byServers } from './group-placement.ts';
import { type GroupSize, GroupSizes } from './group-sizes.ts';

export type PlacingCluster = Pick<GroupCluster, 'view' | 'backup'> & {
  readonly rpc: Rpc;
  readonly balancer: Pick<Balancer, 'sites' | 'isCalm' | 'isFit'>;
};

interface Groups {
  readonly first: PostgresGroup;
  readonly all: readonly PostgresGroup[];
  readonly move: Move | null;
}

export interface GroupOutlook extends WantedVoters {
  readonly group: GroupId;
  readonly record: GroupRecord;
  /** Of one copy; known where one is wanted. */
  readonly bytes: number;
}

/** Groups that are awake plan forty times a second, and whether a node is lost depends on all tablets. */
const SITES_MS = 250;
const ROOM_PATIENCE_MS = 2_000;
/** PostgreSQL looks at every file. */
const SIZE_PATIENCE_MS = 600_000;

export class ServerPlacement {
  readonly #groups: Groups;
  readonly #cluster: PlacingCluster;
  readonly #clock: Clock;
  readonly #room: CopyRoom;
  readonly #sizes: GroupSizes;
  readonly #files: FileChecks;
  #sites: { readonly view: ClusterView; readonly at_ms: number; readonly all: readonly ServerSite[] } | null = null;

  constructor(groups: Groups, cluster: PlacingCluster, clock: Clock) {
    this.#groups = groups;
    this.#cluster = cluster;
    this.#clock = clock;
    this.#room = new CopyRoom({ clock, measure: () => this.#measure(), copiesTo: (node) => this.#copiesTo(node) });
    this.#sizes = new GroupSizes(clock, (group, primary) => this.#bytesOf(group, primary));
    this.#files = new FileChecks(clock, (group, node) => this.#hasFiles(group, node));
  }

  /** For the metadata leader, which asks for what this returns. */
  plan(group: PostgresGroup, record: GroupRecord): GroupRequest | null {
    const request = planMembers(this.#inputFor(group, record));
    if (request?.type === 'set-learners') {
      const followers = [...request.learners, ...(request.readers ?? [])].map(({ node }) => node);
      const begun = followers.filter((node) => !hasNode(readersOf(record), node));
      this.#room.claim(group.id, begun);
    }
    return request;
  }

  /** Where the voters of all groups are headed, or would be if `leaving` were removed. Nothing is changed. */
  async outlook(leaving: NodeId = 0): Promise<GroupOutlook[]> {
    const look = (): GroupOutlook[] =>
      this.#groups.all.flatMap((group) => {
        const { id, record } = group;
        if (record === null) return [];
        const input = this.#inputFor(group, record);
        const sites = input.sites.map((site) => (site.id === leaving ? { ...site, isLeaving: true } : site));
        const wanted = wantedVoters({ ...input, sites, mayBalance: input.mayBalance && leaving === 0 });
        const wait = wanted.wait ?? slotWait(group, { ...input, sites }, wanted.voters);
        return [{ ...wanted, wait, group: id, record, bytes: this.#room.bytesOf(id) }];
      });
    // Each look asks for what it lacks, if that matters: first the room, then the files.
    look();
    await this.#room.answered();
    look();
    await this.#files.answered();
    return look();
  }

  #inputFor(group: PostgresGroup, record: GroupRecord): PlanInput {
    const { balancer, backup } = this.#cluster;
    const others = this.#groups.all.flatMap((each) => (each === group ? [] : (each.record ?? [])));
    return {
      record,
      sites: byServers(this.#allSites(), others),
      report: (node) => group.reportOf(node),
      hasRoom: (node, urgency) => this.#room.has(group.id, node, urgency),
      hasFiles: (node) => this.#files.has(group.id, node),
      mayBalance: balancer.isCalm && this.#groups.move === null && !backup.isRestoring,
    };
  }

  #allSites(): readonly ServerSite[] {
    const { balancer } = this.#cluster;
    const view = this.#cluster.view();
    const at_ms = this.#clock.monotonic_ms();
    if (this.#sites?.view === view && at_ms - this.#sites.at_ms < SITES_MS) return this.#sites.all;
    const sites = balancer.sites();
    const all = view.nodes.flatMap(({ id, name, ports }) => {
      const site = sites.get(id);
      return site === undefined ? [] : { ...site, name, hasPostgres: ports.postgres !== 0, isFit: balancer.isFit(id) };
    });
    this.#sites = { view, at_ms, all };
    return all;
  }

  #copiesTo(node: NodeId): GroupId[] {
    const { all, move } = this.#groups;
    const isCopying = (group: PostgresGroup): boolean => {
      const { record } = group;
      const follows = record !== null && hasNode([...learnersOf(record), ...readersOf(record)], node);
      return follows && group.reportOf(node)?.role !== 'standby';
    };
    const moved = move?.phase === 'copying' && hasNode(move.voters, node) ? [move.to] : [];
    return [...all.filter(isCopying).map(({ id }) => id), ...moved];
  }

  async #hasFiles(id: GroupId, node: NodeId): Promise<boolean | null> {
    const group = this.#groups.all.find((each) => each.id === id);
    const record = group?.record ?? null;
    if (group === undefined || record === null) return null;
    const clock = this.#clock;
    const source = { rpc: this.#cluster.rpc, clock, record, ask: askServer(group, record.primary, clock) };
    const obstacles = await fileObstacles(source, { servers: [{ node, name: '' }], mayBePrimary: () => true });
    return obstacles.get(node)?.isUnchecked === true ? null : obstacles.size === 0;
  }

  async #bytesOf(id: GroupId, primary: NodeId): Promise<number> {
    const group = this.#groups.all.find((each) => each.id === id);
    if (group === undefined) return 0;
    const rows = await askServer(group, primary, this.#clock, SIZE_PATIENCE_MS)(GROUP_BYTES);
    return Number(rows[0]?.[0]);
  }

  async #measure(): Promise<Measures> {
    const { first, all, move } = this.#groups;
    const bytes = new Map<GroupId, GroupSize>(move === null ? [] : [[move.to, move.bytes]]);
    const free = new Map<NodeId, number>();
    const askSize = async (group: PostgresGroup): Promise<void> => {
      const primary = group.record?.primary ?? 0;
      if (group.reportOf(primary)?.role !== 'primary') return;
      const size = await this.#sizes.of(group.id, primary);
      if (typeof size === 'number' || !bytes.has(group.id)) bytes.set(group.id, size);
    };
    const askRoom = async (node: NodeId): Promise<void> => {
      const said = (await first.ask(node, { type: 'room' }, ROOM_PATIENCE_MS))?.free_bytes;
      // JSON has null for the endless room of a file system that counts no blocks.
      if (said !== undefined) free.set(node, said ?? Number.POSITIVE_INFINITY);
    };
    const nodes = this.#cluster.view().nodes.filter(({ alive, ports }) => alive && ports.postgres !== 0);
    await Promise.all([...all.map(askSize), ...nodes.map(({ id }) => askRoom(id))]);
    return { bytes, free };
  }
}

/** The successor of a primary that is being removed, or the standbys that stay when another goes, may have to copy slots first. */
function slotWait({ operations }: PostgresGroup, input: PlanInput, voters: readonly ServerSite[]): ServerWait | null {
  const { record, sites } = input;
  const isHandingOver = sites.some(({ id, isLeaving }) => id === record.primary && isLeaving);
  const successor = isHandingOver && operations.lacksCopy('slots') ? operations.successors()[0]?.node : 0;
  const nodes = isHandingOver ? sites.filter(({ id }) => id === successor) : lackingSlots(input, voters);
  return nodes.length > 0 ? { cause: 'no-slots', nodes } : null;
}
