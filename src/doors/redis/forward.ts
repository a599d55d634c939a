/**
 * Commands that this node sends to a tablet's leader on another node, for clients of the single-endpoint port.
 *
 * Request:  request-codec.ts
 * Reply:    ending u8 (common/leader-operation.ts) | for `done`: the reply as RESP; for `OTHER_SLOT`: the slot's digits
 */
import type { NodeId, Router } from '../../cluster/view.ts';
import { Service } from '../../cluster/view.ts';
import { Ending, encodeAnswer, sendToLeader } from '../common/leader-operation.ts';
import type { CommandTable } from './command-table.ts';
import { type CommandForwarder, CommandOperation, type Executor, OTHER_SLOT, WhenElsewhere } from './operation.ts';
import type { PendingReply, ReplyOwner, Requester } from './pending-reply.ts';
import { replyBytes } from './reply-writer.ts';
import { decodeRequest, encodeRequest } from './request-codec.ts';
import type { DoorStatistics } from './statistics.ts';

export class Forwarder implements CommandForwarder {
  readonly #router: Router;
  readonly #table: CommandTable;
  readonly #statistics: DoorStatistics;

  constructor(router: Router, table: CommandTable, statistics: DoorStatistics) {
    this.#router = router;
    this.#table = table;
    this.#statistics = statistics;
  }

  forward(operation: CommandOperation, executor: Executor, node: NodeId): void {
    this.#statistics.forwardedOut += 1;
    const request = encodeRequest(
      operation.request,
      operation.keySlot,
      operation.resp3,
      operation.mapEpoch,
      operation.owner.requester,
    );
    sendToLeader(operation, executor, node, Service.redisCommand, request);
  }

  /** Answers commands that other nodes forward. `executor` runs them here. */
  serve(executor: Executor): void {
    this.#router.serve(Service.redisCommand, (from, request, respond) => {
      this.#statistics.forwardedIn += 1;
      const decoded = decodeRequest(request);
      const command = decoded === undefined ? undefined : this.#table.resolve(decoded.request);
      if (decoded === undefined || command?.spec.run === undefined) {
        // A newer node's command: it was not executed, and asking again would not help.
        respond(encodeAnswer(Ending.done, Buffer.from('-ERR this node does not know the command yet\r\n')));
        return;
      }
      const owner = new ForwardedOwner(respond, from, decoded);
      const operation = new CommandOperation(
        owner,
        executor,
        command,
        decoded.request,
        decoded.slot,
        decoded.resp3,
        false,
        WhenElsewhere.tellOrigin,
      );
      operation.mapEpoch = decoded.mapEpoch;
      if (executor.turn.isSpent) executor.turn.wait(operation);
      else operation.submit();
    });
  }
}

class ForwardedOwner implements ReplyOwner, Requester {
  readonly requester = this;
  readonly node: NodeId;
  readonly noTouch: boolean;
  readonly noLoopId: number;
  readonly #respond: (reply: Uint8Array) => void;

  constructor(respond: (reply: Uint8Array) => void, node: NodeId, { noTouch, noLoopId }: Requester) {
    this.node = node;
    this.noTouch = noTouch;
    this.noLoopId = noLoopId;
    this.#respond = respond;
  }

  replyReady(reply: PendingReply): void {
    const ending = (reply as CommandOperation).ending;
    const hasReply = ending === Ending.done || ending === OTHER_SLOT;
    this.#respond(encodeAnswer(ending, hasReply ? replyBytes(reply) : undefined));
  }
}
