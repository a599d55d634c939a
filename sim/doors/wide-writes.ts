/** Writes to many slots in one command, which may arrive after its tablet was split. Each rejects as a session does. */
import { REGISTERS } from '../../src/testing/torture/workloads/cql-tables.ts';
import type { ClientMachine } from './client-machine.ts';
import { DOOR_PORTS } from './make-door.ts';

const KEYS = 12;
const WAIT_MS = 1_000;
const POLL_MS = 10;

/** Or until the wait is over: a split holds commands for too short a time to be met by chance. */
async function untilFrozen(client: ClientMachine): Promise<void> {
  const { scheduler, machines } = client.world;
  const isFrozen = (): boolean =>
    machines.some(({ process }) =>
      [...(process?.cluster.host?.all() ?? [])].some((each) => each.isLeading && !each.serving),
    );
  for (const end_ms = scheduler.now_ms + WAIT_MS; scheduler.now_ms < end_ms && !isFrozen();)
    await client.pause(POLL_MS);
}

export async function deleteMany(client: ClientMachine): Promise<void> {
  const session = client.redisSession(DOOR_PORTS.redisSingle);
  const attempt = client.world.nextAttempt();
  const keys = Array.from({ length: KEYS }, (_, at) => `wide:${attempt}:${at}`);
  try {
    for (const key of keys) await session.command(key, 'SET', key, '1');
    await untilFrozen(client);
    const removed = await session.command('', 'DEL', ...keys);
    if (removed !== KEYS) client.world.fail('wide-write', `DEL ${keys.join(' ')} has removed ${removed} keys`);
  } finally {
    session.close();
  }
}

export async function writeMany(client: ClientMachine): Promise<void> {
  const session = client.cqlSession();
  const updates = Array.from({ length: KEYS }, (_, at) => `UPDATE ${REGISTERS} SET v = '' WHERE k = 'wide:${at}';`);
  const batch = (): Promise<unknown> => session.execute(`BEGIN UNLOGGED BATCH ${updates.join(' ')} APPLY BATCH`);
  // The first one opens the connection.
  await batch()
    .then(() => untilFrozen(client))
    .then(batch)
    .finally(() => session.close());
}
