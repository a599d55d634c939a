/** What the clients of `npm run bench -- redis-queues` do. */
import { Queue, Worker } from 'bullmq';
import { Redis } from 'ioredis';
import type { RespValue } from '#built/clients/redis/resp-connection';
import type { Endpoint } from '../load/client.ts';
import { ask, connectRedis } from '../servers/ask-redis.ts';

const CLIENTS = 50;
const VALUE = 'v'.repeat(64);
const SCRIPT = "redis.call('incr', KEYS[1]) redis.call('expire', KEYS[1], 100) return redis.call('get', KEYS[1])";

export interface Target {
  readonly leader: Endpoint;
  readonly servers: readonly Endpoint[];
  /** A new connection: sends lines in one pipeline, and resolves with their replies when they are replicated. */
  connect(): (...lines: string[]) => Promise<RespValue[]>;
  readonly closers: (() => unknown)[];
}

/** Sets a row up. Each function that it returns is called in a loop of its own, and counts once a call. */
export type Row = (target: Target) => Promise<(() => Promise<unknown>)[]>;

const clientsOf = (target: Target) => Array.from({ length: CLIENTS }, () => target.connect());
const repeating =
  (...lines: string[]): Row =>
  async (target) =>
    clientsOf(target).map((send) => () => send(...lines));

const consuming: Row = async (target) => {
  await target.connect()('XGROUP CREATE {q}events g $ MKSTREAM');
  return clientsOf(target).map((send, index) => async () => {
    const [, read] = await send(
      `XADD {q}events * f ${VALUE}`,
      `XREADGROUP GROUP g c${index} COUNT 1 STREAMS {q}events >`,
    );
    await send(`XACK {q}events g ${(read as [[string, [[string]]]])[0][1][0][0]}`);
  });
};

const handingOver: Row = async (target) => {
  const [take, give] = [target.connect(), target.connect()];
  return [() => Promise.all([take('BRPOPLPUSH {q}from {q}to 0'), give(`LPUSH {q}from ${VALUE}`)])];
};

const publishing =
  (listeners: number): Row =>
  async ({ leader, servers, closers }) => {
    let missing = 0;
    let heardByAll = (): void => undefined;
    const open = (endpoint: Endpoint): Redis => {
      const client = new Redis({ ...endpoint, enableReadyCheck: false });
      closers.push(() => client.disconnect());
      return client;
    };
    for (let index = 0; index < listeners; index += 1) {
      const listener = open(servers[(servers.indexOf(leader) + 1 + index) % servers.length] as Endpoint);
      await listener.subscribe('news');
      listener.on('message', () => {
        missing -= 1;
        if (missing === 0) heardByAll();
      });
    }
    const publisher = open(leader);
    const heard = () =>
      new Promise<void>((resolve) => {
        missing = listeners;
        heardByAll = resolve;
      });
    return [() => Promise.all([heard(), publisher.publish('news', VALUE)])];
  };

const scripting: Row = async (target) => {
  const loader = connectRedis(target.leader);
  target.closers.push(() => loader.close());
  return repeating(`EVALSHA ${await ask(loader, 'SCRIPT', 'LOAD', SCRIPT)} 1 {q}n`)(target);
};

export const bullMq = async ({ leader, closers }: Pick<Target, 'leader' | 'closers'>): ReturnType<Row> => {
  const options = { connection: leader, prefix: '{q}' };
  const queue = new Queue<number>('jobs', options);
  const worker = new Worker<number>('jobs', async () => undefined, { ...options, concurrency: CLIENTS });
  const waiting = new Map<number, () => void>();
  worker.on('completed', ({ data }) => waiting.get(data)?.());
  closers.push(() => Promise.all([worker.close(), queue.close()]));
  return Array.from(
    { length: CLIENTS },
    (_, index) => () =>
      Promise.all([
        new Promise<void>((resolve) => waiting.set(index, resolve)),
        queue.add('job', index, { removeOnComplete: true }),
      ]),
  );
};

export const SCRIPT_ROW = `EVALSHA with three calls, ${CLIENTS} clients`;
export const MULTI_ROW = 'The same three in MULTI';

export const ROWS: Readonly<Record<string, Row>> = {
  [`XADD, ${CLIENTS} clients`]: repeating(`XADD {q}log * f ${VALUE}`),
  [`XADD, XREADGROUP and XACK, ${CLIENTS} clients`]: consuming,
  'LPUSH to BRPOPLPUSH, one at a time': handingOver,
  'PUBLISH until 1 listener has it': publishing(1),
  'PUBLISH until 100 listeners have it': publishing(100),
  'PUBLISH until 1,000 listeners have it': publishing(1_000),
  [SCRIPT_ROW]: scripting,
  [MULTI_ROW]: repeating('MULTI', 'INCR {q}n', 'EXPIRE {q}n 100', 'GET {q}n', 'EXEC'),
  [`BullMQ jobs, ${CLIENTS} at a time (Redis without WAIT)`]: bullMq,
};
