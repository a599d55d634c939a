import type { RedisDoorOptions } from '../../src/doors/redis/door.ts';
import { skipReply } from '../../src/doors/redis/protocol/resp-reader.ts';
import { encode } from '../../src/doors/redis/raw-client.test-support.ts';
import { openRedis } from './doors.test-support.ts';
import { MemoryPort } from './memory-socket.test-support.ts';
import type { Surface } from './surface.test-support.ts';
import { withUsers } from './users.test-support.ts';

const words = (...lines: string[]): Buffer => Buffer.concat(lines.map((line) => encode(line.split(' '))));

const DIALOGUES = [
  [words('AUTH admin guess', 'SET secret none'), words('GET secret')],
  [words('HELLO 3 AUTH admin guess SETNAME c'), words('CLIENT SETINFO LIB-NAME x', 'CLUSTER SLOTS')],
  [words('HELLO 2', 'PING', 'QUIT')],
  [words('RESET', 'MULTI', 'GET secret', 'EXEC')],
  [words('AUTH guess'), words('ACL SETUSER default on nopass ~* +@all', 'CONFIG SET requirepass x', 'INFO')],
  [Buffer.from('PING\r\nAUTH "admin" \'gu\\\'ess\'\r\nGET "secr\\x65t"\r\n')],
  [Buffer.from('POST / HTTP/1.1\r\nHost: localhost:6379\r\nContent-Length: 12\r\n\r\nGET secret\r\n')],
  [words('AUTH admin guess', 'PING'), words('SUBSCRIBE c', 'MONITOR', 'EVAL return 0', 'SHUTDOWN', 'DEBUG SLEEP 0')],
];
/** What QUIT and RESET are answered. */
const HARMLESS = /^\+(OK|RESET)\r\n$/;

export async function redisSurface(options: Partial<RedisDoorOptions> = {}): Promise<Surface> {
  const users = await withUsers('right');
  const port = new MemoryPort();
  const door = await openRedis(users, { createServer: port.createServer, ...options });
  await door.whenServing();
  return {
    name: 'redis',
    dialogues: DIALOGUES,
    answers: ['WRONGPASS', 'NOAUTH', 'Protocol error', '+OK'],
    connect: () => {
      users.clock.leap(1_000);
      return port.connect();
    },
    turn: () => new Promise((resolve) => setImmediate(resolve)),
    objection: (received) => {
      for (let at = 0; at < received.length;) {
        const end = skipReply(received, at);
        if (end > received.length) return 'a reply is cut off';
        const reply = received.toString('latin1', at, end);
        if (!reply.startsWith('-') && !HARMLESS.test(reply)) return `a stranger was told ${reply}`;
        at = end;
      }
      return '';
    },
    stop: () => door.stop(),
  };
}

export async function sentinelSurface(options: Partial<RedisDoorOptions> = {}): Promise<Surface> {
  // A `MemoryPort` connects to the port that was opened last.
  const surface = await redisSurface({ sentinel: { port: 0, names: ['mymaster'] }, ...options });
  const asking = [
    words('SENTINEL MASTERS', 'SENTINEL GET-MASTER-ADDR-BY-NAME mymaster'),
    words('ROLE', 'PSUBSCRIBE *'),
  ];
  return { ...surface, name: 'sentinel', dialogues: [...DIALOGUES, asking] };
}
