/** The server of this node as a member of the group: its runner, its socket to the primary, what watches it, and what it reports. */

import { mkdir } from 'node:fs/promises';
import { join as joinPath } from 'node:path';
import type { Duplex } from 'node:stream';
import type { Timer } from '../../base/clock.ts';
import type { NodeId } from '../../cluster/view.ts';
import type { FeedPlace } from '../feed/feed-store.ts';
import { refusesWrites } from '../feed/sql-point.ts';
import type { LocalServer } from '../server/local-server.ts';
import { PrimaryUpkeep } from '../upkeep/primary-upkeep.ts';
import { currentChoice, earlyFollowers } from './choices.ts';
import { DiskGuard } from './disk-guard.ts';
import { CommitWatch } from './failover/commit-watch.ts';
import { LeaseSupport } from './failover/lease-support.ts';
import { PrimaryLease } from './failover/primary-lease.ts';
import { SilenceWatch } from './failover/silence-watch.ts';
import { StallWatch } from './failover/stall-watch.ts';
import type { StopHold } from './failover/stop-hold.ts';
import { WitnessWatch } from './failover/witness-watch.ts';
import type { GroupAnswer, GroupCall, MemberReport } from './group-calls.ts';
import type { GroupLink, GroupOptions } from './group-link.ts';
import type { GroupPicture } from './group-picture.ts';
import {
  afterChange,
  GROUP_SECTION,
  type GroupRecord,
  hasNode,
  lastRecordOf,
  membersOf,
  pledgesNeeded,
} from './group-record.ts';
import { MemberRestart } from './member-restart.ts';
import { SlotKeeper } from './slots/slot-keeper.ts';
import { isHeldElsewhere } from './standbys/last-copy.ts';
import { LogRetention } from './standbys/log-retention.ts';
import { RetryWatch } from './standbys/retry-watch.ts';
import { StandbyAdmission } from './standbys/standby-admission.ts';
import { StandbySocket } from './standbys/standby-socket.ts';
import { StandbyStreams } from './standbys/standby-streams.ts';
import { StepRunner } from './step-runner.ts';

export interface LocalOptions {
  readonly server: LocalServer;
  /** Where a standby cluster stages what it feeds to that server. */
  readonly place?: FeedPlace;
  /** For the node's own files about PostgreSQL. */
  readonly folder: string;
  /** Short enough for a socket. */
  readonly socketFolder: string;
  readonly user: { readonly uid: number; readonly gid: number } | null;
}

export interface MemberParts extends Pick<GroupOptions, 'supportFrom' | 'supportFor' | 'mayVote'> {
  readonly link: GroupLink;
  readonly stopHold: Pick<StopHold, 'isStopping' | 'hasUnlogged' | 'commonStopIn'>;
  readonly view: () => GroupPicture;
  readonly connect: (node: NodeId) => Duplex;
  /** Leads on when that node's `StandbyAdmission` allows it. */
  readonly connectAsStandby: (node: NodeId) => Duplex;
  readonly quiesce: (record: GroupRecord) => Promise<void>;
  /** Of the servers of a move that follow this group; null for one that was not heard of. */
  readonly guestReports: () => readonly (MemberReport | null)[];
  /** Asked again and again when this server is ready to serve as primary. */
  readonly mayOpen: () => boolean;
  /** For its note in `status`: why it may not, or what else is wrong with its databases. */
  readonly remark: () => string;
}

const REPORT_MS = 100;
/** How often a standby is asked whether it still can replay. */
const OUTGROWN_MS = 2_000;
/** How often the other nodes learn that a server's log has grown. It costs a write to the node's own log. */
const WITNESS_MS = 250;

export class LocalMember {
  /** Of the standbys that follow this server. */
  readonly streams: StandbyStreams;
  readonly admission: StandbyAdmission;
  readonly #link: GroupLink;
  readonly #view: () => GroupPicture;
  readonly #guestReports: MemberParts['guestReports'];
  readonly #remark: () => string;
  readonly #stopHold: MemberParts['stopHold'];
  readonly #server: LocalServer;
  readonly #runner: StepRunner;
  readonly #socket: StandbySocket;
  readonly #support: LeaseSupport;
  readonly #retention: LogRetention;
  readonly #commitWatch: CommitWatch;
  readonly #stallWatch: StallWatch;
  readonly #silenceWatch = new SilenceWatch();
  readonly #retryWatch: RetryWatch;
  readonly #diskGuard: DiskGuard;
  readonly #slots: SlotKeeper;
  readonly #restart: MemberRestart;
  readonly #upkeep: PrimaryUpkeep;
  readonly #timers: Timer[];
  readonly #unwatch: () => void;
  #witnessedLsn = '0';

