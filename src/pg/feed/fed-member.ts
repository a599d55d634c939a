/**
 * The server of this node while its group is fed from a backup. It takes the place of `LocalMember`, and keeps that one's durable state
 * true, so that an ordinary election can follow at any moment. Its steps are decided in fed-step.ts.
 */

import { join } from 'node:path';
import { type Duplex, duplexPair } from 'node:stream';
import type { Timer } from '../../base/clock.ts';
import type { NodeId } from '../../cluster/view.ts';
import { DiskGuard } from '../group/disk-guard.ts';
import { NEW_MEMBER } from '../group/durable-state.ts';
import { DurableStateFile } from '../group/durable-state-file.ts';
import { withHistory } from '../group/folder-history.ts';
import type { GroupAnswer, GroupCall, MemberReport } from '../group/group-calls.ts';
import type { GroupLink } from '../group/group-link.ts';
import { type GroupRecord, hasNode, membersOf, readersOf } from '../group/group-record.ts';
import { answerOf, type LocalOptions, type MemberParts } from '../group/local-member.ts';
import { MemberRestart } from '../group/member-restart.ts';
import { MemberSettings } from '../group/member-settings.ts';
import { mayJoin } from '../group/next-step.ts';
import { RefusedStarts } from '../group/standbys/refused-starts.ts';
import { StandbySocket } from '../group/standbys/standby-socket.ts';
import type { LocalServer } from '../server/local-server.ts';
import { END_CONFLICTS } from '../server/replay.ts';
import { type FedStep, type FedView, needsBase, nextFedStep } from './fed-step.ts';
import { isReadable, REPLAY_DELAY } from './feed-rules.ts';
import type { FeedStore } from './feed-store.ts';
import { LogSender } from './log-sender.ts';
import { copyBase, copyLog, type Peer } from './peer-copy.ts';
import { type GroupPoint, releasedBy, sqlOf } from './sql-point.ts';

const LOOK_MS = 100;
const RETRY_MS = 500;
const COPY_RETRY_MS = 5_000;
const OUTGROWN_MS = 1_000;
/** A WAL receiver reports every second. */
const SILENCE_MS = 5_000;
/** Longer than a read holds up the replay by default. */
const STANDSTILL_MS = 10_000;
/** A start may fail once for each of the four settings that the primary can have raised. */
const FAILURES_MAX = 5;
const NOTES: Readonly<Record<FedStep, string>> = {
  stop: 'stopping',
  discard: 'deleting its data',
  'copy-base': 'copying another server',
  'copy-log': 'catching up with the other servers',
  adopt: 'taking over a base backup',
  start: 'starting',
  follow: 'following the backup',
  wait: 'waiting for a server to copy',
};

export class FedMember {
  readonly #parts: MemberParts;
  readonly #link: GroupLink;
  readonly #server: LocalServer;
  readonly #store: FeedStore;
  readonly #file: DurableStateFile;
  readonly #socket: StandbySocket;
  readonly #settings: MemberSettings;
  readonly #restart: MemberRestart;
  readonly #diskGuard: DiskGuard;
  #timers: Timer[] = [];
  /** The newest released point of the base that the server has. */
  #point: GroupPoint | null = null;
  #sender: LogSender | null = null;
  /** Of the server's present process. `isUp`: it has caught up once, and takes connections. */
  #replay = { lsn: 0n, heardAt_ms: 0, isUp: false };
  #step: FedStep = 'start';
  #running: { readonly done: Promise<void>; readonly abort: AbortController; readonly since: number } | null = null;
  #notBefore_ms = 0;
  /** Starts since it was last up. */
  #starts = 0;
  readonly #refused = new RefusedStarts();
  #wantsCopy = false;
  #lostBase = 0;
  /** When the replay last moved, or had nothing to do. */
  #movedAt_ms = 0;
  #problem = '';

