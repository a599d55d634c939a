/** Several APPEND and GET on three keys of one slot, in MULTI or in a script: all happens at one moment, or nothing. */
import { createHash } from 'node:crypto';
import type { RespValue } from '../../../clients/redis/resp-connection.ts';
import type { Model } from '../../linearizability/model.ts';
import { type ListsInput, type ListsOutput, type ListsStep, lists } from '../models/lists.ts';
import { WrongReply } from '../outcome.ts';
import { defineWorkload, TOKEN_LENGTH, type Workload } from '../workload.ts';
import { integer, onError, tokens } from './replies.ts';

const LISTS = ['a', 'b', 'c'] as const;
/** The read with which it ends: all lists at one moment. */
const READ_ALL: ListsInput = LISTS.map((list) => ['read', list]);

const onLists: Omit<Workload<ListsInput, ListsOutput>, 'name' | 'what' | 'protocol' | 'commands' | 'perform'> = {
  model: lists.name,
  modelOf: lists as Model,
  keys: 'hot',

  draw({ prng, token }) {
    const steps = LISTS.filter(() => prng.chance(0.7)).map(
      (list): ListsStep => (prng.chance(0.6) ? ['append', list, token] : ['read', list]),
    );
    return steps.length === 0 ? READ_ALL : steps;
  },

  read: READ_ALL,
  isWrite: (input) => input.some(([kind]) => kind === 'append'),
  trace: {
    written: (input) => input.flatMap((step) => (step[0] === 'append' ? [`${step[1]} ${step[2]}`] : [])),
    shown: (output) =>
      output.flatMap((told, index) =>
        typeof told === 'number' ? [] : told.map((value) => `${LISTS[index]} ${value}`),
      ),
  },
};

export const transactionsWorkload = defineWorkload<ListsInput, ListsOutput>({
  ...onLists,
  name: 'transactions',
  what: 'MULTI, APPEND and GET on three keys, EXEC',
  commands: ['MULTI', 'EXEC', 'APPEND', 'GET'],

  async perform(session, key, input) {
    const commands = input.map((step) =>
      step[0] === 'read' ? ['GET', key + step[1]] : ['APPEND', key + step[1], step[2]],
    );
    return outputOf(input, await session.transaction(key, commands));
  },
});

/** Its keys are undeclared, and it appends by reading and writing back, which only isolation makes safe. */
const SCRIPT = `local replies = {}
for index, step in ipairs(cjson.decode(ARGV[1])) do
  local key = KEYS[1] .. step[2]
  replies[index] = redis.call('GET', key) or ''
  if step[1] == 'append' then
    redis.call('SET', key, replies[index] .. step[3])
    replies[index] = redis.call('STRLEN', key)
  end
end
return replies`;
const SCRIPT_SHA = createHash('sha1').update(SCRIPT).digest('hex');

export const scriptsWorkload = defineWorkload<ListsInput, ListsOutput>({
  ...onLists,
  name: 'scripts',
  what: 'EVALSHA that reads and writes three keys',
  commands: ['EVAL', 'EVALSHA', 'EVAL_RO', 'EVALSHA_RO'],
  operationsPerKey: 150,
  clients_max: 2,

  async perform(session, key, input) {
    const form = onLists.isWrite(input) ? '' : '_RO';
    const run = (name: string, script: string) =>
      session.command(key, name + form, script, '1', key, JSON.stringify(input));
    return outputOf(input, await run('EVALSHA', SCRIPT_SHA).catch(onError('NOSCRIPT', () => run('EVAL', SCRIPT))));
  },
});

function outputOf(input: ListsInput, replies: RespValue): ListsOutput {
  if (!Array.isArray(replies) || replies.length !== input.length)
    throw new WrongReply(`${input.length} replies were expected`);
  return input.map(([kind], index) =>
    kind === 'read' ? tokens(replies[index]) : integer(replies[index]) / TOKEN_LENGTH,
  );
}
