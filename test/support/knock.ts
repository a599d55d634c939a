/**
 * A program that tries each way into a node with the default ports, and prints a JSON object: `true` for a way that is open, and else the
 * words of the refusal. Its argument is a `Knock`, as JSON.
 */
import { once } from 'node:events';
import { OPTIONS } from '../../src/base/options.ts';
import { portsBy } from '../../src/base/ports.ts';
import { encodeHello, HandshakeReader, HelloKind, NO_CLUSTER } from '../../src/cluster/transport/handshake.ts';
import { askAdminPort, CQL, closeSockets, type Port, plainSocket, REDIS, SQL } from './logins.ts';

export interface Knock {
  readonly host: string;
  /** Left out: the program stays root. */
  readonly uid?: number;
  /** The address from which it comes to the peer port. */
  readonly from?: string;
  /** Left out: it tries all ways. */
  readonly only?: string;
  /** Left out: it gives no password, and is `postgres` where a protocol needs a name. */
  readonly login?: { readonly user: string; readonly password: string };
}

const { host, uid, from, only, login }: Knock = JSON.parse(process.argv[2] ?? '');
if (uid !== undefined) process.setuid?.(uid);
const target = { host, ports: portsBy(({ option }) => OPTIONS[option].default) };
const attempt = login ?? { user: 'postgres' };

async function door(port: Port): Promise<true | string> {
  const session = await port.logIn(target, attempt);
  return typeof session === 'string' ? session : true;
}

async function admin(line: string): Promise<true | string> {
  const basic = login && { authorization: `Basic ${btoa(`${login.user}:${login.password}`)}` };
  const { status, body } = await askAdminPort(target, attempt, line, { host: 'localhost', ...basic });
  return status === 200 || body;
}

/** As a node that wants to join, and knows no secret. */
async function peer(): Promise<true | string> {
  const socket = await plainSocket(target, 'peer', from === undefined ? {} : { from });
  const guest = { kind: HelloKind.guest, clusterId: NO_CLUSTER, from: 0, epoch: 0, process: 0, to: 0 };
  socket.write(encodeHello({ ...guest, versionMin: 6, versionMax: 7, extra: Buffer.alloc(0) }));
  const reader = HandshakeReader.forAnswer();
  while (reader.push((await once(socket, 'data'))[0]) === 'partial');
  const answer = reader.answer();
  return answer?.verdict === 0 || String(answer?.reason);
}

const WAYS = {
  redis: () => door(REDIS),
  cql: () => door(CQL),
  sql: () => door(SQL),
  status: () => admin('GET /api/status'),
  changes: () => admin('POST /api/upgrade/finish'),
  users: () => admin('GET /api/users'),
  peer,
};
const found: Record<string, true | string> = {};
for (const [way, tryIt] of Object.entries(WAYS)) if (way === (only ?? way)) found[way] = await tryIt();
process.stdout.write(JSON.stringify(found));
closeSockets();
