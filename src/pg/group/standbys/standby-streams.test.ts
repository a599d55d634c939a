import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { duplexPair } from 'node:stream';
import { expect, test } from 'vitest';
import type { GroupRecord } from '../group-record.ts';
import { changeGroup } from '../group-rules.ts';
import { StandbyStreams } from './standby-streams.ts';

const FORMED = changeGroup(null, { type: 'form', voters: [{ node: 1, name: 'n1' }] }, 0) as GroupRecord;
const LOG = randomBytes(300);

/** Messages with the log from each place to the next. */
function pieces(...places: number[]): Buffer {
  const messages = places.slice(1).flatMap((end, at) => {
    const start = places[at] ?? 0;
    const head = Buffer.alloc(30);
    head.write('d....w');
    head.writeUInt32BE(29 + end - start, 1);
    head.writeBigUInt64BE(BigInt(start), 6);
    return [head, LOG.subarray(start, end)];
  });
  return Buffer.concat(messages);
}

test.each([1, 7, 1_000])('a guest gets the log exactly up to its limit, from chunks of %i bytes', async (size) => {
  const streams = new StandbyStreams(() => ({ ...FORMED, phase: 'serving' }));
  const [[guest, toGuest], [server, toServer]] = [duplexPair(), duplexPair()];
  streams.join(-2, toGuest, toServer);
  const chunks: Buffer[] = [];
  guest.on('data', (chunk: Buffer) => chunks.push(chunk));
  const sent = pieces(0, 100, 200, 300);
  for (let at = 0; at < sent.length; at += size) server.write(sent.subarray(at, at + size));
  streams.limitGuests(140n);
  await expect.poll(() => Buffer.concat(chunks)).toEqual(pieces(0, 100, 140));
  streams.limitGuests(null);
  await expect.poll(() => Buffer.concat(chunks)).toEqual(pieces(0, 100, 140, 200, 300));
});

test('a standby that repeats its position changes nothing', async () => {
  const streams = new StandbyStreams(() => ({ ...FORMED, phase: 'serving' }));
  const [[standby, toStandby], [, toServer]] = [duplexPair(), duplexPair()];
  const events: string[] = [];
  streams.onChange = () => events.push('change');
  streams.onConfirmed = () => events.push('confirmed');
  streams.join(1, toStandby, toServer);
  const startup = Buffer.from('........replication\0true\0\0');
  startup.writeUInt32BE(startup.length);
  const updates = [5n, 5n, 6n].map((flushed) => {
    const update = Buffer.alloc(39);
    update.write('d....r');
    update.writeUInt32BE(38, 1);
    update.writeBigUInt64BE(flushed, 14);
    return update;
  });
  standby.write(Buffer.concat([startup, ...updates]));
  await expect.poll(() => events).toEqual(['change', 'confirmed', 'confirmed', 'change', 'confirmed']);
});

test.each([1, 7, 1_000])(
  "the shipped position is what this epoch's voters were told, in chunks of %i",
  async (size) => {
    const streams = new StandbyStreams(() => ({ ...FORMED, epoch: 5, phase: 'serving' }));
    const ship = async (name: string, end: number): Promise<void> => {
      const [[standby, toStandby], [server, toServer]] = [duplexPair(), duplexPair()];
      streams.join(1, toStandby, toServer);
      const startup = Buffer.from(`........replication\0true\0application_name\0${name}\0\0`);
      startup.writeUInt32BE(startup.length);
      standby.write(startup);
      await once(server, 'data');
      const sent = pieces(0, 100, end);
      sent.writeBigUInt64BE(BigInt(end), pieces(0, 100).length + 14);
      for (let at = 0; at < sent.length; at += size) server.write(sent.subarray(at, at + size));
      await expect.poll(() => standby.read(sent.length)).toEqual(sent);
    };
    await ship('n1.e4', 300);
    expect(streams.shippedIn(5)).toBeNull();
    await ship('n1.e5', 200);
    expect([streams.shippedIn(5), streams.shippedIn(6)]).toEqual([200n, null]);
  },
);
