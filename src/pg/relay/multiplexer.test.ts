import { randomBytes } from 'node:crypto';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import type { Connection } from '../../base/network.ts';
import { ConnectionStream } from './connection-stream.ts';
import { type Channel, Multiplexer, WINDOW_BYTES } from './multiplexer.ts';

/** Two ends of a wire. `queues`: like a TLS socket, it reads what was written only later. */
function wire(chunk_bytes = 65_536, queues = false) {
  const work: (() => void)[] = [];
  const clock = { endOfTurn: (callback: () => void) => work.push(callback) };
  const [near, far] = [new Multiplexer(clock), new Multiplexer(clock)];
  const counts = { writes: 0 };
  const leadTo = (to: Multiplexer) => ({
    destroy: () => undefined,
    write(written: Buffer) {
      const bytes = queues ? written : Buffer.from(written);
      counts.writes += 1;
      work.push(() => {
        for (let at = 0; at < bytes.length; at += chunk_bytes) to.receive(bytes.subarray(at, at + chunk_bytes));
      });
      return !queues;
    },
  });
  near.attach(leadTo(far) as unknown as Connection);
  far.attach(leadTo(near) as unknown as Connection);
  const accepted: { channel: Channel; chunks: Buffer[]; end?: Error | null }[] = [];
  far.onChannel = (channel) => {
    const seen: (typeof accepted)[number] = { channel, chunks: [] };
    channel.onData = (chunk) => seen.chunks.push(chunk);
    channel.onClose = (error) => Object.assign(seen, { end: error });
    accepted.push(seen);
  };
  const settle = (): void => {
    while (work.length > 0) work.shift()?.();
  };
  return { near, far, accepted, settle, counts };
}

test('each channel delivers its bytes and then its end, wherever the wire cuts them', async () => {
  const size = fc.oneof(fc.nat(40), fc.integer({ min: 131_020, max: 131_080 }));
  const writes = fc.array(fc.tuple(fc.nat(2), size, fc.boolean()), { maxLength: 6 });
  const property = fc.property(writes, fc.integer({ min: 5, max: 900 }), fc.boolean(), (plan, chunk_bytes, queues) => {
    const { near, accepted, settle } = wire(chunk_bytes, queues);
    const ends = [0, 1, 2].map(() => ({ channel: near.open(), sent: [] as Buffer[] }));
    for (const [at, length, endsTurn] of plan) {
      const bytes = randomBytes(length);
      ends[at]?.channel.write(bytes);
      ends[at]?.sent.push(bytes);
      if (endsTurn) settle();
    }
    for (const { channel } of ends) channel.end();
    settle();
    for (const [at, { sent }] of ends.entries()) {
      expect(Buffer.concat(accepted[at]?.chunks ?? []).equals(Buffer.concat(sent))).toBe(true);
      expect(accepted[at]?.end).toBeNull();
    }
  });
  await fc.assert(property);
});

test('what all channels write in a turn is one write', () => {
  const { near, settle, counts } = wire();
  for (let count = 0; count < 20; count += 1) near.open().write(Buffer.from('SELECT'));
  settle();
  expect(counts.writes).toBe(1);
});

test('a paused channel stops its own writer after a window, and no other', () => {
  const { near, accepted, settle } = wire();
  const drained: number[] = [];
  const channels = [0, 1].map((at) => Object.assign(near.open(), { onDrain: () => drained.push(at) }));
  settle();
  accepted[0]?.channel.pause();
  for (const channel of channels)
    expect([channel.write(Buffer.alloc(WINDOW_BYTES)), channel.write(Buffer.alloc(1))]).toEqual([true, false]);
  settle();
  expect(drained).toEqual([1]);
  accepted[0]?.channel.resume();
  settle();
  expect(drained).toEqual([1, 0]);
});

test('an unknown frame ends all channels', () => {
  const { near, far, accepted, settle } = wire();
  near.open();
  settle();
  far.receive(Buffer.alloc(8, 0xff));
  expect(accepted[0]?.end?.message).toContain('not valid');
});

test('bytes that wait for their reader keep no other bytes in memory', () => {
  const { near, accepted, settle } = wire();
  const stream = new ConnectionStream(near.open());
  settle();
  accepted[0]?.channel.write(Buffer.from('small'));
  settle();
  expect(stream.read().buffer.byteLength).toBe(5);
});
