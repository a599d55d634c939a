/** Runs a command inside a transaction, with all that surrounds it: eviction, effects on other clients, statistics and failures. */

import type { Clock } from '../../../base/clock.ts';
import type { Logger } from '../../../base/log.ts';
import type { Prng } from '../../../base/prng.ts';
import { type ClusterVersion, hasVersion } from '../../../cluster/cluster-version.ts';
import type { Router } from '../../../cluster/view.ts';
import { isStateFault } from '../../../storage/errors.ts';
import { RefusedError, type Transaction } from '../../../tablet/operation.ts';
import type { Blocking } from '../blocking/blocking.ts';
import { MemoryMeter } from '../eviction/memory-meter.ts';
import { isSet } from '../eviction/policy.ts';
import { AbsentKeys } from '../keys/absent-keys.ts';
import { databaseOf } from '../keys/databases.ts';
import { Effects } from '../notifications/effects.ts';
import { AbandonedError, ErrorText, ReplyError, ReplyTooLongError, replyError } from '../protocol/errors.ts';
import type { ReplyOwner } from '../protocol/pending-reply.ts';
import { ReplyForm, type ReplyHolder } from '../protocol/reply-writer.ts';
import type { Request } from '../protocol/request.ts';
import type { TurnBudget } from '../protocol/turn-budget.ts';
import type { Message } from '../pubsub/kinds.ts';
import type { PubSub } from '../pubsub/pubsub.ts';
import type { SearchIndexes } from '../search/cluster/search-indexes.ts';
import type { Configuration } from '../server/configuration.ts';
import type { KeyProfile } from '../stats/key-profile.ts';
import { SlowLog } from '../stats/slow-log.ts';
import type { DoorStatistics } from '../stats/statistics.ts';
import { Histogram, Timings } from '../stats/timings.ts';
import type { Command, CommandTable } from '../table/command-table.ts';
import { carriedKeys } from './carried-commands.ts';
import { CommandContext, type FoundKeys, type RunnableCommand, type ScriptRunner } from './context.ts';
import type { DatabaseMap } from './database-map.ts';
import { hasKeysIn } from './routing.ts';
import type { Topology } from './topology.ts';

/** One command as the evaluator needs it. Its reply is left here. */
export interface Evaluation extends ReplyHolder {
  readonly command: Command;
  readonly request: Request;
  readonly keySlot: number;
  readonly mapEpoch: number;
  readonly resp3: boolean;
  readonly staleRead: boolean;
  readonly owner: ReplyOwner;
  readonly replyBytes: number;
  /** Of a read of one key: its metadata, or null for none, where that was looked up already. */
  readonly keyValue?: Buffer | null | undefined;
  /** The same for a read of several keys. */
  readonly found?: FoundKeys | undefined;
  /** Of a step whose asker takes its result without RESP. */
  readonly resultHolder?: CommandContext['resultHolder'];
  /** Nothing worth timing has happened since the last evaluation ended, so one reading of the clock serves both. */
  readonly follows?: boolean;
  /** Set above -1 when nothing was done, since the command belongs to that slot. */
  wantedSlot: number;
  /** May refuse the reply for its size. */
  checkReply(): void;
  /** Throws: nothing of the command is done, and its reply is this error. */
  refuse(text: string): never;
}

export interface EvaluatorParts {
  readonly router: Router;
  readonly clock: Clock;
  readonly topology: Topology;
  readonly statistics: DoorStatistics;
  readonly logger: Logger;
  readonly turn: TurnBudget;
  readonly configuration: Configuration;
  readonly prng: Prng;
  readonly table: CommandTable;
  readonly scripts: ScriptRunner;
  readonly blocking: Blocking;
  readonly databases: DatabaseMap;
  readonly pubsub: PubSub;
  readonly indexes: SearchIndexes;
  readonly sightOf: CommandContext['sightOf'];
}

export class Evaluator {
  readonly absentKeys = new AbsentKeys((slot) => this.topology.tabletOf(slot));
  readonly router: Router;
  readonly clock: Clock;
  readonly topology: Topology;
  readonly statistics: DoorStatistics;
  readonly scripts: ScriptRunner;
  readonly pubsub: PubSub;
  readonly blocking: Blocking;
  readonly configuration: Configuration;
  readonly databases: DatabaseMap;
  readonly indexes: SearchIndexes;
  readonly timings: Timings;
  /** Undefined while no limit and no policy is set. */
  meter: MemoryMeter | undefined;
  /** Of the command that was evaluated last. */
  took_ms = 0;
  #ended_ms = 0;
  readonly slowLog: SlowLog;
  readonly #logger: Logger;
  readonly #table: CommandTable;
  readonly turn: TurnBudget;
  readonly #context: CommandContext;

