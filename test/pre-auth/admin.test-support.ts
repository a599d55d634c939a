import type { AdminSource } from '../../src/admin/admin-source.ts';
import { openAdmin } from './doors.test-support.ts';
import { MemoryPort } from './memory-socket.test-support.ts';
import type { Surface } from './surface.test-support.ts';
import { withUsers } from './users.test-support.ts';

const basic = Buffer.from('admin:guess').toString('base64');
const host = 'Host: 203.0.113.1:7070\r\n';
const request = (text: string): Buffer => Buffer.from(text.replaceAll('\n', '\r\n').replaceAll('\r\r', '\r'), 'latin1');

const DIALOGUES = [
  [request(`GET /healthz HTTP/1.1\n${host}\n`), request(`GET /readyz?x=1 HTTP/1.1\n${host}Connection: close\n\n`)],
  [request('GET /metrics HTTP/1.0\n\n')],
  [
    request(`GET /api/status HTTP/1.1\n${host}Authorization: Basic ${basic}\n\n`),
    request(`HEAD / HTTP/1.1\n${host}\n`),
  ],
  [request(`POST /api/drain HTTP/1.1\n${host}Content-Length: 14\nAuthorization: Basic ${basic}\n\n{"undo": true}`)],
  [request(`POST /api/init HTTP/1.1\n${host}Transfer-Encoding: chunked\n\n2\n{}\n0\n\n`)],
  [request(`POST /api/nodes/1/remove HTTP/1.1\n${host}Origin: http://pages.example\nExpect: 100-continue\n\n{}`)],
  [request(`GET http://localhost/api/tablets HTTP/1.1\nHost: localhost\nUpgrade: websocket\nConnection: upgrade\n\n`)],
];

export async function adminSurface(): Promise<Surface> {
  const users = await withUsers('right');
  const port = new MemoryPort();
  let reached = '';
  const open: Partial<AdminSource> = {
    ready: () => true,
    healthy: () => ({ ok: true, reasons: [] }),
    probeSiblings: async () => [],
    metricsText: async () => 'folkmoot_x 1\n',
  };
  // `/readyz` looks at it, too, so it is known by what must not leave.
  const status = {
    clusterId: SECRET,
    self: 1,
    nodes: [],
    tablets: [],
    underReplicated: 0,
    version: '',
    viewVersion: 1,
  };
  const source = new Proxy(open, {
    get: (target, name) => {
      if (name === 'status') return () => status;
      if (name in target) return Reflect.get(target, name) as unknown;
      return () => {
        reached = `a stranger has reached ${String(name)}`;
      };
    },
  }) as AdminSource;
  const server = await openAdmin(users, source, port);
  return {
    name: 'admin',
    dialogues: DIALOGUES,
    answers: ['200 OK', '401 Unauthorized', '403 Forbidden', '400 Bad Request', 'folkmoot_x 1'],
    connect: () => {
      users.clock.leap(1_000);
      return port.connect();
    },
    turn: () => new Promise((resolve) => setImmediate(resolve)),
    objection: (received) => {
      if (received.length > 0 && !received.toString('latin1').startsWith('HTTP/1.1 ')) return 'that is no HTTP';
      return received.includes(SECRET) ? 'a stranger was told the status' : reached;
    },
    stop: () => server.stop(),
  };
}

const SECRET = 'the-id-of-the-cluster';
