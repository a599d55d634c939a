/**
 * All groups of PostgreSQL servers as this node takes part in them: one `PostgresGroup` for each that the catalog has, and
 * for the one that a move is making. It tells the gateway which group has a database.
 *
 * Life: the constructor registers what other nodes may ask; `start` when the node belongs to a cluster; `stop`.
 */

import type { Timer } from '../../base/clock.ts';
import { FolkmootError } from '../../base/errors.ts';
import { type ChangeOptions, UNFENCED } from '../../cluster/catalog/catalog.ts';
import { STANDBY_SECTION, type StandbyRecord, standbyRecordOf } from '../../cluster/catalog/standby-record.ts';
import type { Rpc } from '../../cluster/transport/rpc.ts';
import type { NodeId } from '../../cluster/view.ts';
import { feedChanges, type Rewrite } from '../feed/feed-rules.ts';
import { losesCommits, refusesWrites } from '../feed/sql-point.ts';
import { type GroupAnswer, type GroupCall, type MemberReport, serveGroupCalls } from '../group/group-calls.ts';
import { changeSection, type GroupCluster, type GroupOptions } from '../group/group-link.ts';
import { FIRST_GROUP, GROUP_SECTION, type GroupId, type GroupRecord, readGroup } from '../group/group-record.ts';
import type { LocalOptions } from '../group/local-member.ts';
import { PostgresGroup } from '../group/postgres-group.ts';
import { serveShippedPositions } from '../group/standbys/shipped-position.ts';
import { DatabaseKeeper, type KeeperParts } from './database-keeper.ts';
import { isHolding, type Move, openMove, readAbandoned, readDatabase, readGroups } from './directory.ts';
import { changeDirectory, type DirectoryRequest } from './directory-rules.ts';
import { GroupsOperations } from './groups-operations.ts';
import { asGuests, guestsOf } from './move-rules.ts';
import { type PlacingCluster, ServerPlacement } from './server-placement.ts';
import { WarmSessions } from './warm-sessions.ts';

/** A part of the gateway of this node: see `GatewayControl` in doors/postgres/servers.ts. */
export interface Gateway {
  readonly hasClients?: boolean;
  quiesce(patience_ms: number, group: GroupId, database?: string): Promise<number>;
  updateRoles(group: GroupId): Promise<void>;
  readonly noteRoles: (query: (sql: string) => Promise<readonly unknown[]>) => Promise<void>;
}

/** The servers of this node. */
export interface LocalServers {
  /** Null where the door is closed; the node then only helps to decide. */
  open(group: GroupId): Promise<LocalOptions | null>;
  /** Deletes all that is left of one. */
  remove(group: GroupId): Promise<void>;
}

export interface GroupsOptions extends GroupOptions {
  readonly cluster: GroupCluster & PlacingCluster & { readonly rpc: Rpc };
}

const TICK_MS = 25;
const QUIESCE_MS = 5_000;
const SERVING_MS = 1_000;
const REOPEN_MS = 5_000;
const UNUSABLE = 'the PostgreSQL server of this node cannot be used';

export class PostgresGroups {
  readonly first: PostgresGroup;
  readonly operations: GroupsOperations;
  readonly placement: ServerPlacement;
  /** It holds its clients back when a primary changes or a database moves. */
  gateway: Gateway | null = null;
  readonly #options: GroupsOptions;
  readonly #groups = new Map<GroupId, PostgresGroup>();
  readonly #keepers = new Map<GroupId, DatabaseKeeper>();
  readonly #listeners = new Set<() => void>();
  readonly #removed = new Set<GroupId>();
  /** When to try again the servers that could not be opened, as on a full disk. */
  readonly #reopenings = new Map<GroupId, Timer>();
  readonly #keeperParts: KeeperParts;
  /** Starts and removals of servers, one after the other. */
  #work: Promise<unknown> = Promise.resolve();
  #servers: LocalServers | null = null;
  #guests: { readonly source: GroupRecord; readonly to: GroupId; readonly record: GroupRecord } | null = null;
  #warm: { readonly to: GroupId; readonly sessions: WarmSessions } | null = null;
  #timer: Timer | undefined;
  #isFollowing = false;
  #unwatch: () => void = () => undefined;

