/**
 * On the primary of one group, for one epoch: does the group's duties in a move, and keeps the catalog's list of its
 * databases true, however they were made or dropped.
 */
import { describeError } from '../../base/errors.ts';
import type { ChangeOptions } from '../../cluster/catalog/catalog.ts';
import { askServer } from '../group/ask-server.ts';
import type { GroupOptions } from '../group/group-link.ts';
import { FIRST_GROUP, guestName, voterName } from '../group/group-record.ts';
import type { PostgresGroup } from '../group/postgres-group.ts';
import { OldTransactionWait } from '../planned/old-transactions.ts';
import type { WireClient } from '../server/wire-client.ts';
import { DatabaseSql, type FoundDatabase } from './database-sql.ts';
import { hasHandedOver, type ListedRecords, type Move, openMove, readDatabases, readGroups } from './directory.ts';
import type { DirectoryRequest, Seen } from './directory-rules.ts';
import { GuestFeed } from './guest-feed.ts';
import { doDuty, type MoveSite } from './move-duties.ts';
import { guestsOf, type MoveOutcome } from './move-rules.ts';

export interface KeeperParts extends Pick<GroupOptions, 'clock' | 'logger'> {
  readonly records: () => ListedRecords;
  readonly change: (request: DirectoryRequest, options?: ChangeOptions) => Promise<unknown>;
  readonly holdClients: (move: Move) => Promise<void>;
  readonly spareSession?: (group: number) => WireClient | undefined;
  readonly updateRoles: (group: number) => Promise<void>;
  readonly noteRoles: (query: (sql: string) => Promise<readonly unknown[]>) => Promise<void>;
}

const LIST_MS = 500;
const RETRY_MS = 100;
/** The statement that a name is reserved for is sent at once. */
const RESERVED_MS = 10_000;
/** What the new group's servers may have left to replay while clients wait. */
const LAG_BYTES_MAX = 4n * 1024n * 1024n;
const REACH_MS = 1_500;
const LOOK_MS = 1;
/** Clients wait for the new group's request to serve, and for no report of the opening. */
const CONFIRM_AFTER_MS = 250;
/** DROP DATABASE makes a checkpoint, which would keep the disks from the clients that have waited. */
const DROP_AFTER_MS = 500;

const stageOf = (move: Move | null): string => (move === null ? '' : `${move.to} ${move.phase} ${move.attempt}`);
const notLocked = ({ database }: Move, why: string): string => `the old copy of "${database}" is not locked: ${why}`;

export class DatabaseKeeper {
  readonly epoch: number;
  readonly #parts: KeeperParts;
  readonly #group: PostgresGroup;
  readonly #sql: DatabaseSql;
  readonly #feed = new GuestFeed((lsn) => this.#group.streams?.limitGuests(lsn));
  /** Why its last step failed. */
  #problem = '';
  #isBusy = false;
  #isEnded = false;
  #isPreparing = false;
  #mayOpen = false;
  /** Why it may not. */
  #obstacle = '';
  #openAt_ms = 0;
  #stage = '';
  #stageSince_ms = 0;
  #due_ms = 0;
  #listAt_ms = 0;
  /** Ends the wait for the answer to a report. */
  #stageChanged: () => void = () => undefined;
  /** The report that begins that stage, and whether no node acts on an earlier one any more. */
  #announced: { readonly stage: string; readonly isDone: Promise<boolean> } | null = null;
  /** Null before it has begun, and after a failure. */
  #closingOthers: Promise<void> | null = null;
  /** Of the present stage. */
  #oldTransactions: OldTransactionWait | null = null;

  constructor(parts: KeeperParts, group: PostgresGroup, epoch: number) {
    this.#parts = parts;
    this.#group = group;
    this.epoch = epoch;
    this.#sql = new DatabaseSql(group, group.record?.primary ?? 0, () => parts.spareSession?.(group.id));
  }

