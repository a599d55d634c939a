/** What one connection's bytes set off in ticks has to be done before those of the next are taken, also where one system call reads both. */
import type { Socket } from 'node:net';
import { beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { BACKENDS, connector, useBackend } from '../../../base/link/ends.test-support.ts';
import { ClientMemory } from '../../common/client-memory.ts';
import { startDoors } from '../door.test-support.ts';

const MIB = 1_048_576;

describe.each(BACKENDS)('with %s links', (backend) => {
  beforeEach(() => useBackend(backend));

  test.each(['destroy', 'resetAndDestroy'] as const)(
    'an element that is pushed after a blocked client has left by %s stays in its list',
    async (leave) => {
      const doors = await startDoors(1, 1);
      onTestFinished(() => doors.stop());
      const [worker, producer] = [await doors.single(), await doors.single()];
      worker.socket.write('BLPOP q 0\r\n');
      await vi.waitFor(async () => expect(await producer.line('CLIENT LIST')).toMatch(/flags=b/));
      // A socket that was served last would be the first to be found ready.
      await (await doors.single()).line('PING');
      worker.socket[leave]();
      expect(await producer.line('LPUSH q job')).toBe(1);
      expect(await producer.line('LLEN q')).toBe(1);
    },
  );

  test('the limit of client memory is exceeded by little when many send at once', async () => {
    const limit = 4 * MIB;
    const memory = new ClientMemory({ every: () => ({ cancel: () => undefined }) } as never, limit);
    const clients: { bufferedBytes: number; evict(): void }[] = [];
    memory.watch(() => clients);
    const next = await connector(undefined);
    const senders: Socket[] = [];
    let [held, peak] = [0, 0];
    for (let each = 0; each < 100; each += 1) {
      const { client, socket } = await next();
      const evict = (): void => {
        held -= holder.bufferedBytes;
        socket.destroy();
      };
      const holder = { bufferedBytes: 0, evict };
      clients.push(holder);
      senders.push(client);
      socket.on('data', ({ length }: Buffer) => {
        holder.bufferedBytes += length;
        held += length;
        peak = Math.max(peak, held);
        memory.noteTraffic(length);
      });
    }
    const load = Buffer.alloc(MIB);
    for (const sender of senders) sender.write(load);
    await vi.waitUntil(() => clients.filter(({ bufferedBytes }) => bufferedBytes > 0).length === 100, 30_000);
    expect(peak / limit).toBeLessThan(1.25);
  });
});
