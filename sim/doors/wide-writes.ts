/** Writes to many slots in one command, which may arrive after its tablet was split. Each rejects as a session does. */
import { REGISTERS } from '../../src/testing/torture/workloads/cql-tables.ts';
import type { ClientMachine } from './client-machine.ts';
import { DOOR_PORTS } from './make-door.ts';

const KEYS = 12;
const PAUSE_MS = 60;

function newKeys({ world }: ClientMachine): string[] {
  const attempt = world.nextAttempt();
  return Array.from({ length: KEYS }, (_, at) => `wide:${attempt}:${at}`);
}

export async function deleteMany(client: ClientMachine): Promise<void> {
  const session = client.redisSession(DOOR_PORTS.redisSingle);
  const keys = newKeys(client);
  try {
    for (const key of keys) await session.command(key, 'SET', key, '1');
    for (const part of [0, 1, 2]) {
      await client.pause(PAUSE_MS);
      const some = keys.filter((_, at) => at % 3 === part);
      const removed = await session.command('', 'DEL', ...some);
      if (removed !== some.length) client.world.fail('wide-write', `DEL ${some.join(' ')} has removed ${removed} keys`);
    }
  } finally {
    session.close();
  }
}

export async function writeMany(client: ClientMachine): Promise<void> {
  const session = client.cqlSession();
  const deletes = newKeys(client).map((key) => `DELETE FROM ${REGISTERS} WHERE k = '${key}';`);
  await session.execute(`BEGIN UNLOGGED BATCH ${deletes.join(' ')} APPLY BATCH`).finally(() => session.close());
}
