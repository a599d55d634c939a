import { ByteWriter } from '../../src/doors/cql/protocol/byte-writer.ts';
import { packBody } from '../../src/doors/cql/protocol/compression.ts';
import { HEADER_BYTES } from '../../src/doors/cql/protocol/frames.ts';
import { Opcode } from '../../src/doors/cql/protocol/messages.ts';
import { encodeSegment } from '../../src/doors/cql/protocol/segments.ts';
import { openCql } from './doors.test-support.ts';
import { MemoryPort } from './memory-socket.test-support.ts';
import type { Step, Surface } from './surface.test-support.ts';
import { withUsers } from './users.test-support.ts';

function frame(version: number, opcode: number, write: (writer: ByteWriter) => void = () => undefined): Buffer {
  const body = new ByteWriter();
  write(body);
  const bytes = Buffer.concat([Buffer.alloc(HEADER_BYTES), body.written]);
  bytes[0] = version;
  bytes[3] = 1;
  bytes[4] = opcode;
  bytes.writeInt32BE(body.length, 5);
  return bytes;
}

function startup(version: number, compression?: string): Buffer {
  return frame(version, Opcode.startup, (writer) => {
    writer.short(compression === undefined ? 2 : 3);
    for (const text of ['CQL_VERSION', '3.0.0', 'DRIVER_NAME', 'some driver']) writer.string(text);
    if (compression === undefined) return;
    writer.string('COMPRESSION');
    writer.string(compression);
  });
}

const credentials = (version: number): Buffer =>
  frame(version, Opcode.authResponse, (writer) => writer.bytes(Buffer.from('\0admin\0guess')));
const query = (version: number): Buffer =>
  frame(version, Opcode.query, (writer) => {
    writer.longString('SELECT * FROM system_auth.roles');
    writer.short(1);
    if (version >= 5) writer.int(0);
    else writer.byte(0);
  });

function packed(bytes: Buffer, compression: 'lz4' | 'snappy'): Buffer {
  const body = packBody(bytes.subarray(HEADER_BYTES), compression);
  const head = Buffer.from(bytes.subarray(0, HEADER_BYTES));
  head[1] = 1;
  head.writeInt32BE(body.length, 5);
  return Buffer.concat([head, body]);
}

const segment = (...frames: Buffer[]): Buffer => encodeSegment(Buffer.concat(frames), true, false);
const packedSegment = (...frames: Buffer[]): Buffer => encodeSegment(Buffer.concat(frames), true, true);

const DIALOGUES: readonly (readonly Step[])[] = [
  [frame(66, Opcode.options), startup(4)],
  [frame(4, Opcode.options), startup(4), credentials(4), query(4)],
  [startup(3, 'snappy'), packed(credentials(3), 'snappy'), packed(query(3), 'snappy')],
  [startup(4, 'lz4'), packed(credentials(4), 'lz4'), query(4)],
  [startup(5), segment(credentials(5)), segment(query(5), query(5))],
  [startup(5, 'lz4'), packedSegment(credentials(5), query(5))],
  [startup(4), frame(4, Opcode.register, (writer) => writer.stringList(['SCHEMA_CHANGE'])), query(4)],
];

const HARMLESS: ReadonlySet<number> = new Set([Opcode.error, Opcode.supported, Opcode.authenticate]);
const VERSION_OF_ANSWERS = 0x80;

export async function cqlSurface(): Promise<Surface> {
  const users = await withUsers('right');
  const port = new MemoryPort();
  const door = await openCql(users, port);
  await door.whenServing();
  return {
    name: 'cql',
    dialogues: DIALOGUES,
    answers: ['PasswordAuthenticator', 'Provided username admin', 'expecting AUTH_RESPONSE', 'Could not decompress'],
    connect: () => {
      users.clock.leap(1_000);
      return port.connect();
    },
    turn: () => new Promise((resolve) => setImmediate(resolve)),
    objection: (received) => objectionToFrames(received),
    stop: () => door.stop(),
  };
}

/** Answers come as frames, and in segments after the one to STARTUP of version 5. */
function objectionToFrames(received: Buffer): string {
  for (let at = 0; at < received.length;) {
    const first = received[at] as number;
    if (first < VERSION_OF_ANSWERS + 3 || first > VERSION_OF_ANSWERS + 5) {
      // What a segment holds is short, so it stands there as it is.
      return received.includes('system_auth') ? 'a stranger was answered in a segment' : '';
    }
    if (at + HEADER_BYTES > received.length) return 'an answer is cut off';
    const opcode = received[at + 4] as number;
    if (!HARMLESS.has(opcode)) return `a stranger was answered with opcode ${opcode}`;
    at += HEADER_BYTES + received.readInt32BE(at + 5);
    if (at > received.length) return 'an answer is cut off';
  }
  return '';
}