  static async start(parts: MemberParts, local: LocalOptions, store: FeedStore): Promise<FedMember> {
    const { activity, clock } = parts.link;
    const member = new FedMember(parts, local, store, await DurableStateFile.open(join(local.folder, 'member.json')));
    await local.server.setReadOnly(false);
    await member.#socket.start();
    member.#timers = [
      activity.every(LOOK_MS, () => member.#look()),
      clock.every(OUTGROWN_MS, () => void member.#freeReplay().catch(() => undefined)),
    ];
    return member;
  }

  private constructor(parts: MemberParts, local: LocalOptions, store: FeedStore, file: DurableStateFile) {
    const { link } = parts;
    const { clock, log: logger } = link;
    const { server, user } = local;
    this.#parts = parts;
    this.#link = link;
    this.#server = server;
    this.#store = store;
    this.#file = file;
    this.#socket = new StandbySocket({
      folder: local.socketFolder,
      user,
      connect: () => this.#accept(),
      clock,
      logger,
    });
    this.#settings = new MemberSettings({ server, record: () => link.record, clock, logger });
    this.#restart = new MemberRestart(server, link, {
      hasSettingsOf: (record) => this.#settings.areOf(withBoundedDelay(record)),
      report: () => this.report(),
    });
    this.#diskGuard = new DiskGuard(server, local.folder, logger);
  }

  /** At a promotion a server that is up goes on running and follows nobody, so that it need not replay anything again. */
  async stop(isPromotion = false): Promise<void> {
    const server = this.#server;
    for (const timer of this.#timers.splice(0)) timer.cancel();
    this.#running?.abort.abort();
    const ended = isPromotion && this.#isReadable ? server.follow(null) : server.stop('fast');
    await ended.catch(() => server.fence());
    await this.#running?.done;
    await this.#socket.stop();
    await this.#file.close();
  }

  get isSettled(): boolean {
    return this.#step === 'wait' || (this.#step === 'follow' && this.#isReadable);
  }

  /** The point whose log other servers may copy from this one. */
  get point(): GroupPoint | null {
    return this.#point;
  }

  mayServe({ feed }: GroupRecord): boolean {
    return feed !== undefined;
  }

  /** Also after a change of the standby's record. */
  recordChanged(): void {
    const { record, cluster, clock, id } = this.#link;
    const since = record?.feed?.since;
    const point = releasedBy(this.#link.standby)[id];
    if (this.#running?.since !== since) this.#running?.abort.abort();
    if (record === null || since === undefined || point === undefined || point.base !== record.lastBase) return;
    // A node that has just started may have a record from before a promotion.
    if (!cluster.hasCurrentCatalog || this.#file.state.pledged > record.epoch || this.#timers.length === 0) return;
    if (this.#file.state.fedSince === since && this.#store.endOf(point.base) >= BigInt(point.end)) this.#point = point;
    this.#sender?.wake();
    if (this.#running !== null || clock.monotonic_ms() < this.#notBefore_ms) return;
    const abort = new AbortController();
    const done = this.#doNext(record, since, point, abort.signal)
      .catch((error: unknown) => this.#failed(error, abort.signal))
      .then((hasMore) => {
        this.#running = null;
        if (hasMore) this.recordChanged();
      });
    this.#running = { done, abort, since };
  }

  async answer(_from: NodeId, call: GroupCall): Promise<GroupAnswer> {
    if (call.type === 'try') return this.#settings.trySetting(call.name, call.value);
    if (call.type === 'pending') return this.#isReadable ? this.#restart.tellPending() : {};
    if (call.type === 'restart') return this.#restart.begin(call.epoch);
    if (call.type !== 'reinit') return {};
    this.#wantsCopy = this.#peerThat(isReadable) !== undefined;
    return answerOf(this.#wantsCopy ? '' : 'no other server of the group can be copied');
  }

  report(): MemberReport {
    const { record, self } = this.#link;
    const point = this.#point;
    const role = record?.primary === self ? 'primary' : 'standby';
    return {
      role: this.#isReadable ? role : 'down',
      replayed: String(this.#replay.lsn),
      note: [NOTES[this.#step], this.#problem, this.#server.failure].filter((part) => part !== '').join('; '),
      isWitness: false,
      mayJoin: record !== null && mayJoin(record, self, this.#file.state),
      ...(record?.readers && { readers: readersOf(record).map(({ node }) => node) }),
      ...(this.#lostBase !== 0 && { lostBase: this.#lostBase }),
      ...(point && { fed: { base: point.base, end: point.end } }),
      ...(this.#parts.stopHold.isStopping && { isStopping: true }),
      ...(this.#diskGuard.isFull && { isFull: true }),
      ...this.#restart.report,
    };
  }

  sendReports(): void {
    const link = this.#link;
    const report = this.report();
    link.noteReport(link.self, report);
    for (const { id, alive, connected } of link.cluster.view().nodes)
      if (id !== link.self && alive && connected) link.calls.ask(id, { type: 'report', report }, () => undefined);
  }

  get #isReadable(): boolean {
    const { isUp, heardAt_ms } = this.#replay;
    const isHeard = this.#link.clock.monotonic_ms() - heardAt_ms < SILENCE_MS;
    const isLeftBehind =
      heardAt_ms - this.#movedAt_ms > STANDSTILL_MS &&
      this.#peerThat((report) => isReadable(report) && BigInt(report.replayed) > this.#replay.lsn) !== undefined;
    return isUp && isHeard && !isLeftBehind && this.#server.state === 'standby' && this.#problem === '';
  }

  /** A promotion waits for no read, and for no pause. */
  async #freeReplay(): Promise<void> {
    await this.#server.endOutgrown();
    const isHeldUp = this.#replay.heardAt_ms - this.#movedAt_ms > OUTGROWN_MS;
    if (isHeldUp && this.#link.standby?.promotion !== undefined)
      await this.#server.query(`SELECT pg_wal_replay_resume(); ${END_CONFLICTS}`);
  }

  #look(): void {
    this.#socket.restore();
    this.#diskGuard.look(false);
    this.recordChanged();
    this.sendReports();
  }

  /** True when another step may follow at once. */
  async #doNext(record: GroupRecord, since: number, point: GroupPoint, signal: AbortSignal): Promise<boolean> {
    const server = this.#server;
    // A folder that was put back has a beginning of the same log, and catches up like any other.
    const state = withHistory(this.#file.state, this.#link.cluster.folderHistory, true);
    if (state !== this.#file.state) await this.#file.write({ ...state, isOutdated: false });
    const end = this.#store.endOf(point.base);
    const isRunning = !['absent', 'stopped', 'failed'].includes(server.state);
    if (!isRunning) this.#replay = { lsn: 0n, heardAt_ms: 0, isUp: false };
    const view: FedView = {
      isMember: hasNode(membersOf(record), this.#link.self),
      hasPeer: this.#peerThat(isReadable) !== undefined,
      staged: end === 0n ? 'nothing' : end < BigInt(point.end) ? 'some' : 'all',
      hasAdopted: state.fedSince === since,
      server: isRunning ? 'running' : (await server.exists()) ? 'stopped' : 'absent',
      wantsCopy: this.#wantsCopy || this.#starts > FAILURES_MAX,
    };
    this.#lostBase = needsBase(view, this.#peerBeyond(end) !== undefined) ? point.base : 0;
    const step = nextFedStep(view);
    this.#step = step;
    if (step === 'start' || (step === 'follow' && this.#replay.isUp))
      await this.#settings.apply(withBoundedDelay(record));
    signal.throwIfAborted();
    await this.#carryOut(step, since, point, signal);
    this.#problem = '';
    return step === 'copy-log' ? this.#store.endOf(point.base) > end : step !== 'follow' && step !== 'wait';
  }

  async #carryOut(step: FedStep, since: number, point: GroupPoint, signal: AbortSignal): Promise<void> {
    const store = this.#store;
    switch (step) {
      case 'stop':
        return this.#server.fence();
      case 'discard':
        return this.#discard(point);
      case 'copy-base': {
        const peer = this.#peerThat(isReadable);
        if (peer === undefined) return;
        await this.#discard(point);
        return copyBase(store, point, peer, signal);
      }
      case 'copy-log': {
        const peer = this.#peerBeyond(store.endOf(point.base));
        if (peer !== undefined && !(await copyLog(store, point.base, peer))) this.#wantsCopy = true;
        return;
      }
      case 'adopt':
        this.#forgetData();
        await store.adopt(point);
        return this.#noteData(since);
      case 'start':
        return this.#start(point, signal);
      case 'follow':
        return this.#follow(point);
      case 'wait':
    }
  }

  async #start(point: GroupPoint, signal: AbortSignal): Promise<void> {
    const hasFailed = this.#starts > 1;
    if (hasFailed) await this.#settings.leaveOutBad();
    signal.throwIfAborted();
    this.#starts += 1;
    this.#point ??= point;
    this.#socket.lead(this.#link.self);
    const fence = (): void => void this.#server.fence().catch(() => undefined);
    signal.addEventListener('abort', fence);
    try {
      await this.#server.startStandby({ applicationName: 'folkmoot standby', socketFolder: this.#socket.folder });
      this.#refused.forget();
      // It may have started without some, which then are pending.
      if (hasFailed) this.#settings.forget();
    } catch (error) {
      if (this.#refused.mayPass(error, this.#link.clock.monotonic_ms())) this.#starts -= 1;
      throw error;
    }
  }

  async #follow(point: GroupPoint): Promise<void> {
    const replay = this.#replay;
    await this.#store.dropReplayed(point, replay.lsn);
    const finished = sqlOf(this.#link.standby?.point)[this.#link.id];
    if (replay.isUp || replay.lsn < BigInt((finished?.base === point.base ? finished : point).mark)) return;
    replay.isUp = (await this.#server.position().catch(() => null)) !== null;
    if (replay.isUp) this.#starts = 0;
  }

  async #discard({ base }: GroupPoint): Promise<void> {
    this.#forgetData();
    await this.#store.remove(base);
    await this.#server.remove();
    await this.#file.write({ ...this.#file.state, fedSince: 0 });
  }

  #forgetData(): void {
    this.#point = null;
    this.#socket.lead(0);
    this.#replay = { lsn: 0n, heardAt_ms: 0, isUp: false };
    this.#wantsCopy = false;
    this.#starts = 0;
  }

  /** As if it had been a voter under a primary of that epoch. */
  #noteData(epoch: number): Promise<void> {
    return this.#file.write({
      ...this.#file.state,
      ...NEW_MEMBER,
      pledged: epoch,
      base: epoch,
      branch: { epoch, fork: '0' },
      voted: epoch,
      isOutdated: false,
      fedSince: epoch,
    });
  }

  #failed(error: unknown, signal: AbortSignal): false {
    if (signal.aborted) return false;
    const problem = error instanceof Error ? error.message : String(error);
    if (problem !== this.#problem)
      this.#link.log.warn({ error, step: this.#step }, 'a step of the PostgreSQL server failed; trying again');
    this.#problem = problem;
    this.#notBefore_ms = this.#link.clock.monotonic_ms() + (this.#step === 'copy-base' ? COPY_RETRY_MS : RETRY_MS);
    return false;
  }

  #peerBeyond(end: bigint): Peer | undefined {
    return this.#peerThat(({ fed }) => BigInt(fed?.end ?? 0) > end);
  }

  /** Among the other servers that have the group's base. */
  #peerThat(fits: (report: MemberReport) => boolean): Peer | undefined {
    const { record, self, cluster, id: group } = this.#link;
    const base = record?.lastBase;
    const node = (record === null ? [] : membersOf(record)).find((member) => {
      const report = this.#link.reportOf(member.node);
      return member.node !== self && report !== null && report.fed?.base === base && fits(report);
    })?.node;
    if (node === undefined) return undefined;
    return {
      connect: () => this.#parts.connect(node),
      read: async (from) => {
        const { result, data } = await cluster.backup.ask<boolean>(
          'sql-feed-read',
          { group, base, from: String(from) },
          { node },
        );
        return result ? data : null;
      },
    };
  }

  #accept(): Duplex {
    const [near, far] = duplexPair();
    near.on('close', () => far.destroy());
    far.on('close', () => near.destroy());
    const [first, replay] = [this.#point, this.#replay];
    if (first === null) return near.destroy();
    const point = (): GroupPoint => (this.#point?.base === first.base ? this.#point : first);
    this.#sender = new LogSender(far, {
      source: point,
      limit: () => BigInt(point().mark),
      read: async (from, to) => {
        const log = await this.#store.readForReplay(first.base, from, to).catch(() => null);
        if (log !== null) return log;
        if (replay === this.#replay) this.#wantsCopy = true;
        if (this.#wantsCopy && this.#step === 'start') this.#running?.abort.abort();
        throw new Error('the staged log is gone');
      },
      onReplayed: (lsn) => {
        const hasArrived = lsn > replay.lsn && lsn >= BigInt(point().mark);
        if (lsn > replay.lsn || lsn >= BigInt(point().mark)) this.#movedAt_ms = this.#link.clock.monotonic_ms();
        replay.lsn = lsn;
        replay.heardAt_ms = this.#link.clock.monotonic_ms();
        if (hasArrived) this.sendReports();
      },
    });
    return near;
  }
}

/** With a delay of -1 a single read could stop the whole standby cluster for good. */
function withBoundedDelay(record: GroupRecord): GroupRecord {
  const isEndless = ([name, value]: [string, string]): boolean => REPLAY_DELAY.test(name) && value.includes('-');
  return {
    ...record,
    settings: Object.fromEntries(Object.entries(record.settings).filter((each) => !isEndless(each))),
  };
}