  constructor(options: GroupsOptions) {
    const { cluster, clock, logger } = options;
    this.#options = options;
    this.first = this.#add(FIRST_GROUP);
    this.operations = new GroupsOperations(this, cluster, clock);
    this.placement = new ServerPlacement(this, cluster, clock);
    this.#keeperParts = {
      clock,
      logger,
      records: () => this.records,
      change: (request, how) => this.change(request, how),
      holdClients: (move) => this.#holdClients(move),
      spareSession: (group) => this.#warmFor(group)?.take(),
      updateRoles: (group) => this.#updateRoles(group),
      noteRoles: async (query) => this.gateway?.noteRoles(query),
    };
    cluster.catalog.serve(GROUP_SECTION, (request, records) =>
      changeDirectory(request as DirectoryRequest, records, (id) => ({
        standingOf: (node) => cluster.standingOf(node),
        reportOf: (node) => this.#groups.get(id)?.reportOf(node) ?? null,
      })),
    );
    serveShippedPositions(cluster, (group, epoch) => this.#groups.get(group)?.shippedPosition(epoch) ?? null);
    serveGroupCalls(cluster, async (group, from, call) => (await this.#groups.get(group)?.answer(from, call)) ?? {});
  }

  get records(): ReadonlyMap<string, unknown> {
    return this.#options.cluster.catalog.section(GROUP_SECTION).records;
  }

  /** Those that have a record, and the first one in any case. */
  get all(): PostgresGroup[] {
    return [...this.#groups.values()].filter(({ id, record }) => id === FIRST_GROUP || record !== null);
  }

  get move(): Move | null {
    return openMove(this.records);
  }

  get standby(): StandbyRecord | undefined {
    return standbyRecordOf(this.#options.cluster.catalog);
  }

  async catchUpStandby(): Promise<boolean> {
    const { catalog } = this.#options.cluster;
    return (await catalog.catchUp(STANDBY_SECTION)) && catalog.catchUp(GROUP_SECTION);
  }

  /** What the section lacks to be as the standby's record wants it. */
  feedChanges(): Rewrite[] {
    const { standby } = this;
    const { records, version } = this.#options.cluster.catalog.section(GROUP_SECTION);
    if (standby === undefined) return [];
    return feedChanges(records, version + 1, standby, (id) => (node) => this.#groups.get(id)?.reportOf(node) ?? null);
  }

  /** Also the one that a move is making. */
  find(id: GroupId): PostgresGroup | undefined {
    return this.#groups.get(id);
  }

  get(id: GroupId): PostgresGroup {
    const group = this.all.find((each) => each.id === id);
    if (group !== undefined) return group;
    throw new FolkmootError('NOT_FOUND', `there is no group ${id} of PostgreSQL servers`, 'See folkmoot pg groups.');
  }

  ownerOf(database: string): GroupId {
    return this.listedIn(database) ?? FIRST_GROUP;
  }

  listedIn(database: string): GroupId | undefined {
    return readDatabase(this.records, database)?.group;
  }

  /** The database that is being moved, and whether its transactions wait. */
  get moving(): { readonly database: string; readonly to: GroupId; readonly isHeld: boolean } | null {
    const { move } = this;
    return move && { database: move.database, to: move.to, isHeld: isHolding(move) };
  }

  /** Resolves with the group that has the name, which is `group` if it was free. */
  async reserve(name: string, group: GroupId): Promise<GroupId> {
    // PostgreSQL refuses the statement.
    if (refusesWrites(this.standby)) return group;
    const ask = (isFenced: boolean) =>
      this.change({ type: 'reserve-name', name, group }, { isFenced }) as Promise<GroupId>;
    // A gateway that has not heard of the name looks for the database in the first group.
    const owner = await ask(group !== FIRST_GROUP);
    if (owner === group) return owner;
    // It may have been dropped a moment ago.
    const other = this.get(owner);
    await other.ask(other.record?.primary ?? 0, { type: 'list-databases' });
    return ask(true);
  }

  /** After every change of groups, databases or the move. */
  watch(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  change(request: DirectoryRequest, options: ChangeOptions = UNFENCED): Promise<unknown> {
    return changeSection(this.#options.cluster.catalog, request, options);
  }

  async start(servers: LocalServers): Promise<void> {
    const { cluster } = this.#options;
    this.#servers = servers;
    this.#unwatch = cluster.catalog.watch(GROUP_SECTION, () => this.#changed());
    this.#start(this.first, servers);
    this.#changed();
    await this.#work;
  }

  async stop(): Promise<void> {
    this.#servers = null;
    this.#unwatch();
    this.#timer?.cancel();
    for (const keeper of this.#keepers.values()) keeper.end();
    this.#warm?.sessions.end();
    await this.#work;
    for (const timer of this.#reopenings.values()) timer.cancel();
    await Promise.all([...this.#groups.values()].map((group) => group.stop()));
  }

  #add(id: GroupId): PostgresGroup {
    const { logger } = this.#options;
    const group: PostgresGroup = new PostgresGroup({
      ...this.#options,
      id,
      logger: id === FIRST_GROUP ? logger : logger.child({ group: id }),
      guestRecord: () => this.#guestRecord(id),
      guestReports: () => this.#guestReports(id),
      source: () => this.#groups.get(this.move?.from ?? FIRST_GROUP) ?? this.first,
      followStandby: () => this.#followStandby(),
      planMembers: (record) => this.placement.plan(group, record),
      quiesce: async (patience_ms) => (await this.gateway?.quiesce(patience_ms, id)) ?? 0,
      hasClients: () => this.gateway?.hasClients === true,
      mayOpen: () => this.#keeperOf(group).mayOpen(),
      remark: () => this.#keepers.get(id)?.remark ?? '',
      answerOthers: (call) => this.#answer(id, call),
    });
    this.#groups.set(id, group);
    return group;
  }

  #start(group: PostgresGroup, servers: LocalServers): void {
    this.#inTurn(UNUSABLE, group.id, async () => {
      if (this.#servers === null) return;
      let local: LocalOptions | null | undefined;
      try {
        local = await servers.open(group.id);
        await group.start(local);
      } catch (error) {
        // The node still leads clients to the other servers, and may have to direct their elections.
        await group.start(null, false);
        if (local === undefined) this.#openLater(group, servers);
        throw error;
      }
    });
  }

  #openLater(group: PostgresGroup, servers: LocalServers): void {
    const open = async (): Promise<void> => {
      if (this.#servers === null || this.#removed.has(group.id)) return;
      const local = await servers.open(group.id).catch(() => undefined);
      if (local === undefined) return this.#openLater(group, servers);
      await group.use(local).catch(async (error: unknown) => {
        await group.use(null);
        throw error;
      });
    };
    const timer = this.#options.clock.after(REOPEN_MS, () => this.#inTurn(UNUSABLE, group.id, open));
    this.#reopenings.set(group.id, timer);
  }

  /** The other doors and groups serve all the same. */
  #inTurn(failure: string, group: GroupId, work: () => Promise<void>): void {
    this.#work = this.#work.then(work).catch((error: unknown) => this.#options.logger.error({ error, group }, failure));
  }

  #changed(): void {
    const servers = this.#servers;
    if (servers === null) return;
    const { records, move } = this;
    const abandoned = readAbandoned(records);
    for (const id of [...readGroups(records).map(([id]) => id), ...(move === null ? [] : [move.to])]) {
      if (!this.#groups.has(id) && !abandoned.includes(id)) this.#start(this.#add(id), servers);
    }
    for (const id of abandoned.filter((each) => !this.#removed.has(each))) {
      const group = this.#groups.get(id);
      this.#removed.add(id);
      this.#groups.delete(id);
      this.#inTurn('the copy of a move that was given up was not deleted', id, async () => {
        await group?.stop();
        await servers.remove(id);
      });
    }
    // A single group has nothing to keep between changes of the catalog.
    if (this.#groups.size > 1 || move !== null) this.#timer ??= this.#options.clock.every(TICK_MS, () => this.#keep());
    for (const listener of this.#listeners) listener();
    // After the groups, which watch the catalog too.
    queueMicrotask(() => this.#servers !== null && this.#keep());
  }

  #followStandby(): void {
    const { cluster, logger } = this.#options;
    const changes = this.#isFollowing || !cluster.hasCurrentCatalog ? [] : this.feedChanges();
    if (changes.length === 0) return;
    this.#isFollowing = true;
    void this.change({ type: 'follow', version: cluster.catalog.section(GROUP_SECTION).version + 1, changes })
      .catch((error: unknown) => logger.debug({ error }, 'the PostgreSQL groups were not changed'))
      .finally(() => {
        this.#isFollowing = false;
      });
  }

  #keep(): void {
    const { self } = this.#options.cluster.view();
    for (const [id, keeper] of this.#keepers) {
      if (this.#groups.get(id)?.record?.epoch === keeper.epoch) continue;
      keeper.end();
      this.#keepers.delete(id);
    }
    this.#keepWarm(self);
    if (this.#groups.size === 1 && this.move === null) return;
    for (const group of this.#groups.values()) {
      const { availability, primary, upcoming } = group.view();
      // While it waits for its standbys.
      if (upcoming === self) this.#keeperOf(group).mayOpen();
      const isEarly = upcoming === self && this.move?.to === group.id && this.move.phase !== 'cleaning';
      if (!(isEarly || (availability === 'serving' && primary === self)) || this.#options.cluster.backup.isRestoring)
        continue;
      if (group.record?.feed === undefined && !losesCommits(this.standby)) this.#keeperOf(group).look();
    }
  }

  #keepWarm(self: NodeId): void {
    const { move } = this;
    if (this.#warm !== null && (this.#warm.to !== move?.to || move.phase === 'cleaning')) {
      this.#warm.sessions.end();
      this.#warm = null;
    }
    if (this.#warm !== null || move?.phase !== 'copying' || move.voters[0]?.node !== self) return;
    const group = this.#groups.get(move.to);
    if (group?.server?.state !== 'standby') return;
    this.#warm = {
      to: move.to,
      sessions: new WarmSessions(group, this.first, self, group.server.majorVersion, move.database),
    };
  }

  /** The gateway copies them only to a group that serves. */
  async #updateRoles(id: GroupId): Promise<void> {
    if (await this.#warmFor(id)?.hasCurrentRoles()) return;
    await this.#groups.get(id)?.untilServing(SERVING_MS);
    await this.gateway?.updateRoles(id);
  }

  #warmFor(group: GroupId): WarmSessions | undefined {
    return this.#warm?.to === group ? this.#warm.sessions : undefined;
  }

  /** Of a group whose primary is on this node. */
  #keeperOf(group: PostgresGroup): DatabaseKeeper {
    const epoch = group.record?.epoch ?? 0;
    const known = this.#keepers.get(group.id);
    if (known?.epoch === epoch) return known;
    known?.end();
    const keeper = new DatabaseKeeper(this.#keeperParts, group, epoch);
    this.#keepers.set(group.id, keeper);
    return keeper;
  }

  /** The same object while the source's record is. */
  #guestRecord(id: GroupId): GroupRecord | null {
    const move = guestsOf(this.records);
    const source = move?.to === id ? readGroup(this.records, move.from) : null;
    if (move === null || source === null) return null;
    if (this.#guests?.source !== source || this.#guests.to !== id)
      this.#guests = { source, to: id, record: asGuests(source, move) };
    return this.#guests.record;
  }

  #guestReports(source: GroupId): (MemberReport | null)[] {
    const move = guestsOf(this.records);
    if (move?.from !== source) return [];
    return move.voters.map(({ node }) => this.#groups.get(move.to)?.reportOf(node) ?? null);
  }

  /** Rejects as soon as the move turns back, which then need not wait for transactions. */
  #holdClients({ from, to, attempt }: Move): Promise<void> {
    return new Promise((resolve, reject) => {
      const unwatch = this.watch(() => {
        if (this.move?.phase !== 'holding') reject(new Error('the move has turned back'));
      });
      const call = { type: 'hold-database', to, attempt, patience_ms: QUIESCE_MS } as const;
      void this.get(from).quiesceAll(call).then(resolve, reject).finally(unwatch);
    });
  }

  async #answer(group: GroupId, call: GroupCall): Promise<GroupAnswer> {
    if (call.type === 'list-databases') await this.#keepers.get(group)?.list();
    if (call.type !== 'hold-database') return {};
    const { clock } = this.#options;
    const end_ms = clock.monotonic_ms() + call.patience_ms;
    const hasHeard = (move: Move | null): boolean => move?.to === call.to && move.attempt >= call.attempt;
    while (!hasHeard(this.move) && clock.monotonic_ms() < end_ms)
      await new Promise<void>((resolve) => clock.after(1, resolve));
    const { move } = this;
    if (move === null || move.phase !== 'holding') return {};
    return { running: (await this.gateway?.quiesce(call.patience_ms, group, move.database)) ?? 0 };
  }
}
