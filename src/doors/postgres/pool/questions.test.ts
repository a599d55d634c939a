import { Duplex } from 'node:stream';
import { expect, test } from 'vitest';
import { ManualClock } from '../../../cluster/transport/world.test-support.ts';
import type { PoolContext } from './pool-context.ts';
import { Questions } from './questions.ts';

function message(type: string, body: string): Buffer {
  const bytes = Buffer.from(`${type}\0\0\0\0${body}`, 'latin1');
  bytes.writeInt32BE(bytes.length - 1, 1);
  return bytes;
}

/** Its server never answers HANG, and fails BEGIN within the transaction. */
function gateway() {
  const streams: Duplex[] = [];
  const connect = (): Duplex => {
    const stream = new Duplex({
      read: () => undefined,
      write(chunk: Buffer, _encoding, written) {
        const failure = Buffer.concat([message('E', 'SERROR\0C57014\0Mcanceled\0\0'), message('Z', 'E')]);
        if (!chunk.includes('HANG'))
          setImmediate(() => this.push(chunk.includes('BEGIN') ? failure : message('Z', 'I')));
        written();
      },
    });
    streams.push(stream);
    return stream;
  };
  const clock = new ManualClock();
  const routes = { epoch: 1, view: {} };
  const host = { clock, routes, servers: { connect }, limits: { serverIdle_ms: 1_000 }, now_ms: 0 };
  const questions = new Questions(host as unknown as PoolContext);
  /** Returns the number of open connections. */
  const pass = (time_ms: number): number => {
    clock.advance(time_ms);
    host.now_ms = clock.monotonic_ms();
    questions.sweep();
    return streams.filter(({ destroyed }) => !destroyed).length;
  };
  return { questions, routes, streams, pass };
}

test('no question is asked in the failed transaction of another', async () => {
  const { questions, pass } = gateway();
  const line = questions.line();
  await expect(line.query(1, 'BEGIN')).rejects.toThrow('canceled');
  expect(pass(0)).toBe(0);
  expect(await line.query(1, 'SELECT')).toEqual([]);
});

test('a line keeps one connection until it asks another server or is idle', async () => {
  const { questions, streams, pass } = gateway();
  const line = questions.line({ timeout_ms: 10 });
  for (const node of [1, 1, 2]) await line.query(node, 'SELECT');
  expect([streams.length, pass(1_000), pass(1)]).toEqual([2, 1, 0]);
});

test('a question that hangs holds up no other, and ends with its timeout or its epoch', async () => {
  const { questions, routes, pass } = gateway();
  const answers: unknown[] = [];
  for (const options of [{}, { timeout_ms: 10 }]) questions.line(options).ask(1, 'HANG', (rows) => answers.push(rows));
  await new Promise((done) => questions.ask(1, 'shop', 'SELECT', 100, done));
  expect([pass(10), pass(1), pass(5_000)]).toEqual([2, 1, 1]);
  routes.epoch += 1;
  expect([pass(0), answers]).toEqual([0, [null, null]]);
});

test('after the end no line connects, but a single question has its time', async () => {
  const { questions, pass } = gateway();
  const line = questions.line();
  await line.query(1, 'SELECT');
  const answer = new Promise((done) => questions.ask(1, 'shop', 'HANG', 100, done));
  questions.end();
  await expect(line.query(1, 'SELECT')).rejects.toThrow('did not answer');
  expect([pass(99), pass(1), await answer]).toEqual([1, 0, null]);
});
