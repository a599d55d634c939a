/** Queues and scripts through real doors, with mistakes planted between the clients and them. */
import { expect, onTestFinished, test } from 'vitest';
import { Prng } from '../../../base/prng.ts';
import type { RespValue } from '../../../clients/redis/resp-connection.ts';
import { startDoors } from '../../../doors/redis/door.test-support.ts';
import { judge } from '../judge.ts';
import { Load } from '../load.ts';
import { Meter } from '../meter.ts';
import { type RespLine, Session } from '../session.ts';
import { workloadNamed } from './all.ts';

type Mistake = (line: RespLine, words: readonly string[]) => Promise<RespValue>;

const honest: Mistake = (line, words) => line.send(...words);
const twice: Mistake = (line, words) => line.send(...words).then(() => line.send(...words));
const answering =
  (reply: RespValue): Mistake =>
  async () =>
    reply;
const replacing =
  (word: string, ...others: string[]): Mistake =>
  (line, words) =>
    line.send(...words.flatMap((each) => (each === word ? others : each)));
const losingOneWrite: Mistake = async (line, words) => {
  const reply = await line.send(...words);
  await line.send('DEL', `${words[3]}c`);
  return reply;
};

async function verdictsOf(name: string, command: string, mistake: Mistake): Promise<string[]> {
  const doors = await startDoors(3, 12, { deadline_ms: 60_000 });
  onTestFinished(() => doors.stop());
  const prng = new Prng(1);
  const session = new Session({
    endpoints: () => doors.doors.map(({ singlePort }) => ({ host: '127.0.0.1', port: singlePort })),
    prng: prng.fork(),
    timeout_ms: 60_000,
    through: (line) => ({
      lost: false,
      close: () => line.close(),
      send: (...words) => (words[0] === command ? mistake : honest)(line, words),
    }),
  });
  const key = `{${name}:0}`;
  const workload = workloadNamed(key);
  const load = new Load({ clients: [], meter: new Meter(), hotKeys: 1, pace_ms: 0, now: () => performance.now() });
  const perform = (input: unknown) => load.perform({ workload, door: 'single', session }, 1, key, input);
  await perform(workload.read);
  // A backlog, so that no take has to wait.
  if (workload.model === 'queue') for (let count = 0; count < 30; count += 1) await perform(['push', `first${count}`]);
  let seen: unknown;
  for (let count = 0; count < 40; count += 1) {
    const input = workload.draw({ prng, token: String(count).padStart(8, '0'), seen });
    const result = await perform(input);
    seen = workload.seen?.(input, result?.output);
  }
  await perform(workload.read);
  session.close();
  expect([...load.reasons]).toEqual([]);
  return judge(load.recorder.history(), workloadNamed).findings.map(({ verdict }) => verdict);
}

test.each(['queue', 'stream', 'scripts'])('%s: nothing is found without a mistake', async (name) => {
  expect(await verdictsOf(name, '', honest)).toEqual([]);
});

test.each<[string, string, string, Mistake]>([
  ['queue', 'a pop is executed twice', 'BLMOVE', twice],
  ['queue', 'the newest is served first', 'BLMOVE', replacing('LEFT', 'RIGHT')],
  ['queue', 'a wait times out beside an element', 'BLMOVE', answering(null)],
  ['queue', 'an element is served and stays', 'BLMOVE', (line, [, key = '']) => line.send('LINDEX', key, '0')],
  ['stream', 'an entry is added twice', 'XADD', twice],
  ['stream', 'old entries are lost', 'XADD', replacing('*', 'MAXLEN', '20', '*')],
  ['stream', 'a delivery skips an entry', 'XREADGROUP', twice],
  ['stream', 'a delivery is not kept pending', 'XREADGROUP', replacing('STREAMS', 'NOACK', 'STREAMS')],
  ['stream', 'an acknowledgement is lost', 'XACK', answering(1)],
  ['scripts', 'a script runs twice', 'EVALSHA', twice],
  ['scripts', 'a part of a script is lost', 'EVALSHA', losingOneWrite],
])('%s: it is found that %s', async (name, _, command, mistake) => {
  expect(await verdictsOf(name, command, mistake)).toEqual(['violation']);
});
