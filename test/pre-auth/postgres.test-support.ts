import { createHash, createHmac } from 'node:crypto';
import { Duplex } from 'node:stream';
import { silentLogger } from '../../src/base/log.ts';
import { PostgresDoor } from '../../src/doors/postgres/door.ts';
import { TestNodes } from '../../src/doors/postgres/gateway.test-support.ts';
import { Client, Server, StartupCode } from '../../src/doors/postgres/protocol/codes.ts';
import { cancelRequest, message, query, startup } from '../../src/doors/postgres/protocol/messages.ts';
import type { PostgresView } from '../../src/doors/postgres/servers.ts';
import { Login } from '../../src/doors/postgres/session/login.ts';
import { MemorySocket } from './memory-socket.test-support.ts';
import type { Step, Surface } from './surface.test-support.ts';
import { withUsers } from './users.test-support.ts';

function packet(code: number, ...rest: number[]): Buffer {
  const bytes = Buffer.alloc(8 + rest.length);
  bytes.writeInt32BE(bytes.length);
  bytes.writeUInt32BE(code, 4);
  bytes.set(rest, 8);
  return bytes;
}

const wishForTls = packet(StartupCode.tls);
const wishForGss = packet(StartupCode.gss);
const admin = startup({ user: 'admin', database: 'postgres', application_name: 'x', options: '-c work_mem=1MB' });
const FIRST = 'n=,r=rOprNGfwEbeRWgbNEkqO';

const first: Step = message(
  Client.password,
  Buffer.from('SCRAM-SHA-256\0'),
  Buffer.from([0, 0, 0, 3 + FIRST.length]),
  Buffer.from(`n,,${FIRST}`),
);
/** As a client that has guessed a password. */
const proof = (received: Buffer): Buffer => {
  const answer = /r=[^,]+,s=([^,]+),i=\d+/.exec(received.toString('latin1'));
  const unproven = `c=biws,${answer?.[0].split(',')[0] ?? 'r=x'}`;
  const key = createHash('sha256')
    .update(answer?.[1] ?? '')
    .digest();
  const guess = createHmac('sha256', key).update(unproven).digest('base64');
  return message(Client.password, Buffer.from(`${unproven},p=${guess}`));
};

const DIALOGUES: readonly (readonly Step[])[] = [
  [wishForTls, wishForGss, admin, first, proof, query('SELECT 1')],
  [admin, first, proof, query('SELECT 1')],
  [admin, first, query('SELECT 1')],
  [startup({ user: 'nobody', '_pq_.x': '1' }), first, proof],
  [startup({ user: 'admin', replication: 'true' })],
  [startup({ user: 'admin', synchronous_commit: 'off' })],
  [cancelRequest(1 << 20, Buffer.alloc(4, 7))],
  [packet(2 << 16), admin],
];
/** Kinds of authentication that are asked for; 0 would let the stranger in, and 12 is said to who has proved something. */
const ASKED = new Set([10, 11]);
const HARMLESS: ReadonlySet<number> = new Set([Server.error, Server.negotiateVersion]);
const ONE_BYTE = [0x4e, 0x53];

export async function postgresSurface(): Promise<Surface> {
  const { clock, access } = await withUsers('right');
  let reached = '';
  const view: PostgresView = {
    availability: 'serving',
    reason: '',
    epoch: 1,
    primary: 1,
    upcoming: 0,
    servers: [{ node: 1, name: 'n1', role: 'primary', isAlive: true, replayedLsn: 1n }],
  };
  const door = new PostgresDoor({
    servers: {
      view: () => view,
      watch: () => () => undefined,
      connect: () => {
        reached = 'a stranger has reached a server';
        return new Duplex().destroy();
      },
    },
    router: new TestNodes([1]).router(1),
    access,
    clock,
    logger: silentLogger,
    host: '',
    port: 0,
    readPort: 0,
    clients_max: 100,
    secure: null,
    tlsRequired: false,
  });
  return {
    name: 'postgres',
    dialogues: DIALOGUES,
    answers: ['SCRAM-SHA-256', 'password authentication failed', 'replication connections', 'invalid length'],
    connect: () => {
      clock.leap(1_000);
      const socket = new MemorySocket({ allowHalfOpen: false });
      void new Login(door, 'primary', socket as never);
      return socket;
    },
    turn: () => new Promise((resolve) => setImmediate(resolve)),
    objection: (received) => reached || objectionToMessages(received),
    stop: () => door.stop(),
  };
}

function objectionToMessages(received: Buffer): string {
  let at = 0;
  // Answers to the wishes for encryption.
  while (ONE_BYTE.includes(received[at] ?? 0)) at += 1;
  while (at < received.length) {
    const type = received[at] as number;
    const isAsked = type === Server.authentication && ASKED.has(received.readInt32BE(at + 5));
    if (!isAsked && !HARMLESS.has(type)) return `a stranger was told ${received.toString('latin1', at, at + 60)}`;
    at += 1 + received.readInt32BE(at + 1);
    if (at > received.length) return 'a message is cut off';
    while (ONE_BYTE.includes(received[at] ?? 0)) at += 1;
  }
  return '';
}