  /** For `status`; empty when all is well. */
  get remark(): string {
    const move = openMove(this.#parts.records());
    if (move?.phase === 'copying' && this.#oldTransactions !== null) return this.#oldTransactions.remark;
    if (move === null || this.#obstacle !== '' || !this.#sql.fence.isQueued) return this.#obstacle;
    return notLocked(
      move,
      `it stays closed; ${this.#problem || 'it waits for a transaction'}; see pg_prepared_xacts and pg_database`,
    );
  }

  /** Asked until it is true: a new primary serves nobody before it has the fence of the one before, and a note of its roles. */
  mayOpen(): boolean {
    const { records, logger, clock } = this.#parts;
    const { id, member } = this.#group;
    const move = openMove(records());
    const left = move !== null && hasHandedOver(move, id) ? move : null;
    if (left === null && id === FIRST_GROUP) this.#obstacle = '';
    if (this.#mayOpen || (left === null && id === FIRST_GROUP)) return true;
    if (this.#isPreparing || clock.monotonic_ms() < this.#openAt_ms) return false;
    this.#isPreparing = true;
    // A move's clients wait, so the duties of its new group begin before that serves.
    if (move?.to === id && move.phase === 'splitting') this.look();
    void this.#prepareToOpen(left).then((obstacle) => {
      if (obstacle !== this.#obstacle && obstacle !== '' && !this.#isEnded)
        logger.warn({ obstacle }, 'a primary does not serve yet; trying again');
      this.#obstacle = obstacle;
      this.#isPreparing = false;
      this.#mayOpen = obstacle === '';
      this.#openAt_ms = clock.monotonic_ms() + RETRY_MS;
      member?.recordChanged();
    });
    return false;
  }

  /** Resolves with the obstacle. `left`: a move that has taken a database away. */
  async #prepareToOpen(left: Move | null): Promise<string> {
    try {
      if (this.#group.id !== FIRST_GROUP) await this.#parts.noteRoles((sql) => this.#current.ask(sql));
    } catch (error) {
      return `the roles are not noted: ${describeError(error).text}`;
    }
    if (left === null || left.keepsCopies) return '';
    try {
      await this.#current.resumeFence(left.oid);
      return '';
    } catch (error) {
      // Its queue keeps clients out, and only a client can remove what makes it fail.
      return !this.#isEnded && this.#sql.fence.isQueued ? '' : notLocked(left, describeError(error).text);
    }
  }

  /** Often, and when the catalog has changed. */
  look(): void {
    const { clock, records, logger } = this.#parts;
    const move = openMove(records());
    const stage = stageOf(move);
    if (stage !== this.#stage) this.#stageChanged();
    if (this.#isBusy || this.#isEnded) return;
    const now_ms = clock.monotonic_ms();
    if (stage !== this.#stage) {
      this.#stage = stage;
      this.#stageSince_ms = now_ms;
      this.#oldTransactions = null;
      this.#feed.reset(guestsOf(records())?.from === this.#group.id);
    } else if (now_ms < this.#due_ms) return;
    this.#isBusy = true;
    void this.#work(move)
      .then(
        () => '',
        (error: unknown) => describeError(error).text,
      )
      .then((problem) => {
        if (problem !== this.#problem && problem !== '' && !this.#isEnded)
          logger.warn({ problem, phase: move?.phase }, 'the databases of a group were not looked after; trying again');
        this.#problem = problem;
        this.#isBusy = false;
        this.#due_ms = clock.monotonic_ms() + RETRY_MS;
        this.look();
      });
  }

  end(): void {
    this.#isEnded = true;
    this.#sql.end();
    this.#feed.stop();
  }

  /** Makes the catalog's entries of this group what the server has. */
  async list(): Promise<void> {
    const { records, clock, change } = this.#parts;
    const group = this.#group.id;
    // Until its move is complete, a new group has copies of databases that are not its own.
    if (openMove(records())?.to === group) return;
    const entries = readDatabases(records());
    const own = [...entries].filter(([, entry]) => entry.group === group);
    const isOld = (at_ms: number | undefined): boolean => at_ms !== undefined && clock.wall_ms() - at_ms > RESERVED_MS;
    const mayExpire = own.some(([, entry]) => isOld(entry.reservedAt_ms)) && !(await this.#sql.isCreating());
    const found = new Set((await this.#sql.list()).map(({ name }) => name));
    const added = [...found].filter((name) => !entries.has(name));
    const made: Seen[] = [];
    const gone: Seen[] = [];
    for (const [name, { stamp, reservedAt_ms }] of own) {
      if (found.has(name) && reservedAt_ms !== undefined) made.push([name, stamp]);
      if (!found.has(name) && (reservedAt_ms === undefined || (mayExpire && isOld(reservedAt_ms))))
        gone.push([name, stamp]);
    }
    if (added.length + made.length + gone.length > 0 && !this.#isEnded)
      await change({ type: 'list-databases', group, added, made, gone });
  }

  async #work(move: Move | null): Promise<void> {
    const { clock, records } = this.#parts;
    const group = this.#group.id;
    if (move?.from !== group || move.phase === 'copying') this.#sql.fence.end();
    const outcome = move && (await doDuty(move, group, this.#siteOf(move)));
    if (move !== null && outcome !== null) {
      await this.#report(move, outcome);
    } else if (clock.monotonic_ms() >= this.#listAt_ms && (move !== null || readGroups(records()).length > 1)) {
      this.#listAt_ms = clock.monotonic_ms() + LIST_MS;
      await this.list();
    }
  }

  /** The answer comes when all nodes know of it. The next duty begins as soon as this one does. */
  async #report(move: Move, outcome: MoveOutcome): Promise<void> {
    const { to, phase, attempt } = move;
    const isFenced = phase === 'copying' && outcome.is === 'done';
    const report = {
      type: 'move-report',
      to,
      phase,
      attempt,
      group: this.#group.id,
      epoch: this.epoch,
      outcome,
    } as const;
    const answer = this.#parts.change(report, { isFenced });
    if (isFenced) {
      const stage = stageOf({ ...move, phase: 'holding', attempt: attempt + 1 });
      this.#announced = { stage, isDone: answer.then(() => true).catch(() => false) };
    }
    await Promise.race([answer, new Promise<void>((resolve) => (this.#stageChanged = resolve))]);
  }

  async #announce(move: Move): Promise<void> {
    if (this.#announced?.stage === stageOf(move) && (await this.#announced.isDone)) return;
    await this.#parts.change({ type: 'announce-move' }, { isFenced: true });
  }

  async #find({ oid }: Move, which: 'moving' | 'others'): Promise<FoundDatabase[]> {
    return (await this.#current.list()).filter((found) => (found.oid === oid) === (which === 'moving'));
  }

  #closeOthers(move: Move): Promise<void> {
    this.#closingOthers ??= this.#close(move, 'others').catch((error: unknown) => {
      this.#closingOthers = null;
      throw error;
    });
    return this.#closingOthers;
  }

  async #close(move: Move, which: 'moving' | 'others'): Promise<void> {
    const all = await this.#current.list();
    if (which === 'others' && all.some(({ oid, isOpen }) => oid === move.oid && isOpen)) return;
    const databases = all.filter(({ oid }) => (oid === move.oid) === (which === 'moving'));
    await this.#current.close(databases, { isCopy: which === 'others', isDurable: false });
    await this.#current.endBackends(databases);
  }

  /** A duty of an earlier epoch must not reach the server when that is primary again. */
  get #current(): DatabaseSql {
    if (this.#isEnded) throw new Error('the server is no longer the primary');
    return this.#sql;
  }

  #siteOf(move: Move): MoveSite {
    const { clock, holdClients, updateRoles } = this.#parts;
    const find = (which: 'moving' | 'others'): Promise<FoundDatabase[]> => this.#find(move, which);
    return {
      obstacle: () => this.#current.obstacle(move),
      isTimeToHold: () => this.#isTimeToHold(move),
      holdClients: async () => {
        await Promise.all([holdClients(move), this.#announce(move)]);
      },
      close: (which) => (which === 'others' ? this.#closeOthers(move) : this.#close(move, which)),
      fence: async () => {
        if (move.keepsCopies) return;
        if (move.phase !== 'holding') return this.#current.resumeFence(move.oid);
        for (const database of await find('moving')) await this.#current.raiseFence(database);
      },
      open: async () => this.#current.open(move.oid),
      reopen: async () => {
        for (const database of await find('moving')) await this.#current.reopen(database);
      },
      listOthers: async () => this.#current.otherOids(move.oid),
      confirm: async () => {
        await this.#untilInStage(CONFIRM_AFTER_MS);
        await this.#current.mark();
      },
      endLog: () => this.#feed.end(() => this.#current.mark()),
      copiesReach: (lsn) => this.#reach(move.voters, lsn),
      updateRoles: () => updateRoles(this.#group.id),
      drop: async (which) => {
        await this.#untilInStage(DROP_AFTER_MS);
        const oids = which === 'moving' ? [move.oid] : (move.copies ?? []);
        if (move.keepsCopies) return this.#current.setAside(oids, this.#group.id);
        for (const database of which === 'moving' ? await find(which) : []) {
          await this.#current.resumeFence(database.oid);
          await this.#current.fence.giveUp(database.name);
        }
        const own = { oid: await this.#current.ownOid(), name: 'postgres', isOpen: true };
        const copies = [own, ...(await find(which))].filter(({ oid }) => oids.includes(oid));
        for (const database of copies) await this.#current.rollBackPrepared(database);
        for (const database of copies) if (database !== own) await this.#current.drop(database);
        if (copies.includes(own)) await this.#current.emptyOwnDatabase();
      },
      phaseFor_ms: () => clock.monotonic_ms() - this.#stageSince_ms,
    };
  }

  async #untilInStage(duration_ms: number): Promise<void> {
    const { clock } = this.#parts;
    const left_ms = this.#stageSince_ms + duration_ms - clock.monotonic_ms();
    if (left_ms > 0) await new Promise<void>((resolve) => clock.after(left_ms, resolve));
  }

  /** A new segment of the log is begun, since the promotion copies the last one and standbys fetch it whole. */
  async #isTimeToHold(move: Move): Promise<boolean> {
    const { voters } = move;
    const end = BigInt(this.#group.member?.report().replayed ?? 0);
    const replicas = (await this.#group.server?.replication()) ?? [];
    const near = replicas.filter(({ replayed }) => replayed > 0n && end - replayed <= LAG_BYTES_MAX);
    const names = near.map(({ applicationName }) => applicationName);
    if (!this.#areAmong(voters, names)) return false;
    if (!move.isForced && !(await this.#haveOldTransactionsEnded(move))) return false;
    await Promise.all([this.#current.switchLog(), this.#current.fence.connect()]);
    return this.#reach(voters, await this.#current.mark());
  }

  /** On the standbys too, whose copy of the database is dropped. */
  #haveOldTransactionsEnded({ oid }: Move): Promise<boolean> {
    const { clock } = this.#parts;
    const running = this.#group.view().servers.filter(({ role }) => role !== 'down');
    const servers = running.map(({ node, name }) => ({ name, ask: askServer(this.#group, node, clock) }));
    this.#oldTransactions ??= new OldTransactionWait(clock);
    return this.#oldTransactions.isOver(oid, servers);
  }

  /** Whether they have flushed so far, in time. */
  async #reach(voters: Move['voters'], lsn: bigint): Promise<boolean> {
    const { clock } = this.#parts;
    const end_ms = clock.monotonic_ms() + REACH_MS;
    const arrived = (): string[] =>
      [...(this.#group.streams?.standbys ?? [])].filter(({ flushed }) => flushed >= lsn).map(({ name }) => name);
    while (!this.#areAmong(voters, arrived())) {
      if (clock.monotonic_ms() > end_ms) return false;
      await new Promise<void>((resolve) => clock.after(LOOK_MS, resolve));
    }
    return true;
  }

  /** The epoch in a standby's name says that its history is this primary's. */
  #areAmong(voters: Move['voters'], names: readonly string[]): boolean {
    return voters.every(({ node }) => names.includes(guestName(voterName(node, this.epoch))));
  }
}