  static async start(parts: MemberParts, local: LocalOptions): Promise<LocalMember> {
    const { link } = parts;
    const { activity, clock, cluster, log } = link;
    await mkdir(local.folder, { recursive: true });
    const socket = new StandbySocket({
      folder: local.socketFolder,
      user: local.user,
      connect: parts.connectAsStandby,
      clock,
      logger: log,
    });
    await socket.start();
    const lease = new PrimaryLease({
      supportFrom: parts.supportFrom,
      ask: (node, epoch, answer) =>
        link.calls.ask(node, { type: 'stands', epoch }, (reply) => answer(reply?.yes === true)),
    });
    const support = new LeaseSupport(parts.supportFor);
    const streams = new StandbyStreams(() => link.record);
    const runner = await StepRunner.open({
      activity,
      clock,
      logger: log,
      server: local.server,
      stateFile: joinPath(local.folder, 'member.json'),
      socketFolder: local.socketFolder,
      connectToPrimary: () => parts.connect(link.followed?.primary ?? 0),
      self: () => link.self,
      record: () => link.followed,
      isRecordCurrent: () => cluster.hasCurrentCatalog,
      catchUp: () => cluster.catalog.catchUp(GROUP_SECTION),
      commonStopIn: () => parts.stopHold.commonStopIn,
      history: () => cluster.folderHistory,
      isServed: ({ phase, primary }) => phase === 'serving' && link.reports.get(primary)?.role === 'primary',
      supports: (node) => support.carriesLeaseOf(node),
      mayVote: parts.mayVote,
      othersSuffice: (record) =>
        link.othersOf(record).filter((node) => link.isPresent(node) && link.reports.get(node)?.isWitness !== false)
          .length >= pledgesNeeded(record),
      witnesses: new WitnessWatch(link),
      holdsLease: (record) => lease.holds(record.epoch, link.othersOf(record), record.k),
      tell: (request) => {
        if (request.type !== 'open' || (link.record?.epoch === request.epoch && parts.mayOpen())) link.tell(request);
        // What it needs for that is done while the record changes and the standbys come. Sessions go by the record's version.
        const { epoch, version } = link.record ?? {};
        if (request.type === 'promoted' && request.epoch === epoch && request.version === version) parts.mayOpen();
      },
      demand: (node, epoch) => {
        link.demand(node, epoch);
        if (support.givesUpWaiting(epoch, clock.monotonic_ms(), link.isHardToReach(node))) cluster.endSupport(node);
      },
      isHeldElsewhere: (record, held) => isHeldElsewhere(record, link.self, held, (node) => link.reportOf(node)),
      quiesce: parts.quiesce,
      standbys: () => streams.standbys,
      hasFollowed: () => {
        socket.dropWaiting();
        member.#leadStandby();
      },
    });
    const member: LocalMember = new LocalMember(parts, local, runner, socket, streams, support);
    return member;
  }

