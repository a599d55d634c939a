/**
 * The cursors of FT.AGGREGATE. A cursor lives in the memory of the node that made it, and belongs to a user and not to a connection.
 * Its id names that node, so any other node can pass FT.CURSOR on: cluster clients and load balancers do not return to the same one.
 */
import type { Clock, Timer } from '../../../../base/clock.ts';
import { count, flag, oneOf, recordOf, type TypeOf, text } from '../../../../base/shape.ts';
import type { Procedure, Rpc } from '../../../../cluster/transport/rpc.ts';
import type { NodeId, Router } from '../../../../cluster/view.ts';
import { clientErrorText, oneLine, replyError } from '../../protocol/errors.ts';
import { Constant } from '../../protocol/reply-writer.ts';
import { type CursorOptions, IDLE_MS_MAX } from '../aggregate/aggregate-request.ts';
import { withCursor } from '../aggregate/replies.ts';
import type { AggregateRun } from './aggregate-run.ts';
import type { SearchIndexes } from './search-indexes.ts';

export const CURSORS_MAX = 1_024;
export const PAGE_BYTES_MAX = 4 * 1_048_576;
/** An id is its node's times this, plus a random number, so that an id from before a restart names no new cursor. */
const ID_DIGITS = 8;
const IDS_PER_NODE = 16 ** ID_DIGITS;

/** With `pageRows` 0, a page is as long as the one before. */
const cursorCommand = recordOf({ action: oneOf('READ', 'DEL'), id: count, user: text, resp3: flag, pageRows: count });
export type CursorCommand = TypeOf<typeof cursorCommand>;

/** The result is the reply for the client, in base64. */
const CURSOR: Procedure<CursorCommand, string> = {
  name: 'redis-cursor',
  argument: cursorCommand,
  result: text,
};

interface Cursor {
  readonly run: AggregateRun;
  readonly user: string;
  readonly idle_ms: number;
  pageRows: number;
  /** There is none while a page is being made. */
  idleTimer: Timer | undefined;
}

interface Services {
  readonly router: Pick<Router, 'view'>;
  readonly rpc: Rpc;
  readonly clock: Clock;
  readonly indexes: SearchIndexes;
  randomHex(digits: number): string;
}

export class AggregateCursors {
  readonly #services: Services;
  readonly #cursors = new Map<number, Cursor>();

  constructor(services: Services) {
    this.#services = services;
    services.rpc.serve(CURSOR, async (command) => (await this.#forPeer(command)).toString('base64'));
  }

  /** Resolves with the reply that has the first page. Rejects with `ReplyError`. */
  async open(
    run: AggregateRun,
    options: CursorOptions,
    { user, resp3 }: Pick<CursorCommand, 'user' | 'resp3'>,
    isAwaited: () => boolean,
  ): Promise<Buffer> {
    if (this.#cursors.size >= CURSORS_MAX)
      throw replyError(`ERR Too many cursors: a node has at most ${CURSORS_MAX}. Read them to the end, or delete them`);
    const id = this.#freeId();
    const cursor = { ...options, run, user, idleTimer: undefined };
    this.#cursors.set(id, cursor);
    return this.#read(id, cursor, resp3, isAwaited);
  }

  /** Resolves with the reply, from whichever node has the cursor. Rejects with `ReplyError`. */
  async perform(command: CursorCommand, isAwaited: () => boolean): Promise<Buffer> {
    const { router, rpc } = this.#services;
    const { self, nodes } = router.view();
    const owner = Math.floor(command.id / IDS_PER_NODE) as NodeId;
    if (owner === self || !nodes.some(({ id }) => id === owner)) return this.#here(command, isAwaited);
    const reply = await rpc.call(owner, CURSOR, command, IDLE_MS_MAX);
    if (reply !== null) return Buffer.from(reply, 'base64');
    // A page may have been lost, and a client that read on would not notice the gap.
    void rpc.call(owner, CURSOR, { ...command, action: 'DEL' }, IDLE_MS_MAX);
    throw replyError(`ERR Cursor not found, id: ${command.id}: its node does not answer. Run FT.AGGREGATE again`);
  }

  stop(): void {
    for (const id of this.#cursors.keys()) this.#remove(id);
  }

  #freeId(): number {
    const { router, randomHex } = this.#services;
    const id = router.view().self * IDS_PER_NODE + Number.parseInt(randomHex(ID_DIGITS), 16);
    return this.#cursors.has(id) ? this.#freeId() : id;
  }

  async #forPeer(command: CursorCommand): Promise<Buffer> {
    const { clock } = this.#services;
    const end_ms = clock.monotonic_ms() + IDLE_MS_MAX;
    try {
      return await this.#here(command, () => clock.monotonic_ms() < end_ms);
    } catch (error) {
      return Buffer.from(`-${oneLine(clientErrorText(error) ?? `ERR ${error}`)}\r\n`, 'latin1');
    }
  }

  async #here({ action, id, user, resp3, pageRows }: CursorCommand, isAwaited: () => boolean): Promise<Buffer> {
    const { indexes } = this.#services;
    const cursor = this.#cursors.get(id);
    if (cursor?.user !== user)
      throw replyError(action === 'DEL' ? 'ERR Cursor does not exist' : `ERR Cursor not found, id: ${id}`);
    if (action === 'DEL') {
      this.#remove(id);
      return Constant.ok;
    }
    const { schema } = cursor.run;
    if (!indexes.has(schema.definition)) {
      this.#remove(id);
      throw replyError('ERR The index was dropped while the cursor was idle');
    }
    indexes.requireRights(schema, user, 'read');
    if (cursor.idleTimer === undefined) throw replyError(`ERR another connection is reading the cursor ${id}`);
    cursor.pageRows = pageRows || cursor.pageRows;
    return this.#read(id, cursor, resp3, isAwaited);
  }

  async #read(id: number, cursor: Cursor, resp3: boolean, isAwaited: () => boolean): Promise<Buffer> {
    cursor.idleTimer?.cancel();
    cursor.idleTimer = undefined;
    try {
      const options = { resp3, rows_max: cursor.pageRows, bytes_max: PAGE_BYTES_MAX };
      const { reply, isLast } = await cursor.run.page(options, isAwaited);
      if (!isLast && this.#cursors.has(id))
        cursor.idleTimer = this.#services.clock.after(cursor.idle_ms, () => this.#remove(id));
      return withCursor(reply, isLast ? 0 : id);
    } finally {
      if (cursor.idleTimer === undefined) this.#remove(id);
    }
  }

  #remove(id: number): void {
    const cursor = this.#cursors.get(id);
    this.#cursors.delete(id);
    cursor?.idleTimer?.cancel();
    cursor?.run.close();
  }
}
