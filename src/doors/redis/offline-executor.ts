/**
 * Runs the door's commands on keys without a cluster, to replay a log of Redis. All keys of a map can be used together,
 * and none expires: the log has a DEL wherever one did, and a key whose time is over today may be prolonged further on.
 */
import { Prng } from '../../base/prng.ts';
import type { Transaction } from '../../tablet/operation.ts';
import { WaitQueues } from './blocking/wait-queues.ts';
import { commandSpecs } from './commands/all.ts';
import { CommandContext } from './execution/context.ts';
import { slotOfDatabase } from './keys/databases.ts';
import { metaRangeEnd, metaRangeStart, storedKeyOf } from './keys/key-layout.ts';
import { Effects } from './notifications/effects.ts';
import { replyError } from './protocol/errors.ts';
import { Constant, ReplyForm, replyBytes } from './protocol/reply-writer.ts';
import { Request } from './protocol/request.ts';
import { bulkPayload, integerValue } from './protocol/resp-reader.ts';
import { Configuration } from './server/configuration.ts';
import { CommandTable } from './table/command-table.ts';

export type OrderedMap = Omit<Transaction, 'now_ms' | 'term' | 'sequence'>;

const SLOT = slotOfDatabase(1);
/** Older than Redis. With the clock at 0, an expiry below this was given as a duration. */
const DURATION_MS_MAX = Date.UTC(2000, 0);

class OfflineContext extends CommandContext {
  /** What a command takes for the time. Whether a key has expired is judged by the transaction's. */
  commandTime_ms = 0;

  override get now_ms(): number {
    return this.commandTime_ms;
  }
}

function refuseScript(): never {
  throw replyError('ERR only the effects of scripts can be replayed');
}

export class OfflineExecutor {
  readonly #table = new CommandTable(commandSpecs);
  readonly #context = new OfflineContext(
    new Configuration(),
    new Prng(1),
    () => undefined,
    { whenKnown: refuseScript, runText: refuseScript, runKnown: refuseScript, runFunction: refuseScript },
    new Effects({
      blocking: { self: 0, queues: new WaitQueues(() => undefined) },
      configuration: { eventClasses: '' },
      databases: { numberOf: (database) => database },
      meter: undefined,
      // What it makes may be restored into a cluster whose version is held.
      hasVersion: () => false,
      pubsub: { isTracked: false, reach: () => 0 },
    }),
  );
  readonly #now_ms: number;
  #sequence = 0;

  constructor(now_ms: number) {
    this.#now_ms = now_ms;
    this.#context.slot = SLOT;
  }

  /** Returns the reply in RESP2. Throws `ReplyError`. */
  run(map: OrderedMap, request: Request): Buffer {
    const command = this.#table.resolve(request);
    if (command?.spec.run === undefined || command.spec.internal || !command.arityFits(request.count)) {
      throw replyError('ERR unknown command, or wrong number of arguments');
    }
    const context = this.#bind(map);
    context.request = request;
    context.commandName = command.fullName;
    // XCLAIM would cut the logged times of delivery down to a clock at 0.
    context.commandTime_ms = command.spec.group === 'stream' ? this.#now_ms : 0;
    context.reply.begin(false);
    command.spec.run(context);
    const holder = { replyForm: ReplyForm.none, replyBuffer: Constant.empty, replyStart: 0, replyEnd: 0 };
    context.reply.takeInto(holder);
    return replyBytes(holder);
  }

  /** Undefined for a key that is not there. `expire_ms` is 0 for never. Throws `ReplyError`. */
  dump(map: OrderedMap, key: string): { dump: string; expire_ms: number } | undefined {
    const dump = bulkPayload(this.run(map, Request.of('DUMP', key)))?.latin1Slice();
    if (dump === undefined) return undefined;
    const expire_ms = Math.max(0, integerValue(this.run(map, Request.of('PEXPIRETIME', key))) ?? 0);
    return { dump, expire_ms: expire_ms > 0 && expire_ms < DURATION_MS_MAX ? this.#now_ms + expire_ms : expire_ms };
  }

  *keys(map: OrderedMap): Generator<string> {
    const firstFrom = (lo: string) => map.keyAt(lo, metaRangeEnd(SLOT), 0);
    for (let meta = firstFrom(metaRangeStart(SLOT, 0)); meta !== undefined; meta = firstFrom(`${meta}\0`)) {
      yield this.#bind(map).keyspace.userKey(SLOT, storedKeyOf(meta));
    }
  }

  #bind(map: OrderedMap): OfflineContext {
    this.#sequence += 1;
    this.#context.keyspace.bind({ now_ms: 0, term: 1, sequence: this.#sequence, ...map });
    return this.#context;
  }
}
