/**
 * Names the keyspace events of a command from the keys that it has changed, so that commands need not know about
 * notifications. Most events are named like their command and have the class of the key's type; the rest is here.
 */

import { expireOf, typeOf } from '../keys/value.ts';
import type { Request } from '../protocol/request.ts';

/** Metadata values; at least one of the two is there. */
export interface KeyChange {
  readonly slot: number;
  readonly key: string;
  readonly before: Buffer | undefined;
  readonly after: Buffer | undefined;
}

/** The letter of its class, and its name. */
export type KeyEvent = readonly [letter: string, name: string];

/** By `ValueType`. */
const TYPE_CLASSES = ' $hlsztd';
const DELETED: KeyEvent = ['g', 'del'];
const EXPIRES: KeyEvent = ['g', 'expire'];

/** Events, and the commands other than their namesakes that cause them. */
const CAUSES = {
  set: 'setnx setex psetex getset mset msetnx msetex bitop',
  incrby: 'incr decr decrby',
  setbit: 'bitfield',
  pfadd: 'pfmerge',
  hset: 'hsetnx hmset hsetex',
  hdel: 'hgetdel',
  hexpire: 'hpexpire hexpireat hpexpireat hgetex',
  lpush: 'lpushx',
  rpush: 'rpushx',
  lpop: 'blpop',
  rpop: 'brpop',
  zadd: 'geoadd',
  zincr: 'zincrby',
  zpopmin: 'bzpopmin',
  zpopmax: 'bzpopmax',
  georadiusstore: 'georadius georadiusbymember',
  sortstore: 'sort',
  del: 'unlink getdel delifeq delex',
  xdel: 'xdelex xackdel',
  expire: 'pexpire expireat pexpireat getex persist',
  copy_to: 'copy',
  rename: 'renamenx',
  restore: 'mrestore',
  'json.del': 'json.forget',
};
const EVENT_OF = new Map(
  Object.entries(CAUSES).flatMap(([event, names]) => names.split(' ').map((name) => [name, event])),
);
/** Commands that write without changing what the key means, or that name their events themselves. */
const SILENT = /^(pfcount|pfdebug|xadd|xgroup|xnack)/;
/** Events that give way to `del` when the key is gone afterwards. */
const REPLACING = /^(set|del|expire)$|store$/;
const ZADD_OPTION = /^(NX|XX|GT|LT|CH)$/;

/** For commands whose arguments decide. */
function eventName(command: string, request: Request, isSource: boolean): string {
  switch (command.replace(/^b(?=[lrz])/, '')) {
    case 'rpoplpush':
      return isSource ? 'rpop' : 'lpush';
    case 'lmove':
      return isSource ? `${side(request, 3)}pop` : `${side(request, 4)}push`;
    case 'smove':
      return isSource ? 'srem' : 'sadd';
    case 'lmpop':
      return `${side(request, endIndex(request))}pop`;
    case 'zmpop':
      return `zpop${request.string(endIndex(request)).toLowerCase()}`;
    case 'zadd':
      return increments(request) ? 'zincr' : 'zadd';
    default:
      return EVENT_OF.get(command) ?? command;
  }
}

const side = (request: Request, index: number): string => (request.word(index) === 'LEFT' ? 'l' : 'r');

/** Where LMPOP and its kind name the end to pop from: last, or before `COUNT count`. */
const endIndex = (request: Request): number =>
  request.count - (request.integer(request.count - 1) === undefined ? 1 : 3);

function increments(request: Request): boolean {
  let index = 2;
  while (ZADD_OPTION.test(request.word(index))) index += 1;
  return request.word(index) === 'INCR';
}

function setsExpiry(command: string, request: Request, after: Buffer): boolean {
  if (expireOf(after) === 0) return false;
  if (command === 'setex' || command === 'psetex') return true;
  const options = request.rest(command === 'msetex' ? 2 + 2 * Number(request.integer(1)) : 3);
  return !options.some((word) => word.length === 7 && /keepttl/i.test(word.latin1Slice()));
}

function eventsOf(command: string, request: Request, { before, after }: KeyChange, isSource: boolean): KeyEvent[] {
  const name = eventName(command, request, isSource);
  if (name === 'rename' || name === 'move') return [['g', `${name}_${after === undefined ? 'from' : 'to'}`]];
  const event: KeyEvent = [TYPE_CLASSES[typeOf(after ?? (before as Buffer))] as string, name];
  if (name === 'json.del') return [event];
  if (after === undefined) return REPLACING.test(name) ? [DELETED] : [event, DELETED];
  if (name === 'expire') return [expireOf(after) === 0 ? ['g', 'persist'] : EXPIRES];
  if (name === 'copy_to' || name === 'restore') return [['g', name]];
  return name === 'set' && setsExpiry(command, request, after) ? [event, EXPIRES] : [event];
}

/** Calls `emit` in the order in which Redis sends the events. */
export function nameEvents(
  command: string,
  request: Request,
  changes: readonly KeyChange[],
  emit: (change: KeyChange, event: KeyEvent) => void,
): void {
  if (SILENT.test(command)) return;
  const isListMove = /(lmove|rpoplpush)$/.test(command);
  // A list that is rotated has been written once.
  const steps = [...(isListMove && changes.length === 1 ? [...changes, ...changes] : changes).entries()];
  if (isListMove || command.startsWith('rename')) steps.reverse();
  for (const [index, change] of steps) {
    for (const event of eventsOf(command, request, change, index === 0)) emit(change, event);
  }
}
