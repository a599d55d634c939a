/** Job queues of both kinds: a list that consumers block on, and a stream with a consumer group. */

import type { RespValue } from '../../../clients/redis/resp-connection.ts';
import type { Model } from '../../linearizability/model.ts';
import { type QueueInput, type QueueOutput, type QueueState, queue } from '../models/queue.ts';
import { WrongReply } from '../outcome.ts';
import type { Session } from '../session.ts';
import { defineWorkload } from '../workload.ts';
import { integer, onError, textOrNull, texts, yesOrNo } from './replies.ts';

/** Long enough that many waits are served, and far below the clients' patience. */
const BLOCK_MS = 200;
const GROUP = 'workers';

type Output = QueueOutput | undefined;

const asQueue = {
  model: queue.name,
  modelOf: queue as Model,
  keys: 'hot',
  operationsPerKey: 150,
  clients_max: 2,
  read: ['read'],
  // A take that finds nothing is no sign that the cluster can write.
  isWrite: ([kind]: QueueInput) => kind === 'push',
  trace: {
    written: (input: QueueInput) => (input[0] === 'push' ? [input[1]] : []),
    shown: (output: Output) => (output as QueueState).values,
  },
} as const;

export const blockingQueueWorkload = defineWorkload<QueueInput, Output>({
  ...asQueue,
  name: 'queue',
  what: 'RPUSH, BLMOVE',
  commands: ['RPUSH', 'BLMOVE', 'LRANGE'],

  draw({ prng, token }) {
    if (prng.chance(0.1)) return ['read'];
    return prng.chance(0.45) ? ['push', token] : ['take'];
  },

  async perform(session, key, input) {
    const taken = `${key}taken`;
    if (input[0] === 'push') return integer(await session.command(key, 'RPUSH', key, input[1]));
    if (input[0] === 'take') {
      return textOrNull(await session.command(key, 'BLMOVE', key, taken, 'LEFT', 'RIGHT', String(BLOCK_MS / 1_000)));
    }
    const lists = await session.transaction(
      key,
      [taken, key].map((list) => ['LRANGE', list, '0', '-1']),
    );
    const pending = texts(lists[0]);
    return { values: [...pending, ...texts(lists[1])], taken: pending.length, pending };
  },
});

export const streamWorkload = defineWorkload<QueueInput, Output>({
  ...asQueue,
  name: 'stream',
  what: 'XADD, XREADGROUP with BLOCK, XACK, XAUTOCLAIM, XINFO',
  commands: ['XADD', 'XGROUP', 'XREADGROUP', 'XRANGE', 'XACK', 'XAUTOCLAIM', 'XINFO'],

  draw({ prng, token, seen }) {
    if (typeof seen === 'string' && prng.chance(0.8)) return ['ack', seen];
    if (prng.chance(0.15)) return [prng.chance(0.5) ? 'read' : 'pending'];
    return prng.chance(0.45) ? ['push', token] : ['take'];
  },

  async perform(session, key, input) {
    switch (input[0]) {
      case 'push':
        // The model has no ids: one that goes back or is used twice shows in the order of the values.
        await session.command(key, 'XADD', key, '*', 'job', input[1]);
        return undefined;
      case 'take': {
        const options = ['GROUP', GROUP, 'reader', 'COUNT', '1', 'BLOCK', String(BLOCK_MS)];
        const reply = await inGroup(session, key, 'XREADGROUP', ...options, 'STREAMS', key, '>');
        return reply === null ? null : [...entriesOf(items(items(reply)[0])[1]).values()].join();
      }
      case 'ack': {
        const entries = entriesOf(await session.command(key, 'XRANGE', key, '-', '+'));
        const id = [...entries].find(([, value]) => value === input[1])?.[0];
        return id !== undefined && yesOrNo(await session.command(key, 'XACK', key, GROUP, id));
      }
      case 'pending': {
        const reply = await inGroup(session, key, 'XAUTOCLAIM', key, GROUP, 'claimer', '0', '-', 'COUNT', '1000');
        return [...entriesOf(items(reply)[1]).values()];
      }
      case 'read':
        return session
          .command(key, 'XINFO', 'STREAM', key, 'FULL', 'COUNT', '0')
          .then(stateOf, onError('ERR no such key', queue.init));
    }
  },

  seen: ([kind], output) => (kind === 'take' ? output : undefined),
});

/** Whoever misses the group creates it. Had it been lost, its entries would be delivered again, which the model forbids. */
function inGroup(session: Session, key: string, ...command: readonly string[]): Promise<RespValue> {
  const createFirst = async (): Promise<RespValue> => {
    await session.command(key, 'XGROUP', 'CREATE', key, GROUP, '0', 'MKSTREAM').catch(onError('BUSYGROUP', () => null));
    return session.command(key, ...command);
  };
  return session.command(key, ...command).catch(onError('NOGROUP', createFirst));
}

function stateOf(info: RespValue): QueueState {
  const entries = entriesOf(field(info, 'entries'));
  const values = [...entries.values()];
  const [group] = items(field(info, 'groups'));
  if (group === undefined) return { values, taken: 0, pending: [] };
  const pendingIds = items(field(group, 'pending')).map((entry) => String(items(entry)[0]));
  return {
    values,
    taken: [...entries.keys()].indexOf(String(field(group, 'last-delivered-id'))) + 1,
    pending: pendingIds.map((id) => entries.get(id) ?? id),
  };
}

/** Values by id. */
function entriesOf(reply: RespValue | undefined): Map<string, string> {
  return new Map(
    items(reply)
      .map(items)
      .map(([id, fields]) => [String(id), String(field(fields, 'job'))]),
  );
}

function field(reply: RespValue | undefined, name: string): RespValue | undefined {
  return items(reply)[items(reply).indexOf(name) + 1];
}

function items(reply: RespValue | undefined): readonly RespValue[] {
  if (Array.isArray(reply)) return reply;
  throw new WrongReply(`a list was expected: ${JSON.stringify(reply)}`);
}
