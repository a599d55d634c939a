/** Sends each command of a connection on its way: to a tablet's leader, to this node's own answer, or to its transaction. */

import { threshold } from '../../../base/thresholds.ts';
import type { HotKeys } from '../../common/hot-keys.ts';
import { startSplit } from '../execution/fan-out.ts';
import { CommandOperation, WhenElsewhere } from '../execution/operation.ts';
import { CROSS_SLOT, commonSlot, hasKeysIn } from '../execution/routing.ts';
import type { TransactionContext, TransactionState } from '../execution/transaction-state.ts';
import { Effect } from '../order/command-order.ts';
import { MessageStep, type Publisher } from '../order/message-step.ts';
import { arityText, clientErrorText, crossSlotText } from '../protocol/errors.ts';
import type { PendingReply, ReplyOwner } from '../protocol/pending-reply.ts';
import { Constant, ReplyWriter } from '../protocol/reply-writer.ts';
import type { Request } from '../protocol/request.ts';
import type { Channel } from '../pubsub/kinds.ts';
import type { Sender } from '../pubsub/sender.ts';
import type { ClientConnection } from '../server/connection-view.ts';
import { type Command, CommandKind } from '../table/command-table.ts';
import type { Admission } from './admission.ts';
import { countHotKeys } from './read-run.ts';

type ConnectionCommand = Command<ClientConnection>;

/** A command becomes one log entry, which has to fit into one frame between nodes (1 GiB): the largest value, and its key. */
const REQUEST_BYTES_MAX = 513 * 1_048_576;
/** A split command with more keys would claim too many slots, and is worth a flight of its own. */
const LANE_KEYS_MAX = threshold('redis.splitKeysInLane', 128, 2);

/** A lane may publish while the connections' own writer is in use. */
const publishing = new ReplyWriter();

/** SUBSCRIBE, UNSUBSCRIBE and their kin. */
const changesSubscriptions = ({ spec }: ConnectionCommand): boolean =>
  spec.group === 'pubsub' && spec.start !== undefined;

export type DispatchContext = TransactionContext & ReplyOwner & Replies;

interface Replies {
  readonly isSilent: boolean;
  /** Gives it the next place in the order of replies. */
  append(reply: PendingReply): void;
  pushBehind(reply: PendingReply): void;
  block(command: ConnectionCommand, request: Request, slot: number, reply: PendingReply): void;
}

interface Shared {
  readonly writer: ReplyWriter;
  readonly hotKeys: HotKeys;
}

export class Dispatcher implements Publisher {
  readonly #connection: DispatchContext;
  readonly #transaction: TransactionState;
  readonly #admission: Admission;
  readonly #shared: Shared;

  constructor(connection: DispatchContext, transaction: TransactionState, admission: Admission, shared: Shared) {
    this.#connection = connection;
    this.#transaction = transaction;
    this.#admission = admission;
    this.#shared = shared;
  }

  effectOf(command: ConnectionCommand, request: Request): Effect {
    const connection = this.#connection;
    if (command.kind === CommandKind.control) return this.#transaction.effectOf(command);
    if (command.kind !== CommandKind.keyed) {
      if (this.#starts(command, request)) return changesSubscriptions(command) ? Effect.subscription : Effect.exclusive;
      if (!command.isPublish) return Effect.none;
      return connection.order.isInOneLane && !connection.isListening ? Effect.tablet : Effect.message;
    }
    const isExclusive =
      command.startsIf?.(connection, request) ||
      command.mayBlock?.(request) ||
      this.#isFree(command, request) ||
      (this.#maySplit(command) &&
        !this.#splitsInLane(command, request) &&
        commonSlot(command, request, connection.physicalDatabase) === CROSS_SLOT);
    return isExclusive ? Effect.exclusive : Effect.tablet;
  }

  /** Whether the command answers later, by its `start`. */
  #starts(command: ConnectionCommand, request: Request): boolean {
    return command.spec.start !== undefined && (command.startsIf?.(this.#connection, request) ?? true);
  }

  /** A script that goes to the slot of the first key that it touches. */
  #isFree(command: ConnectionCommand, request: Request): boolean {
    const connection = this.#connection;
    return command.isScript && connection.physicalDatabase === 0 && !hasKeysIn(command, request);
  }

  #maySplit(command: ConnectionCommand): boolean {
    const connection = this.#connection;
    return connection.kind === 'single' && command.singleKeyIndex === 0 && command.spec.split !== undefined;
  }

