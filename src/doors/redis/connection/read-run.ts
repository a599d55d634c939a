/**
 * Answers the plain reads at the front of connections' input together, straight into the output: without an operation, a lane or a place
 * in the queue of replies. That is for connections with nothing in flight, whose order is thereby kept. A run may have the reads of all
 * connections of a turn. They share one look at the clock and at each lease, and their keys are looked up together (storage/overlay/key-run.ts).
 *
 * Invariants:
 * 1. All reads of a run have arrived before that look, and nothing is written between the first of them and the last.
 * 2. A read that would have to wait, go elsewhere or tell anybody is not counted here. It goes back to its connection with all that are
 *    behind it, and takes the general way (dispatcher.ts).
 *
 * One object serves a whole door.
 */

import { arrivals } from '../../../base/link/arrivals.ts';
import type { Link } from '../../../base/link/link.ts';
import { threshold } from '../../../base/thresholds.ts';
import type { LeaseState } from '../../../cluster/catalog/catalog-lease.ts';
import { KeyRun, RUN_KEY_BYTES_MAX } from '../../../storage/overlay/key-run.ts';
import type { HotKeys } from '../../common/hot-keys.ts';
import { ImmediateRead } from '../execution/immediate-read.ts';
import { CROSS_SLOT, commonSlot } from '../execution/routing.ts';
import { SpreadKeys } from '../execution/spread-keys.ts';
import { homeSlot } from '../keys/databases.ts';
import { loadMetaKey, META_BYTES_MAX } from '../keys/key-layout.ts';
import type { OutputAssembler } from '../protocol/output.ts';
import type { ReplyOwner } from '../protocol/pending-reply.ts';
import { ReplyForm } from '../protocol/reply-writer.ts';
import { Request } from '../protocol/request.ts';
import type { ClientConnection, DoorServices } from '../server/connection-view.ts';
import type { Command } from '../table/command-table.ts';

const MINUS = 0x2d;
/** A larger one gains nothing here. */
const REQUEST_BYTES_MAX = 65_536;
/** What a run touches stays in the processor's nearest caches. */
const READS_MAX = threshold('redis.runReads', 64);
const NO_KEY = -1;
const NO_REQUEST = Request.of();

export interface RunReader extends ReplyOwner, Pick<ClientConnection, 'kind' | 'physicalDatabase' | 'resp3'> {
  readonly link: Link;
  /** It has to read its replies before it gets more. */
  readonly awaitsClient: boolean;
  /** Adds the reads at the front of its input, if it may run them now. */
  offerReads(lease: LeaseState): void;
  /** `last`: the command of the last one. `bytes`: of their replies. */
  readsAnswered(count: number, last: Command, bytes: number): void;
  /** The first read that was not answered, with the position that it was added with. `isRefused`: another run would not answer it either. */
  takeBack(request: Request, position: number, isRefused: boolean): void;
  /** Takes what is left of its input. */
  goOn(): void;
}

/** A place in the run. */
class Read {
  reader: RunReader | undefined;
  command: Command | undefined;
  request = NO_REQUEST;
  position = 0;
  slot = 0;
  /** In the run of keys. */
  key = NO_KEY;
}

export class ReadRun {
  readonly #door: DoorServices;
  readonly #output: OutputAssembler;
  readonly #hotKeys: HotKeys;
  readonly #read: ImmediateRead;
  readonly #reads = Array.from({ length: READS_MAX.value }, () => new Read());
  readonly #keys = new KeyRun(this.#reads.length);
  readonly #spread: SpreadKeys;
  #count = 0;
  /** Connections whose input waits for the last of the turn's. */
  readonly #joined: RunReader[] = [];

  constructor(door: DoorServices, output: OutputAssembler, hotKeys: HotKeys) {
    this.#door = door;
    this.#output = output;
    this.#hotKeys = hotKeys;
    this.#read = new ImmediateRead(door.executor);
    this.#spread = new SpreadKeys(door.executor);
  }

  get isFull(): boolean {
    return this.#count === this.#reads.length;
  }

