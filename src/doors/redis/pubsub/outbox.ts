/**
 * Messages for other nodes: one call a turn for each. With a call for each message, a burst would use up the calls that
 * may be open to a node, and both messages and forwarded commands would be refused.
 */
import type { Clock } from '../../../base/clock.ts';
import { type NodeId, type Router, Service } from '../../../cluster/view.ts';
import { Request } from '../request.ts';
import { encodeRequest } from '../request-codec.ts';
import type { MessageKind } from './kinds.ts';
import { Word } from './news.ts';

const BATCH_BYTES_MAX = 262_144;

interface Batch {
  readonly parts: (string | Buffer)[];
  bytes: number;
}

export class Outbox {
  /** Nodes that may have missed messages. Whoever deals with that takes them out. */
  readonly missed = new Set<NodeId>();
  readonly #router: Router;
  readonly #clock: Clock;
  readonly #batches = new Map<NodeId, Batch>();

  constructor(router: Router, clock: Clock) {
    this.#router = router;
    this.#clock = clock;
  }

  add(node: NodeId, kind: MessageKind, channel: string, message: Buffer, hasTold: boolean): void {
    if (this.#batches.size === 0) this.#clock.endOfTurn(this.#sendAll);
    const batch = this.#batches.get(node) ?? { parts: [hasTold ? Word.messages : Word.messagesAndAsk], bytes: 0 };
    this.#batches.set(node, batch);
    batch.parts.push(kind, channel, Buffer.from(message));
    batch.bytes += kind.length + channel.length + message.length;
    if (batch.bytes >= BATCH_BYTES_MAX) this.#send(node, batch);
  }

  readonly #sendAll = (): void => {
    for (const [node, batch] of this.#batches) this.#send(node, batch);
  };

  #send(node: NodeId, { parts }: Batch): void {
    this.#batches.delete(node);
    this.#router.call(node, Service.redisPubSub, encodeRequest(Request.from(parts), 0, false), (reply) => {
      if (reply === null) this.missed.add(node);
    });
  }
}