  private constructor(
    { link, view, guestReports, remark, stopHold }: MemberParts,
    { server, folder }: LocalOptions,
    runner: StepRunner,
    socket: StandbySocket,
    streams: StandbyStreams,
    support: LeaseSupport,
  ) {
    const { activity, clock, log } = link;
    this.#link = link;
    this.#view = view;
    this.#guestReports = guestReports;
    this.#remark = remark;
    this.#stopHold = stopHold;
    this.#server = server;
    this.#runner = runner;
    this.#socket = socket;
    this.#support = support;
    this.streams = streams;
    socket.onChange = () => activity.wake();
    streams.onChange = () => activity.wake();
    streams.onConfirmed = () => {
      if (link.record?.phase === 'opening') runner.wake();
    };
    this.admission = new StandbyAdmission(server, (node) => this.#mayCascade(node));
    this.#unwatch = server.watch(() => {
      activity.wake();
      this.admission.look();
    });
    this.#retention = new LogRetention(server, log);
    this.#diskGuard = new DiskGuard(server, folder, log);
    this.#commitWatch = new CommitWatch(server);
    this.#stallWatch = new StallWatch(server, log);
    this.#retryWatch = new RetryWatch(server, socket);
    this.#slots = new SlotKeeper(server, link);
    this.#restart = new MemberRestart(server, link, {
      hasSettingsOf: (record) => runner.hasSettingsOf(record),
      report: () => this.report(),
    });
    this.#upkeep = new PrimaryUpkeep(server, link);
    this.#timers = [
      // A server that hangs causes no event.
      clock.every(REPORT_MS, () => {
        if (this.#stallWatch.look(clock.monotonic_ms(), activity.isAsleep)) runner.noteStall();
      }),
      activity.every(REPORT_MS, () => this.sendReports()),
      activity.every(WITNESS_MS, () => this.#tellWitnesses()),
      clock.every(OUTGROWN_MS, () => void server.endOutgrown().catch(() => undefined)),
    ];
  }

  async stop(): Promise<void> {
    for (const timer of this.#timers) timer.cancel();
    this.#upkeep.stop();
    const stopped = this.#runner.stop();
    // Standbys that stop too wait to hear that this server is no primary any more.
    if (this.#stopHold.hasUnlogged) this.#tellOthers(this.report());
    await stopped;
    this.#unwatch();
    await this.#socket.stop();
  }

  get isSettled(): boolean {
    return this.#runner.isSettled && !this.#stallWatch.isStalled && this.#diskGuard.hasAmpleRoom;
  }

  recordChanged(): void {
    this.#leadStandby();
    this.admission.look();
    this.streams.recordChanged();
    this.#runner.wake();
  }

  /** As the primary of that record. */
  mayServe(record: GroupRecord): boolean {
    return this.#runner.primaryEpoch === record.epoch && this.#runner.holdsLease(record);
  }

  async answer(
    from: NodeId,
    call: Exclude<GroupCall, { type: 'report' | 'quiesce' | 'hold-database' | 'list-databases' | 'room' }>,
  ): Promise<GroupAnswer> {
    const runner = this.#runner;
    switch (call.type) {
      case 'stands':
        return { yes: this.#support.stands(from, call.epoch, runner.pledged) };
      case 'demand':
        await runner.yield(call.epoch);
        return { yes: runner.primaryEpoch === 0 };
      case 'checkpoint':
        await runner.checkpoint();
        return {};
      case 'prepare':
        if (call.version !== undefined) return answerOf(await this.#server.upgradeObstacle(call.version));
        runner.prepare(call.epoch);
        return {};
      case 'try':
        return runner.trySetting(call.name, call.value);
      case 'pending':
        return this.#restart.tellPending();
      case 'restart':
        return this.#restart.begin(call.epoch);
      case 'reinit':
        return answerOf(runner.reinit());
    }
  }

  report(): MemberReport {
    const { isFull } = this.#diskGuard;
    const { isStalled } = this.#stallWatch;
    const { readers } = this.streams;
    const report = this.#runner.report();
    const remark = this.#remark();
    return {
      ...report,
      ...(remark !== '' && { note: `${report.note}; ${remark}` }),
      ...(this.#stopHold.isStopping && { isStopping: true }),
      ...(this.#stopHold.hasUnlogged && { hasUnlogged: true }),
      ...(isFull && { isFull }),
      ...(this.#diskGuard.isReadOnly && this.#link.standby !== undefined && { isReadOnly: true }),
      ...(isStalled && { isStalled }),
      ...(readers.length > 0 && { readers }),
      ...this.#slots.report,
      ...this.#restart.report,
    };
  }

  sendReports(): void {
    this.#slots.look();
    this.#socket.restore();
    const report = this.#withStall(this.report());
    this.#link.noteReport(this.#link.self, report);
    this.#keepLog(report);
    void this.#lookForRetryLoop(report);
    const isReadOnly = this.#view().isFull || refusesWrites(this.#link.standby);
    this.#diskGuard.look(isReadOnly);
    this.#upkeep.look(isReadOnly);
    // A promotion waits for the worker that copies slots, which may be waiting here.
    if (this.#link.record?.primary === this.#link.self) this.#socket.dropWaiting();
    this.#tellOthers(report);
    this.#runner.notePrimaryLost(this.#epochOfLostPrimary());
  }

  #tellOthers(report: MemberReport): void {
    for (const { id, alive, connected } of this.#link.cluster.view().nodes) {
      if (id === this.#link.self || !alive) continue;
      if (connected) this.#link.calls.ask(id, { type: 'report', report }, () => undefined);
      else this.#prepareToReplace(id);
    }
  }

  async #lookForRetryLoop({ replayed }: MemberReport): Promise<void> {
    const { clock, followed } = this.#link;
    if (followed === null) return;
    // A copy that catches up reports no position, and gets on though its receiver may be refused again and again.
    const early = this.#server.state === 'starting' ? await this.#server.position().catch(() => null) : null;
    const loops = await this.#retryWatch.look(
      clock.monotonic_ms(),
      followed.epoch,
      String(early?.replayed ?? replayed),
    );
    const { state } = this.#server;
    if (loops > 0 && (state === 'standby' || state === 'starting')) this.#runner.noteRetryLoops(followed.epoch, loops);
  }

  /** 0 while this node or its standby has a connection to the primary, and that has not fallen silent. */
  #epochOfLostPrimary(): number {
    const { record, self, cluster, reports } = this.#link;
    if (record?.phase !== 'serving' || record.primary === self || !hasNode(record.voters, self)) return 0;
    const isConnected = cluster.view().nodes.some(({ id, connected }) => id === record.primary && connected);
    const isSilent = this.#silenceWatch.look(reports.get(record.primary), this.#link.isSupportEnding(record.primary));
    return !isSilent && (isConnected || this.#socket.isConnected) ? 0 : record.epoch;
  }

  /** Whether that node's standby may follow this server before its promotion is complete. */
  #mayCascade(node: NodeId): boolean {
    const { record, self } = this.#link;
    if (record?.primary !== self) return false;
    const choice = currentChoice(record);
    const isFollower = earlyFollowers(record).some((pledge) => pledge.node === node);
    return choice !== null && isFollower && this.#runner.endsAt(BigInt(choice.fork));
  }

  /** A node that has closed its connections is probably dead. The time until its lease ends is used for what is harmless if it is not. */
  #prepareToReplace(node: NodeId): void {
    const { record, self } = this.#link;
    if (record?.primary === node && hasNode(record.voters, self)) this.#runner.prepare(record.epoch);
  }

  #tellWitnesses(): void {
    const lsn = this.#link.reports.get(this.#link.self)?.replayed ?? '0';
    if (lsn === this.#witnessedLsn) return;
    this.#witnessedLsn = lsn;
    this.#link.cluster.noteFolderChanged();
  }

  #withStall(report: MemberReport): MemberReport {
    const now_ms = this.#link.clock.monotonic_ms();
    const { record } = this.#link;
    const stall = this.#commitWatch.look(now_ms, record && afterChange(record), report.role === 'primary');
    return stall === '' ? report : { ...report, stall };
  }

  #keepLog(report: MemberReport): void {
    const { record } = this.#link;
    if (record === null) return;
    const others = membersOf(record)
      .filter(({ node }) => node !== this.#link.self)
      .map(({ node }) => this.#link.reports.get(node) ?? null);
    this.#retention.look(this.#link.clock.monotonic_ms(), record.settings, report, [
      ...others,
      ...this.#guestReports(),
    ]);
  }

  #leadStandby(): void {
    const record = this.#link.followed;
    const socket = this.#socket;
    if (record === null) return;
    const { epoch, primary, chain } = record;
    const isOpen = chain.at(-1)?.epoch === epoch;
    // One that follows before the new primary can be connected to waits there.
    const isReady = isOpen || this.#runner.follows(epoch);
    if (isReady && primary !== this.#link.self) socket.lead(primary);
    else if (lastRecordOf(record) !== null) socket.letEnd();
    else socket.lead(0);
  }
}

export function answerOf(problem: string): GroupAnswer {
  return problem === '' ? { yes: true } : { problem };
}