  /** False when no other input is about to come. Otherwise the reader is told to offer its reads and to go on, in this turn. */
  join(reader: RunReader): boolean {
    if (!arrivals.isOpen) return false;
    if (this.#joined.push(reader) === 1) arrivals.afterLast(this.#serveJoined);
    return true;
  }

  readonly #serveJoined = (): void => {
    const joined = this.#joined.splice(0);
    const lease = this.#door.lease.state;
    for (const reader of joined) reader.offerReads(lease);
    this.answer();
    for (const reader of joined) reader.goOn();
  };

  /** A plain read that the reader may run, while the run is not full. False when it has to take the general way. */
  add(reader: RunReader, command: Command, request: Request, position: number): boolean {
    const { executor, router } = this.#door;
    if (request.weight() > REQUEST_BYTES_MAX) return false;
    const slot = commonSlot(command, request, reader.physicalDatabase);
    let key = NO_KEY;
    if (slot !== CROSS_SLOT) {
      const overlay = router.overlayLedHere(homeSlot(slot));
      if (overlay === undefined || executor.claims.isToBeWritten(slot)) return false;
      const index = command.singleKeyIndex;
      if (index !== 0 && request.length(index) <= RUN_KEY_BYTES_MAX - META_BYTES_MAX) {
        key = this.#keys.count;
        loadMetaKey(this.#keys.add(overlay), slot, request.buffer, request.start(index), request.end(index));
      }
    } else if (reader.kind !== 'single' || command.spec.split === undefined) return false;
    const read = this.#reads[this.#count++] as Read;
    read.reader = reader;
    read.command = command;
    read.request = request;
    read.position = position;
    read.slot = slot;
    read.key = key;
    return true;
  }

  answer(): void {
    if (this.#count === 0) return;
    try {
      this.#keys.lookUp();
      this.#door.router.inReadRun(this.#answerAll);
    } finally {
      // A request may be part of a large chunk.
      for (let at = 0; at < this.#count; at += 1) {
        const read = this.#reads[at] as Read;
        read.reader = undefined;
        read.request = NO_REQUEST;
      }
      this.#count = 0;
      this.#keys.clear();
      this.#read.end();
    }
  }

  readonly #answerAll = (): void => {
    const reads = this.#reads;
    const { executor } = this.#door;
    this.#read.mapEpoch = executor.databases.current.epoch;
    this.#read.lentBytes_max = this.#output.copiedBytes_max;
    for (let first = 0, end = 1; first < this.#count; first = end++) {
      const reader = reads[first]?.reader as RunReader;
      while (end < this.#count && reads[end]?.reader === reader) end += 1;
      this.#answerOf(reader, first, end);
    }
  };

  #answerOf(reader: RunReader, first: number, end: number): void {
    const output = this.#output;
    const { turn } = this.#door.executor;
    this.#read.resp3 = reader.resp3;
    output.begin(reader.link);
    let at = first;
    let isRefused = false;
    for (; at < end && !turn.isSpent && !(output.hasSent && reader.awaitsClient); at += 1) {
      // Sending is no part of the next command's time.
      if (at === first || output.hasSent) this.#read.follows = false;
      isRefused = !this.#answerOne(reader, this.#reads[at] as Read);
      if (isRefused) break;
    }
    const bytes = output.end();
    const left = this.#reads[at];
    if (at < end && left !== undefined) reader.takeBack(left.request, left.position, isRefused);
    if (at > first) reader.readsAnswered(at - first, this.#reads[at - 1]?.command as Command, bytes);
  }

  #answerOne(reader: RunReader, { command, request, slot, key }: Read): boolean {
    const { statistics } = this.#door;
    const read = this.#read;
    read.keyValue = key === NO_KEY ? undefined : this.#keys.take(key);
    if (command === undefined) return false;
    const isAnswered =
      slot === CROSS_SLOT
        ? read.answerSpread(reader, command, request, this.#spread)
        : read.answer(reader, command, request, slot);
    if (!isAnswered) return false;
    command.calls += 1;
    if (statistics.monitor.isSampled()) this.#sample(command, request);
    if (read.replyForm === ReplyForm.bytes && read.replyBuffer[0] === MINUS) statistics.noteError(read.replyBuffer);
    this.#output.add(read);
    return true;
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
