import { expect, test } from 'vitest';
import { RetryWatch } from './retry-watch.ts';

/** Numbers are the milliseconds after which a thing happens again. */
test.each([
  ['is let in and replays nothing', { connection: 15, attempt: 15 }, [1, 2]],
  ['fails at a record', { retriesRecord: true }, [1, 2]],
  ['fails at another record after its restart', { retriesRecord: true, progress: 12_000 }, [1, 1]],
  ['streams without replaying', {}, []],
  ['has half a record, and is not let in', { retriesRecord: true, connection: 100 }, []],
  ['runs into the timeout of its receiver', { connection: 3_000, attempt: 3_000 }, []],
  ['gets on slowly', { connection: 15, attempt: 15, progress: 8_000 }, []],
  ['has one primary after another', { connection: 15, attempt: 15, epoch: 8_000 }, []],
])('the loops of a standby that %s', async (_what, standby: Record<string, number | boolean>, expected) => {
  const socket = { counts: { connections: 0, streamAttempts: 0 } };
  const watch = new RetryWatch({ retriesRecord: async () => standby['retriesRecord'] === true }, socket);
  const loops = [];
  for (let now_ms = 0; now_ms < 25_000; now_ms += 100) {
    const count = (what: string) => Math.floor(now_ms / Number(standby[what] ?? Number.POSITIVE_INFINITY));
    socket.counts = { connections: count('connection'), streamAttempts: count('attempt') };
    loops.push(await watch.look(now_ms, count('epoch'), String(count('progress'))));
  }
  expect(loops.filter(Boolean)).toEqual(expected);
});
