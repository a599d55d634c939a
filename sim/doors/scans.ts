/** Scans of all keys, in small steps so that faults come between them. Each rejects as a session does when it sees an error. */

import { ConnectionLost } from '../../src/clients/connection-lost.ts';
import { RespError, type RespValue } from '../../src/clients/redis/resp-connection.ts';
import { SLOT_COUNT } from '../../src/cluster/view.ts';
import { NotDone } from '../../src/testing/torture/outcome.ts';
import type { RespLine } from '../../src/testing/torture/session.ts';
import { REGISTERS } from '../../src/testing/torture/workloads/cql-tables.ts';
import type { ClientMachine } from './client-machine.ts';
import { DOOR_PORTS } from './make-door.ts';

export type Scan = (client: ClientMachine, expected: readonly string[]) => Promise<string[]>;

type Step = readonly [cursor: string, keys: readonly string[]];
type SlotRange = readonly [first: number, last: number, master: readonly [host: string]];

const STEP_KEYS = 5;
const STEP_PAUSE_MS = 60;

export async function scanTable(client: ClientMachine): Promise<string[]> {
  const session = client.cqlSession(STEP_KEYS);
  const rows = await session.execute(`SELECT k FROM ${REGISTERS}`).finally(() => session.close());
  return rows.map(({ k }) => String(k));
}

/** Each step through any node. */
export function scanSingleEndpoint(client: ClientMachine): Promise<string[]> {
  const session = client.redisSession(DOOR_PORTS.redisSingle);
  const step = (cursor: string): Promise<RespValue> => session.command(cursor, ...scanFrom(cursor));
  return toTheEnd(client, step).finally(() => session.close());
}

/** One command, which the node splits by tablets. */
export async function listKeys(client: ClientMachine): Promise<string[]> {
  const session = client.redisSession(DOOR_PORTS.redisSingle);
  return (await session.command('', 'KEYS', '*').finally(() => session.close())) as string[];
}

export async function readKeys(client: ClientMachine, keys: readonly string[]): Promise<string[]> {
  if (keys.length === 0) return [];
  const session = client.redisSession(DOOR_PORTS.redisSingle);
  const values = (await session.command('', 'MGET', ...keys).finally(() => session.close())) as RespValue[];
  return keys.filter((_, at) => values[at] !== null);
}

/** One master after the other, as cluster clients do it. A node that restarts forgets its share (doors/redis/execution/scan-shares.ts). */
export async function scanMasters(client: ClientMachine): Promise<string[]> {
  const { host, port } = client.prng.pick(client.endpoints(DOOR_PORTS.redis));
  const lives = new Map(client.world.machines.map((machine) => [machine.host, machine.lives]));
  const scanOn = (line: RespLine): Promise<string[]> =>
    toTheEnd(client, (cursor) => ask(line, scanFrom(cursor))).finally(() => line.close());
  const first = client.respLine(host, port);
  const map = (): Promise<string[]> => ask(first, ['CLUSTER', 'SLOTS']).then((reply) => mastersOf(client, reply));
  // The map is read before and after the first step, so that it is the one with which the scan has begun.
  const [before, keys, after] = await Promise.all([map(), scanOn(first), map()]);
  for (const master of new Set([...before, ...after])) {
    if (master === host) continue;
    keys.push(...(await scanOn(client.respLine(master, port))));
    const machine = client.world.machines.find((candidate) => candidate.host === master);
    if (machine?.lives !== lives.get(master)) throw new NotDone('a master has restarted');
  }
  return keys;
}

function mastersOf({ world }: ClientMachine, reply: RespValue): string[] {
  const ranges = reply as readonly SlotRange[];
  const covered = ranges.reduce((sum, [first, last]) => sum + last - first + 1, 0);
  if (covered !== SLOT_COUNT) world.fail('map-with-holes', `CLUSTER SLOTS covers ${covered} slots`);
  return ranges.map(([, , [host]]) => host);
}

function scanFrom(cursor: string): string[] {
  return ['SCAN', cursor, 'COUNT', String(STEP_KEYS)];
}

async function toTheEnd(client: ClientMachine, step: (cursor: string) => Promise<RespValue>): Promise<string[]> {
  const found: string[] = [];
  let cursor = '0';
  do {
    const [next, keys] = (await step(cursor)) as Step;
    found.push(...keys);
    cursor = next;
    await client.pause(STEP_PAUSE_MS);
  } while (cursor !== '0');
  return found;
}

async function ask(line: RespLine, command: readonly string[]): Promise<RespValue> {
  const reply = await line.send(...command).catch((error: unknown) => {
    throw error instanceof ConnectionLost ? new NotDone(error.message) : error;
  });
  if (reply instanceof RespError) throw new NotDone(reply.text);
  return reply;
}
