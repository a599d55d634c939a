/** Takes the requests of backup and restore to the node that has to answer them. Nothing here is hot. */

import { assert } from '../../base/assert.ts';
import type { Clock } from '../../base/clock.ts';
import { describeError, type ErrorCode, FolkmootError } from '../../base/errors.ts';
import { anything, optional, recordOf, type Shape, text } from '../../base/shape.ts';
import type { TabletHost } from '../../tablet/tablet-host.ts';
import { METADATA_TABLET, type Metadata } from '../metadata/metadata.ts';
import { type NodeId, type Router, Service, type TabletId } from '../view.ts';
import {
  type Answer,
  type Asker,
  type AskOptions,
  decodeMessage,
  encodeMessage,
  malformed,
  NO_DATA,
  unavailable,
} from './messages.ts';

/** The node, as backup and restore need it. */
export interface BackupNode extends Pick<Router, 'view' | 'call' | 'serve'> {
  readonly clock: Clock;
  readonly isStopped: boolean;
  readonly host: TabletHost | null;
  readonly metadata: Metadata;
  readonly leaders: { get(tablet: TabletId): { readonly node: NodeId } | undefined };
  isAlive(node: NodeId): boolean;
}

type Served = { readonly result: unknown; readonly data?: Buffer };
export type Handler<Args> = (args: Args, data: Buffer) => Served | Promise<Served>;

const requestHead = recordOf({ name: text, args: anything });
const replyHead = recordOf({ result: anything, error: optional(recordOf({ code: text, text, cure: text })) });

export class Requests implements Asker {
  readonly node: BackupNode;
  readonly #handlers = new Map<string, Handler<unknown>>();

  constructor(node: BackupNode) {
    this.node = node;
    node.serve(Service.backup, (_from, request, respond) => void this.#answerPeer(request).then(respond));
  }

  /** A request whose arguments have another shape is refused. */
  serve<Args>(name: string, shape: Shape<Args>, handler: Handler<NoInfer<Args>>): void {
    assert(!this.#handlers.has(name), 'a request has one handler');
    this.#handlers.set(name, (args, data) => {
      if (!shape(args)) throw malformed(`the request "${name}" cannot be read`);
      return handler(args, data);
    });
  }

  /** 0 while none is known. */
  leaderOf(tablet: TabletId): NodeId {
    return this.node.leaders.get(tablet)?.node ?? 0;
  }

  /** It has been split or merged. Ids ascend, so one that this node has yet to hear of is above all others. */
  isRetired(tablet: TabletId): boolean {
    const { tablets } = this.node.view();
    return (
      tablet !== METADATA_TABLET && tablets.every(({ id }) => id !== tablet) && tablets.some(({ id }) => id > tablet)
    );
  }

  async ask<Result>(name: string, args: unknown, options: AskOptions = {}): Promise<Answer<Result>> {
    const { self } = this.node.view();
    const { data = NO_DATA, leaderOf } = options;
    if (leaderOf !== undefined && this.isRetired(leaderOf)) {
      throw new FolkmootError('NOT_FOUND', `tablet ${leaderOf} has been split or merged`, 'Run the command again.');
    }
    const node = leaderOf === undefined ? (options.node ?? self) : this.leaderOf(leaderOf);
    if (node === 0) throw unavailable(`tablet ${leaderOf} has no leader`);
    if (node !== self) return (await this.#askPeer(node, encodeMessage({ name, args }, data))) as Answer<Result>;
    const handler = this.#handlers.get(name);
    if (handler === undefined) throw malformed(`there is no request "${name}"`);
    return { data: NO_DATA, ...(await handler(args, data)) } as Answer<Result>;
  }

  async #askPeer(node: NodeId, request: Buffer): Promise<Answer> {
    const reply = this.node.isAlive(node)
      ? await new Promise<Buffer | null>((resolve) => this.node.call(node, Service.backup, request, resolve))
      : null;
    if (reply === null) throw unavailable(`node ${node} does not answer`);
    const { head, data } = decodeMessage(reply, replyHead);
    if (head.error !== undefined)
      throw new FolkmootError(head.error.code as ErrorCode, head.error.text, head.error.cure);
    return { result: head.result, data };
  }

  async #answerPeer(request: Buffer): Promise<Buffer> {
    try {
      const { head, data } = decodeMessage(request, requestHead);
      const answer = await this.ask(head.name, head.args, { data });
      return encodeMessage({ result: answer.result }, answer.data);
    } catch (error) {
      return encodeMessage({ error: describeError(error) });
    }
  }
}

/** Rejects with UNAVAILABLE unless `work` has ended in time. */
export function inTime<T>(clock: Clock, limit_ms: number, what: string, work: Promise<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    const timer = clock.after(limit_ms, () => reject(unavailable(`${what} took more than ${limit_ms} ms`)));
    work.finally(() => timer.cancel()).then(resolve, reject);
  });
}
