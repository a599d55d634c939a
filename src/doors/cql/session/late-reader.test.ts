/** A client that asks much and reads late: answers wait, further requests too, and each is answered once. */
import { connect } from 'node:net';
import { expect, it } from 'vitest';
import { startDoor } from '../conformance/test-door.test-support.ts';
import { Opcode } from '../protocol/messages.ts';

const HEADER_BYTES = 9;
const LARGE = 80;
const SMALL = 3_000;

function frame(stream: number, opcode: number, body: Buffer): Buffer {
  const header = Buffer.from([4, 0, 0, 0, opcode, 0, 0, 0, 0]);
  header.writeInt16BE(stream, 2);
  header.writeInt32BE(body.length, 5);
  return Buffer.concat([header, body]);
}

function query(stream: number, text: string): Buffer {
  const body = Buffer.alloc(4 + text.length + 3);
  body.writeInt32BE(text.length, 0);
  body.write(text, 4);
  body.writeUInt16BE(1, 4 + text.length);
  return frame(stream, Opcode.query, body);
}

it.each([
  ['answers', 'WHERE p = 1'],
  ['pages of several pieces', 'WHERE p IN (2, 3)'],
])(
  'small reads behind %s that the client has not taken yet are answered once each',
  async (_name, where) => {
    const door = await startDoor(1);
    const client = await door.connect();
    await client.query("CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}");
    await client.query('CREATE TABLE k.t (p int PRIMARY KEY, v text)');
    await client.query(`INSERT INTO k.t (p, v) VALUES (1, '${'x'.repeat(1_000_000)}')`);
    await client.query(`INSERT INTO k.t (p, v) VALUES (2, '${'x'.repeat(1_100_000)}')`);
    const socket = connect({ host: '127.0.0.1', port: door.door.port });
    socket.write(frame(0, Opcode.startup, Buffer.from('\0\x01\0\x0bCQL_VERSION\0\x053.0.0', 'latin1')));
    await new Promise((resolve) => socket.once('data', resolve));
    socket.pause();
    const asked = door.door.statistics.requests;
    for (let i = 0; i < LARGE; i += 1) socket.write(query(i, `SELECT v FROM k.t ${where}`));
    for (let i = 0; i < SMALL; i += 1) socket.write(query(LARGE + i, 'SELECT p FROM k.t WHERE p = 1'));
    // Until the door takes no more, since nobody reads its answers.
    await expect.poll(() => door.door.statistics.requests - asked, { timeout: 20_000 }).toBeGreaterThan(60);
    const answers = new Map<number, number>();
    const pieces: Buffer[] = [];
    let left = 0;
    await new Promise<void>((resolve, reject) => {
      socket.on('close', () => reject(new Error('the door has closed the connection')));
      socket.on('data', (chunk: Buffer) => {
        let bytes = chunk;
        for (;;) {
          const skipped = Math.min(left, bytes.length);
          left -= skipped;
          bytes = bytes.subarray(skipped);
          if (left > 0 || bytes.length === 0) return;
          const head = Buffer.concat([...pieces.splice(0), bytes]);
          if (head.length < HEADER_BYTES) {
            pieces.push(head);
            return;
          }
          const stream = head.readInt16BE(2);
          answers.set(stream, (answers.get(stream) ?? 0) + 1);
          left = head.readInt32BE(5);
          bytes = head.subarray(HEADER_BYTES);
          if (answers.size === LARGE + SMALL) resolve();
        }
      });
      socket.resume();
    });
    expect([...answers.values()].every((count) => count === 1)).toBe(true);
    socket.destroy();
    await door.stop();
  },
  60_000,
);