  /** The lane would put the parts in an order, which they need not have. That pays beside other commands, if they fit a window. */
  #splitsInLane(command: ConnectionCommand, request: Request): boolean {
    const { door, order, readOnly, inFlightCount, inputBytes } = this.#connection;
    if (inFlightCount + inputBytes === 0 || request.count - 1 > LANE_KEYS_MAX.value) return false;
    const fitsWindow = command.isWrite ? !door.executor.hasHeardEvents : !readOnly;
    return fitsWindow && order.hasLanePerTablet;
  }

  perform(command: ConnectionCommand, request: Request, effect: Effect): void {
    const connection = this.#connection;
    if (command.kind === CommandKind.keyed && !command.startsIf?.(connection, request))
      this.#submit(command, request, effect);
    else if (this.#starts(command, request)) this.#start(command, request);
    else if (command.isPublish) this.#submitMessage(command, request, effect);
    else if (command.kind === CommandKind.here) this.#answer(command, request);
    else if (command.kind === CommandKind.refused) connection.replyError(command.spec.refusal as string);
    else if (command.kind === CommandKind.control) this.#transaction.control(command, request);
    else connection.replyError(arityText(command.fullName));
  }

  #submit(command: ConnectionCommand, request: Request, effect: Effect): void {
    const connection = this.#connection;
    if (request.weight() > REQUEST_BYTES_MAX) {
      this.#admission.refuse(
        `ERR the command has ${request.weight()} bytes, the limit is ${REQUEST_BYTES_MAX}; nothing was executed`,
      );
      return;
    }
    const isFree = this.#isFree(command, request);
    const slot = isFree
      ? connection.door.topology.ownSlot()
      : commonSlot(command, request, connection.physicalDatabase);
    if (slot === CROSS_SLOT) {
      if (this.#maySplit(command))
        startSplit(connection, command, request, connection.newReply(request.weight()), effect === Effect.tablet);
      else connection.replyError(crossSlotText(connection));
      return;
    }
    if (command.mayBlock?.(request) === true) {
      connection.block(command, request, slot, connection.newReply(request.weight()));
      return;
    }
    const sent = connection.withRights(command, request);
    const operation = new CommandOperation(
      connection,
      connection.door.executor,
      sent === request ? command : connection.door.table.internal('@ASUSER'),
      sent,
      slot,
      connection.resp3,
      connection.readOnly && command.isReadOnly && connection.tracked === undefined && this.#isLedElsewhere(slot),
      connection.kind === 'cluster' ? WhenElsewhere.redirect : WhenElsewhere.forward,
    );
    operation.weight = request.weight();
    operation.isTimed = connection.door.statistics.monitor.beginSample(operation, connection.door.executor.clock);
    if (operation.isTimed && this.#shared.hotKeys.isWatched) countHotKeys(this.#shared.hotKeys, command, request);
    connection.append(operation);
    if (effect === Effect.tablet) connection.order.submit(operation);
    else operation.submit();
  }

  /** The leader itself answers readers of replicas as it answers all others: with what is newest. */
  #isLedElsewhere(slot: number): boolean {
    const connection = this.#connection;
    const { topology } = connection.door;
    return topology.tabletOf(slot)?.leader !== topology.view().self;
  }

  #answer(command: ConnectionCommand, request: Request): void {
    const connection = this.#connection;
    const writer = this.#shared.writer;
    const reply = connection.newReply(0);
    writer.begin(connection.resp3);
    this.answerInto(command, request, writer);
    // Decided before the command may have changed it: CLIENT REPLY OFF is silent, ON is not.
    reply.silent = connection.isSilent;
    if (writer.isEmpty) reply.finishWith(Constant.empty);
    else reply.finishFrom(writer);
  }

  #submitMessage(command: ConnectionCommand, request: Request, effect: Effect): void {
    const connection = this.#connection;
    const reply = connection.newReply(request.weight());
    if (connection.isListening) connection.pushBehind(reply);
    if (effect === Effect.message) this.publish(command, request, reply, reply);
    else connection.order.submit(new MessageStep(this, command, request, reply));
  }

  mayBeHeard(kind: Channel['kind'], channel: string): boolean {
    return this.#connection.door.pubsub.mayBeHeard(kind, channel);
  }

  publish(command: ConnectionCommand, request: Request, reply: PendingReply, sender: Sender): void {
    publishing.begin(this.#connection.resp3);
    this.answerInto(command, request, publishing);
    publishing.takeInto(reply);
    this.#connection.door.pubsub.afterDelivery(sender);
  }

  /** Runs a command that this node answers itself and writes its reply, or its error. */
  answerInto(command: ConnectionCommand, request: Request, writer: ReplyWriter): void {
    const connection = this.#connection;
    const mark = writer.mark();
    try {
      command.spec.answer?.(connection, request, writer);
    } catch (error) {
      const text = clientErrorText(error);
      if (text === undefined) throw error;
      writer.rewind(mark);
      writer.error(text);
    }
  }

  #start(command: ConnectionCommand, request: Request): void {
    const connection = this.#connection;
    const reply = connection.newReply(request.weight());
    // Confirmations of subscriptions are messages, which CLIENT REPLY does not silence.
    if (changesSubscriptions(command)) reply.silent = false;
    this.startInto(command, request, reply);
  }

  startInto(command: ConnectionCommand, request: Request, reply: PendingReply): void {
    const connection = this.#connection;
    try {
      command.spec.start?.(connection, request, reply);
    } catch (error) {
      const text = clientErrorText(error);
      if (text === undefined) throw error;
      reply.finishError(text);
    }
  }
}
