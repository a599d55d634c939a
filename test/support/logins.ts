/** One way to log in at every port: from a chosen address, behind a PROXY header, with or without TLS and a certificate. */
import { once } from 'node:events';
import { type IncomingMessage, request } from 'node:http';
import { connect, isIPv4, type Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import { connect as connectTls } from 'node:tls';
import type { AuditDoor } from '../../src/base/audit.ts';
import { addressBytes } from '../../src/base/networks.ts';
import { CqlConnection } from '../../src/clients/cql/cql-connection.ts';
import { CqlServerError } from '../../src/clients/cql/frame-connection.ts';
import { ScramClient } from '../../src/clients/postgres/scram-client.ts';
import type { NodeAddress } from '../../src/node/launch/addresses.ts';
import { PostgresError, WireClient } from '../../src/pg/server/wire-client.ts';

export interface Identity {
  readonly cert: Buffer | string;
  readonly key: Buffer | string;
}

export interface Target extends NodeAddress {
  /** Left out: no TLS. */
  readonly ca?: Buffer | undefined;
}

export interface Attempt {
  readonly user: string;
  /** Left out: the client says who it is only where its protocol makes it. */
  readonly password?: string | undefined;
  readonly identity?: Identity | undefined;
  /** The address of the socket. */
  readonly from?: string;
  /** Sent before anything else. */
  readonly header?: Buffer;
}

export interface Session {
  /** Whom the port takes the client for. The Sentinel port does not say. */
  readonly user: string | undefined;
  /** Resolves with the answer as text. */
  ask(statement: string): Promise<string>;
  works(): Promise<boolean>;
  /** Sends nothing over an open connection. */
  hasEnded(): boolean | Promise<boolean>;
}

export interface Port {
  readonly name: string;
  readonly door: AuditDoor;
  readonly key: keyof NodeAddress['ports'];
  /** Resolves with the words of a refusal, and rejects if the connection ends without any. */
  logIn(target: Target, attempt: Attempt): Promise<Session | string>;
}

const SSL_REQUEST = Buffer.from('0000000804d2162f', 'hex');
const BINARY_SIGNATURE = Buffer.from('\r\n\r\n\0\r\nQUIT\n');
/** The port that headers give as the client's. */
export const CLIENT_PORT = 4711;
const sockets = new Set<Socket>();

export function closeSockets(): void {
  for (const socket of sockets) socket.destroy();
  sockets.clear();
}

export function proxyHeader(version: 1 | 2, client: string): Buffer {
  const [family, code, server] = isIPv4(client) ? ['TCP4', 0x11, '192.0.2.1'] : ['TCP6', 0x21, '2001:db8::1'];
  if (version === 1) return Buffer.from(`PROXY ${family} ${client} ${server} ${CLIENT_PORT} 1\r\n`);
  const ports = Buffer.of(CLIENT_PORT >> 8, CLIENT_PORT & 0xff, 0, 1);
  const body = Buffer.concat([addressBytes(client), addressBytes(server), ports]);
  return Buffer.concat([BINARY_SIGNATURE, Buffer.of(0x21, code, 0, body.length), body]);
}

function kept<Kind extends Socket>(socket: Kind): Kind {
  sockets.add(socket);
  return socket.on('error', () => undefined);
}

/** Like `once`, but it also rejects when the socket closes. */
function next(socket: Socket, event: string): Promise<unknown> {
  return new Promise((resolve, reject) => {
    const closed = () => reject(new Error('the connection was closed'));
    if (socket.destroyed) closed();
    socket.once('close', closed).once(event, (value) => {
      socket.off('close', closed);
      resolve(value);
    });
  });
}

export async function plainSocket(target: Target, key: Port['key'], { from, header }: Partial<Attempt>) {
  const port = target.ports[key] as number;
  const socket = kept(connect({ host: target.host, port, noDelay: true, ...(from && { localAddress: from }) }));
  await once(socket, 'connect');
  if (header !== undefined) socket.write(header);
  return socket;
}

export async function openSocket(target: Target, key: Port['key'], attempt: Partial<Attempt>): Promise<Socket> {
  const socket = await plainSocket(target, key, attempt);
  const { host, ca } = target;
  if (ca === undefined) return socket;
  if (key === 'postgres' || key === 'postgresRead') {
    socket.write(SSL_REQUEST);
    await next(socket, 'data');
  }
  const secured = kept(connectTls({ socket, host, ca, ...attempt.identity }));
  await next(secured, 'secureConnect');
  return secured;
}

function sessionOn(socket: Socket, user: string | undefined, ask: Session['ask'], probe: string): Session {
  const works = () =>
    ask(probe).then(
      () => true,
      () => false,
    );
  return { user, ask, works, hasEnded: () => socket.destroyed };
}

function redisPort(name: string, key: Port['key']): Port {
  const logIn: Port['logIn'] = async (target, attempt) => {
    const socket = await openSocket(target, key, attempt);
    let received = '';
    socket.on('data', (chunk) => {
      received += String(chunk);
    });
    const isWhole = () => {
      const [head = '', length = -2] = /^\$(\d+)\r\n/.exec(received) ?? [];
      return received.endsWith('\r\n') && received.length >= head.length + Number(length) + 2;
    };
    const ask = async (line: string) => {
      received = '';
      socket.write(`${line}\r\n`);
      while (!isWhole()) await next(socket, 'data');
      return received.replace(/^\$\d+\r\n/, '').trim();
    };
    const { user, password } = attempt;
    const answer = await ask(password === undefined ? 'PING' : `AUTH ${user} ${password}`);
    if (answer.startsWith('-')) return answer;
    return sessionOn(socket, key === 'sentinel' ? undefined : await ask('ACL WHOAMI'), ask, 'PING');
  };
  return { name, door: 'redis', key, logIn };
}

export const REDIS = redisPort('Redis', 'redisSingle');

export const CQL: Port = {
  name: 'CQL',
  door: 'cql',
  key: 'cql',
  async logIn(target, attempt) {
    const socket = await openSocket(target, 'cql', attempt);
    const { user, password = 'none' } = attempt;
    const connection = new CqlConnection(target.host, target.ports.cql, { socket, user, password });
    const send = (statement: string) => connection.send({ statement: { text: statement, values: [] } });
    const clients = await send('SELECT port, username FROM system_views.clients');
    if (clients instanceof CqlServerError) return `${clients.code} ${clients.text}`;
    const own = clients.find(({ port }) => port === socket.localPort);
    const ask = async (statement: string) => {
      const reply = await send(statement);
      if (reply instanceof CqlServerError) throw new Error(reply.text);
      return JSON.stringify(reply);
    };
    return sessionOn(socket, own && String(own['username']), ask, 'SELECT key FROM system.local');
  },
};

export const SQL: Port = {
  name: 'SQL',
  door: 'postgres',
  key: 'postgres',
  async logIn(target, attempt) {
    const socket = await openSocket(target, this.key, attempt);
    const scram = new ScramClient(attempt.password ?? 'none');
    try {
      const start = { user: attempt.user, database: 'postgres' };
      const client = await WireClient.open(socket, start, (asked) => scram.respond(asked));
      const ask = async (statement: string) => (await client.query(statement)).flatMap(Object.values).join();
      return sessionOn(socket, await ask('SELECT current_user'), ask, 'SELECT 1');
    } catch (error) {
      if (error instanceof PostgresError) return `${error.sqlstate} ${error.message}`;
      throw error;
    }
  },
};

/** Over a connection of its own. Under a name that is not the node's, a caller on its machine is not trusted for that. */
export async function askAdminPort(
  target: Target,
  attempt: Partial<Attempt>,
  line: string,
  headers: Readonly<Record<string, string>> = {},
): Promise<{ status: number | undefined; body: string }> {
  const socket = await openSocket(target, 'admin', attempt);
  const [method, path] = line.split(' ');
  const all = { host: 'db.example', 'content-type': 'application/json', ...headers };
  const outgoing = request({ createConnection: () => socket, method, path, headers: all });
  const [response] = (await once(outgoing.end(method === 'POST' ? '{}' : undefined), 'response')) as [IncomingMessage];
  return { status: response.statusCode, body: await text(response) };
}

/** Its session is that of the console: a token. */
export const ADMIN: Port = {
  name: 'the admin port',
  door: 'admin',
  key: 'admin',
  async logIn(target, attempt) {
    const { user, password } = attempt;
    const basic = password === undefined ? {} : { authorization: `Basic ${btoa(`${user}:${password}`)}` };
    const { status, body } = await askAdminPort(target, attempt, 'POST /api/login', basic);
    if (status !== 200) return `${status} ${body}`;
    const authorization = `Session ${JSON.parse(body).token}`;
    const send = (line: string) => askAdminPort(target, attempt, line, { authorization });
    const who = () => send('GET /api/console/session');
    return {
      user: JSON.parse((await who()).body).user,
      ask: async (line) => (await send(line)).body,
      works: async () => (await who()).status === 200,
      hasEnded: async () => (await who()).status === 401,
    };
  },
};

export function portsOf(hasSql: boolean): Port[] {
  const redis = [redisPort('Redis Cluster', 'redis'), REDIS, redisPort('Sentinel', 'sentinel')];
  const sql: Port[] = [SQL, { ...SQL, name: 'SQL for reads', key: 'postgresRead' }];
  return [...redis, CQL, ...(hasSql ? sql : []), ADMIN];
}

export async function sessionAt(port: Port, target: Target, attempt: Attempt): Promise<Session> {
  const result = await port.logIn(target, attempt);
  if (typeof result === 'string') throw new Error(`${attempt.user} was refused at ${port.name}: ${result}`);
  return result;
}

export async function isLetIn(port: Port, target: Target, attempt: Attempt): Promise<boolean> {
  return typeof (await port.logIn(target, attempt)) === 'object';
}