  constructor(parts: EvaluatorParts) {
    this.router = parts.router;
    this.clock = parts.clock;
    this.topology = parts.topology;
    this.statistics = parts.statistics;
    this.#logger = parts.logger;
    this.#table = parts.table;
    this.turn = parts.turn;
    this.scripts = parts.scripts;
    this.pubsub = parts.pubsub;
    this.blocking = parts.blocking;
    this.configuration = parts.configuration;
    this.databases = parts.databases;
    this.indexes = parts.indexes;
    this.timings = new Timings(parts.configuration);
    this.slowLog = new SlowLog(parts.configuration);
    const find = (request: Request): RunnableCommand | undefined => runnable(parts.table, request);
    this.#context = new CommandContext(parts.configuration, parts.prng, find, parts.scripts, new Effects(this));
    this.#context.indexes = parts.indexes;
    this.#context.sightOf = parts.sightOf;
    this.settingsChanged();
  }

  /** A key of this slot has been evicted. */
  protected evicted(_slot: number): void {}

  settingsChanged(): void {
    const { configuration, topology, clock, databases } = this;
    const context = this.#context;
    const isMetered = isSet(configuration.eviction) || configuration.databaseEviction.some(Boolean);
    if (!isMetered) this.meter = undefined;
    else if (this.meter !== undefined) this.meter.policyChanged();
    else {
      this.meter = new MemoryMeter({
        settings: configuration,
        topology,
        prng: context.prng,
        clock,
        numberOf: (physical) => databases.numberOf(physical),
        evicted: (slot) => {
          this.statistics.noteEviction(databases.numberOf(databaseOf(slot)));
          this.evicted(slot);
        },
      });
    }
    context.keyspace.reader = this.meter && context;
    context.isOutOfMemory = false;
  }

  /** Drops what is remembered of keys beyond a term. The sizes begin at nothing, so a standby never evicts or runs out of memory. */
  forgetKeys(): void {
    this.#context.keyspace.indexes.clear();
    this.meter = undefined;
    this.settingsChanged();
  }

  /** Of the command that was evaluated last: see `Keyspace.metExpiry_ms`. */
  get metExpiry_ms(): number {
    return this.#context.keyspace.metExpiry_ms;
  }

  hasVersion(version: ClusterVersion): boolean {
    return hasVersion(this.router.view(), version);
  }

  /** Returns what is to be published when it is committed. */
  run(operation: Evaluation, transaction: Transaction): readonly Message[] | undefined {
    const messages = this.evaluate(operation, transaction);
    this.record(operation);
    return messages;
  }

  /** As `run`, for a command that counts in the statistics only if `record` follows. `lentBytes_max`: as for `ReplyWriter.takeInto`. */
  evaluate(operation: Evaluation, transaction: Transaction, lentBytes_max = 0): readonly Message[] | undefined {
    const context = this.#context;
    const reply = context.reply;
    const command = operation.command;
    context.request = operation.request;
    context.slot = operation.keySlot;
    context.commandName = command.fullName;
    context.keyspace.bind(transaction);
    reply.begin(operation.resp3);
    context.found = operation.found;
    context.resultHolder = operation.resultHolder;
    context.user = null;
    context.wait = undefined;
    context.leftOver = undefined;
    context.wantedSlot = -1;
    context.isPinned = false;
    context.effects.begin(transaction.now_ms);
    const start_ms = operation.follows === true ? this.#ended_ms : this.clock.monotonic_ms();
    operation.replyForm = ReplyForm.none;
    let evictionMessages = 0;
    try {
      this.#admit(operation, transaction);
      evictionMessages = context.effects.messages?.length ?? 0;
      if (operation.keyValue !== undefined)
        context.keyspace.know(operation.keySlot, context.key(command.singleKeyIndex), operation.keyValue ?? undefined);
      (command.run as (context: CommandContext) => void)(context);
      context.effects.commandDone(command.fullName, operation.request);
    } catch (error) {
      const text = error instanceof ReplyError ? error.message : this.#failureText(operation, error);
      reply.begin(operation.resp3);
      reply.error(text);
    }
    reply.takeInto(operation, lentBytes_max);
    context.resultHolder = undefined;
    operation.wantedSlot = context.wantedSlot;
    this.#ended_ms = this.clock.monotonic_ms();
    this.took_ms = this.#ended_ms - start_ms;
    operation.checkReply();
    this.turn.spend(operation.replyBytes, this.took_ms);
    // A script that starts again in another slot publishes there.
    const { messages } = context.effects;
    return context.wantedSlot < 0 ? messages : messages?.slice(0, evictionMessages);
  }

