import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { readdirSync } from 'node:fs';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { beforeEach, describe, expect, test, vi } from 'vitest';
import { Prng } from '../prng.ts';
import { allOf, BACKENDS, closed, connector, newSettings, useBackend } from './ends.test-support.ts';
import type { Link } from './link.ts';
import { socketBackend } from './links.ts';

const SETTINGS = await newSettings();
const WAYS = BACKENDS.flatMap((backend) => ['plain', 'TLS'].map((kind) => ({ backend, kind })));

type Ends = Awaited<ReturnType<Awaited<ReturnType<typeof connector>>>>;

function echo(link: Link): void {
  link.lendTo((bytes, from, to) => link.send(bytes.subarray(from), to - from));
  link.socket.on('end', () => link.socket.end());
}

describe.each(WAYS)('a $backend link, $kind', ({ backend, kind }) => {
  let connect: () => Promise<Ends>;
  beforeEach(async () => {
    useBackend(backend);
    connect = await connector(kind === 'TLS' ? SETTINGS : undefined);
  });

  test('is the one that was asked for, and lends bytes past the stream', async () => {
    const { client, socket, link } = await connect();
    expect(socketBackend()).toBe(backend);
    expect(link.encryption).toEqual(
      kind === 'TLS' ? { protocol: 'TLSv1.3', cipher: client.getCipher().name } : undefined,
    );
    const [push, emit] = [vi.spyOn(socket, 'push'), vi.spyOn(socket, 'emit')];
    const lent: { kept: Buffer; text: string }[] = [];
    link.lendTo((bytes, from, to) => lent.push({ kept: bytes.subarray(from, to), text: bytes.latin1Slice(from, to) }));
    await nextTurn();
    client.write('abc');
    await vi.waitUntil(() => lent.length > 0);
    expect(lent[0]?.text).toBe('abc');
    expect(String(lent[0]?.kept)).not.toBe('abc');
    expect(push).not.toHaveBeenCalled();
    expect(emit).not.toHaveBeenCalledWith('data', expect.anything());
  });

  test('keeps all bytes in order, and few in the stream, when the reader pauses and the writer outruns it', async () => {
    const { client, socket, link } = await connect();
    const chunks: Buffer[] = [];
    let queued = 0;
    link.lendTo((bytes, from, to) => {
      queued = Math.max(queued, socket.readableLength);
      if (chunks.push(Buffer.from(bytes.subarray(from, to))) % 3 !== 0) return;
      socket.pause();
      setTimeout(() => socket.resume(), 1);
    });
    const sent = randomBytes(10_000_000);
    client.end(sent);
    await once(socket, 'end');
    expect(Buffer.concat(chunks).equals(sent)).toBe(true);
    expect(queued).toBeLessThanOrEqual(256 * 1024);
  });

  test('keeps the order of all ways to write through short sends, beside others that do the same', async () => {
    const random = new Prng(7);
    const ends: (Ends & { expected: Buffer[]; queued: number })[] = [];
    for (let each = 0; each < 5; each += 1) ends.push({ ...(await connect()), expected: [], queued: 0 });
    const scratch = Buffer.alloc(100_000);
    const writeOnce = () => {
      const end = ends[Math.floor(random.fraction() * ends.length)] as (typeof ends)[number];
      const { link, socket, expected } = end;
      const bytes = randomBytes(Math.floor(100_000 ** random.fraction()));
      const way = Math.floor(random.fraction() * 8);
      expected.push(bytes);
      if (way === 0) socket.write(bytes.toString('latin1'), 'latin1');
      else if (way === 1) link.write(bytes);
      else if (way === 2) {
        socket.cork();
        socket.write(bytes.subarray(0, 1));
        link.write(bytes.subarray(1));
        socket.uncork();
      } else {
        link.send(scratch, bytes.copy(scratch));
        scratch.fill(0);
      }
      end.queued = Math.max(end.queued, socket.writableLength);
    };
    const writeUntil = async (isDone: (turn: number) => boolean) => {
      for (let turn = 0; !isDone(turn); turn += 1) {
        for (let each = 0; each < 20; each += 1) writeOnce();
        await nextTurn();
      }
    };
    await writeUntil(() => ends.every(({ queued }) => queued > 500_000));
    const received = ends.map(({ client }) => allOf(client));
    await writeUntil((turn) => turn === 100);
    for (const { socket } of ends) socket.end();
    for (const [at, { expected }] of ends.entries())
      expect((await received[at])?.equals(Buffer.concat(expected))).toBe(true);
  });

  test('keeps the rest of a short send before the next, when each turn sends a little', async () => {
    const ends = [await connect(), await connect(), await connect()];
    const sent: Buffer[] = [];
    while (!ends.every(({ socket }) => socket.writableLength > 100_000)) {
      sent.push(randomBytes(30_011));
      for (const { link } of ends) link.write(sent.at(-1) as Buffer);
      await nextTurn();
    }
    for (const { client, socket } of ends) {
      socket.end(() => socket.destroy());
      expect((await allOf(client)).equals(Buffer.concat(sent))).toBe(true);
    }
  });

  test('asks a writer to wait for a slow reader, and tells when it may go on', async () => {
    const { client, socket, link } = await connect();
    const piece = Buffer.alloc(10_000);
    let written = piece.length;
    for (; link.write(piece); written += piece.length) expect(written).toBeLessThan(64_000_000);
    const received = allOf(client);
    await once(socket, 'drain');
    socket.end();
    expect(await received).toHaveLength(written);
  });

  test('calls back for a write only when it may be closed without loss', async () => {
    const { client, socket } = await connect();
    const sent = randomBytes(20_000_000);
    socket.write(sent, () => socket.destroy());
    expect((await allOf(client)).equals(sent)).toBe(true);
  });

  test('sends what it was given before it is destroyed in the same turn', async () => {
    const { client, socket, link } = await connect();
    client.write('hello');
    await once(socket, 'data');
    await nextTurn();
    link.write(Buffer.from('last words'));
    socket.destroy();
    link.write(Buffer.from('too late'));
    expect(String(await allOf(client))).toBe('last words');
  });

  test.each(['idle', 'paused', 'behind'])('closes when its reader has vanished while it was %s', async (state) => {
    const { wire, socket, link } = await connect();
    socket.on('end', () => socket.destroy());
    if (state === 'idle') socket.resume();
    if (state === 'behind') link.write(Buffer.alloc(30_000_000));
    wire.resetAndDestroy();
    await closed(socket);
    expect(socket.destroyed).toBe(true);
  });

  test('still sends to a side that has ended its half', async () => {
    const { client, socket, link } = await connect();
    client.end('question');
    expect(String(await allOf(socket))).toBe('question');
    await nextTurn();
    link.write(Buffer.from('ans'));
    socket.end('wer');
    expect(String(await allOf(client))).toBe('answer');
    await closed(socket);
  });

  test('still hears a side to which it has ended its half', async () => {
    const { client, socket } = await connect();
    socket.end('bye');
    expect(String(await allOf(client))).toBe('bye');
    client.end('not yet');
    expect(String(await allOf(socket))).toBe('not yet');
  });

  test('gives each of more sockets than a batch holds its own bytes', async () => {
    const ends = [];
    for (let each = 0; each < 300; each += 1) ends.push(await connect());
    for (const { link } of ends) echo(link);
    const sent = ends.map((_, at) => randomBytes(at % 10 === 0 ? 150_000 : 1 + at));
    const received = await Promise.all(ends.map(({ client }, at) => allOf(client.end(sent[at] as Buffer))));
    expect(received.filter((bytes, at) => !bytes.equals(sent[at] as Buffer))).toEqual([]);
  });

  test('hands nothing to a socket that another has destroyed in the same turn, nor its bytes to the next', async () => {
    for (let round = 0; round < 5; round += 1) {
      const ends = [await connect(), await connect(), await connect(), await connect()];
      const heard: string[] = [];
      for (const { link } of ends)
        link.lendTo((bytes, from, to) => {
          heard.push(bytes.latin1Slice(from, to));
          for (const other of ends) other.link.write(Buffer.from(`round ${round}`));
          for (const other of ends) other.socket.destroy();
        });
      await nextTurn();
      const told = ends.map(({ client }) => once(client, 'data').then(String, () => `round ${round}`));
      for (const { client } of ends) client.write(`hello ${round}`);
      expect(new Set(await Promise.all(told))).toEqual(new Set([`round ${round}`]));
      expect(heard).toEqual([`hello ${round}`]);
    }
  });

  test('counts the rest of a short send in the queue of its socket, and tells when that has left', async () => {
    const { client, socket, link } = await connect();
    const piece = Buffer.alloc(60_000);
    const written = vi.fn();
    let taken = 0;
    for (; socket.writableLength === 0; taken += piece.length) link.writeNow(piece, written);
    const received = allOf(client);
    await vi.waitUntil(() => written.mock.calls.length > 0);
    expect(socket.writableLength).toBe(0);
    socket.destroy();
    expect(await received).toHaveLength(taken);
  });

  test('loses nothing that it has taken at once when it is destroyed', async () => {
    const { client, socket, link } = await connect();
    const piece = Buffer.alloc(60_000);
    let taken = -piece.length;
    for (; socket.writableLength === 0; taken += piece.length) link.writeNow(piece, () => undefined);
    socket.destroy();
    expect((await allOf(client)).length).toBeGreaterThanOrEqual(taken);
  });

  test('serves a socket once in a turn, also when more than a batch of them are busy', async () => {
    const ends: Ends[] = [];
    for (let each = 0; each < 130; each += 1) ends.push(await connect());
    let [turn, repeats, served] = [0, 0, 0];
    for (const { client, link } of ends) {
      let servedIn = -1;
      link.lendTo(() => {
        if (servedIn === turn) repeats += 1;
        servedIn = turn;
        if (++served < 2_000) client.write('x');
      });
    }
    await nextTurn();
    for (const { client } of ends) client.write('x');
    for (; served < 2_000; turn += 1) await nextTurn();
    expect(repeats).toBe(0);
  });

  test.skipIf(process.platform !== 'linux')('leaves no descriptor behind', async () => {
    const useOne = async () => {
      const { client, socket, link } = await connect();
      echo(link);
      await allOf(client.end('x'));
      await Promise.all([closed(client), closed(socket)]);
    };
    await useOne();
    const before = readdirSync('/proc/self/fd').length;
    for (let each = 0; each < 50; each += 1) await useOne();
    await expect.poll(() => readdirSync('/proc/self/fd').length).toBeLessThanOrEqual(before);
  });
});
