/** Work through the libraries that applications use: ioredis on one shared connection, and BullMQ. */
import { Redis } from 'ioredis';
import type { Endpoint } from '../load/client.ts';
import { keyText } from '../load/keys.ts';
import { KEY } from '../load/requests.ts';
import { type LoadTimes, pause } from '../load/run.ts';
import { slotOfKey } from '../load/slots.ts';
import { bullMqCallers } from './bullmq.ts';
import { fillBy } from './command-work.ts';
import type { Subject } from './subjects.ts';
import type { Outcome, Work } from './work.ts';

const CALLERS = 100;
const DRAIN_TIMEOUT_MS = 30_000;
const SCRIPT = "return redis.call('incr', KEYS[1])";
const fillCounters = fillBy('+', 'SET', KEY, '1');
let runs = 0;

/** Each caller sends an INCR, awaits it, and does the same with `other`. Both count. */
export function sharedWork(other: 'incr' | 'script' | 'publish' | 'publish-unheard' | 'mget'): Work {
  return {
    fill: fillCounters,
    async run({ singleNodes }, keys, times) {
      const connect = (node: number): Redis =>
        new Redis({ ...singleNodes[node], enableReadyCheck: false, retryStrategy: () => null });
      const client = connect(0);
      const subscriber = other === 'publish' ? connect(1) : undefined;
      // The subscriber of the last run may still be counted.
      const channel = `news:${++runs}`;
      try {
        await subscriber?.subscribe(channel);
        const sha = String(await client.script('LOAD', SCRIPT));
        const key = (): string => keyText(Math.floor(Math.random() * keys));
        const isGood = {
          incr: async () => (await client.incr(key())) > 1,
          script: async () => Number(await client.evalsha(sha, 1, key())) > 1,
          publish: async () => (await client.publish(channel, 'message')) === 1,
          'publish-unheard': async () => (await client.publish(channel, 'message')) === 0,
          mget: async () => (await client.mget(key(), key())).filter(Boolean).length === 2,
        };
        const callers = Array.from({ length: CALLERS }, (_, index) => {
          // Half of the callers begin with each command, or those of a kind would arrive together.
          let step = index;
          return async () => {
            const kind = step++ % 2 === 0 ? 'incr' : other;
            if (!(await isGood[kind]())) throw new Error(`a miss or a wrong reply to ${kind}`);
          };
        });
        return await rateOf(callers, times);
      } finally {
        client.disconnect();
        subscriber?.disconnect();
      }
    },
  };
}

async function queueLeader(subject: Subject): Promise<number> {
  const slot = slotOfKey('{q}');
  return (await subject.slots()).find(({ first, last }) => first <= slot && slot <= last)?.node ?? 0;
}

export const BULLMQ_WORK: Work = {
  busiestNode: queueLeader,
  async run(subject, _, times) {
    const closers: (() => unknown)[] = [];
    const leader = subject.singleNodes[await queueLeader(subject)] as Endpoint;
    try {
      return await rateOf(bullMqCallers(leader, closers), times);
    } finally {
      await inTime(closers.map((close) => close()));
    }
  },
};

/** Calls a second, with each function in a loop of its own. */
async function rateOf(callers: readonly (() => Promise<unknown>)[], times: LoadTimes): Promise<Outcome> {
  const errors: unknown[] = [];
  let isRunning = true;
  let calls = 0;
  const loops = callers.map(async (call) => {
    try {
      for (; isRunning; calls++) await call();
    } catch (error) {
      errors.push(error);
    }
  });
  await pause(times.warmup_ms);
  times.onWindow?.('begin');
  calls = 0;
  const begin_ms = performance.now();
  await pause(times.window_ms);
  const rate = (calls * 1_000) / (performance.now() - begin_ms);
  isRunning = false;
  times.onWindow?.('end');
  await inTime(loops);
  if (errors.length > 0) throw errors[0];
  return { rate };
}

async function inTime(pending: readonly unknown[]): Promise<void> {
  const ended = await Promise.race([Promise.all(pending), pause(DRAIN_TIMEOUT_MS)]);
  if (ended === undefined) throw new Error(`requests were not answered within ${DRAIN_TIMEOUT_MS} ms`);
}