  /** Throws the error of a command that may not run now. */
  #admit({ command, keySlot, mapEpoch, owner, staleRead }: Evaluation, transaction: Transaction): void {
    const context = this.#context;
    const { meter } = this;
    context.isDiskFull = transaction.isOnReserve === true;
    meter?.begin(keySlot, transaction);
    if (this.databases.isMisrouted(mapEpoch, keySlot)) throw replyError(ErrorText.swapped);
    if (meter !== undefined) {
      context.noTouch = owner.requester?.noTouch === true;
      // @ASUSER counts as a write, also when it carries EVAL_RO to a replica.
      if (command.isWrite && !staleRead) context.effects.keysEvicted(meter.makeRoom(keySlot, context.keyspace));
      context.isOutOfMemory = meter.limitOf(keySlot).isExhausted;
      if (command.needsMemory) context.requireMemory();
    }
    if (this.pubsub.isTracked) context.effects.author = owner.requester;
  }

  /** Counts the command that was evaluated last. */
  record({ command, request, owner, keySlot, replyBytes }: Evaluation): void {
    const { slowCommand_ms, hasSlotStatistics } = this.configuration;
    const { hits, misses, now_ms } = this.#context.keyspace;
    const { took_ms } = this;
    if (command.isReadOnly) {
      this.statistics.keyspaceHits += hits;
      this.statistics.keyspaceMisses += misses;
    }
    command.times ??= new Histogram();
    command.times.add(took_ms * 1_000);
    this.timings.addEvent('command', now_ms, took_ms);
    if (took_ms >= slowCommand_ms) this.slowLog.add(request, now_ms, took_ms, owner);
    if (hasSlotStatistics && (command.hasKeys || command.isWrite))
      this.timings.addToSlot(keySlot, took_ms, request.weight(), replyBytes);
    if (this.timings.profile?.isActive === true) this.#profile(this.timings.profile, request, keySlot, replyBytes);
  }

  #profile(profile: KeyProfile, request: Request, keySlot: number, replyBytes: number): void {
    const keysOf = (): Buffer[] => carriedKeys(this.#table, request);
    profile.add(keySlot, this.took_ms * 1_000, request.weight() + replyBytes, keysOf);
  }

  /**
   * A defect in a command ends that command only. If it ended the process, the client or the node that forwarded the command would
   * bring it to the next leader, which would end, too. What a command has written before has to be taken back: that is for the
   * tablet's leader. A read has written nothing, and may run on a replica that leads nothing.
   */
  #failureText(operation: Evaluation, error: unknown): string {
    if (isStateFault(error) || error instanceof RefusedError) throw error;
    const { fullName, isReadOnly } = operation.command;
    let text: string = ErrorText.tooLargeToReply;
    if (error instanceof AbandonedError) text = error.message;
    else if (!(error instanceof ReplyTooLongError)) {
      this.#logger.error({ command: fullName, error }, 'a command failed by a defect of this program');
      text = `ERR '${fullName}' failed by a defect of the server, see its log; nothing was executed`;
    }
    return isReadOnly || operation.staleRead ? text : operation.refuse(text);
  }
}

function runnable(table: CommandTable, request: Request): RunnableCommand | undefined {
  const command = table.resolve(request);
  const run = command?.spec.run ?? command?.spec.runInDatabase;
  if (command === undefined || run === undefined) return undefined;
  const hasKeys =
    command.spec.name === '@ASUSER'
      ? runnable(table, request.tail(2))?.hasKeys === true
      : !command.isPublish && (!command.isScript || hasKeysIn(command, request));
  return { fullName: command.fullName, hasKeys, needsMemory: command.needsMemory, run };
}
