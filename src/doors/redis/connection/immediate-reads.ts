/**
 * Answers a read in the moment in which it is taken, straight into the output: without an operation, a lane or a place in the queue of
 * replies. That is for a connection with nothing in flight, whose order is thereby kept. A read that would have to wait, go elsewhere or
 * tell anybody is not counted here, and takes the general way (dispatcher.ts).
 *
 * One object serves a whole door.
 */

import type { HotKeys } from '../../common/hot-keys.ts';
import { ImmediateRead } from '../execution/immediate-read.ts';
import { CROSS_SLOT, commonSlot } from '../execution/routing.ts';
import type { OutputAssembler } from '../protocol/output.ts';
import type { ReplyOwner } from '../protocol/pending-reply.ts';
import { ReplyForm } from '../protocol/reply-writer.ts';
import type { Request } from '../protocol/request.ts';
import type { ClientConnection, DoorServices } from '../server/connection-view.ts';
import type { Command } from '../table/command-table.ts';

const MINUS = 0x2d;
/** A larger one gains nothing here. */
const REQUEST_BYTES_MAX = 65_536;

export class ImmediateReads {
  readonly #door: DoorServices;
  readonly #output: OutputAssembler;
  readonly #hotKeys: HotKeys;
  readonly #read: ImmediateRead;

  constructor(door: DoorServices, output: OutputAssembler, hotKeys: HotKeys) {
    this.#door = door;
    this.#output = output;
    this.#hotKeys = hotKeys;
    this.#read = new ImmediateRead(door.executor);
  }

  /** For a plain read that the connection may run. False when it was not answered. */
  answer(connection: ClientConnection & ReplyOwner, command: Command, request: Request): boolean {
    const { executor, statistics } = this.#door;
    const read = this.#read;
    if (request.weight() > REQUEST_BYTES_MAX) return false;
    const slot = commonSlot(command, request, connection.physicalDatabase);
    if (slot === CROSS_SLOT || executor.claims.isToBeWritten(slot)) return false;
    read.resp3 = connection.resp3;
    read.mapEpoch = executor.databases.current.epoch;
    read.lentBytes_max = this.#output.copiedBytes_max;
    if (!read.answer(connection, command, request, slot)) return false;
    if (statistics.monitor.isSampled()) this.#sample(command, request);
    if (read.replyForm === ReplyForm.bytes && read.replyBuffer[0] === MINUS) statistics.noteError(read.replyBuffer);
    this.#output.add(read);
    return true;
  }

  end(): void {
    this.#read.end();
  }

  #sample(command: Command, request: Request): void {
    this.#door.statistics.monitor.took(this.#door.executor.took_ms);
    if (this.#hotKeys.isWatched) countHotKeys(this.#hotKeys, command, request);
  }
}

/** Of one command. */
const COUNTED_KEYS_MAX = 16;

export function countHotKeys(hotKeys: HotKeys, command: Command, request: Request): void {
  const keys = command.keyIndexes(request) ?? [];
  for (const { index } of keys.slice(0, COUNTED_KEYS_MAX)) hotKeys.count(request.bytes(index));
}
