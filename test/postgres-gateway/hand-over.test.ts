/** Idle backends that their sessions still claim keep nobody waiting. */
import pg from 'pg';
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import type { PostgresDoor } from '../../src/doors/postgres/door.ts';
import { startGateway } from '../../src/doors/postgres/gateway.test-support.ts';
import { Pool } from '../../src/doors/postgres/pool/pool.ts';
import { Line } from '../../src/doors/postgres/pool/questions.ts';
import { ask, RawClient } from '../../src/doors/postgres/raw-client.test-support.ts';
import {
  hasPostgres,
  needsPostgres,
  RealServer,
  TestServers,
} from '../../src/doors/postgres/real-servers.test-support.ts';

const WAIT = { timeout: 10_000 };

describe.skipIf(!hasPostgres)(`claimed backends${needsPostgres}`, () => {
  let primary: RealServer;
  let door: PostgresDoor;

  beforeAll(async () => {
    primary = await RealServer.primary(1, 'max_connections = 24');
    primary.sql('CREATE DATABASE shop');
  });
  afterEach(async () => {
    vi.restoreAllMocks();
    await door?.stop();
  });
  afterAll(() => primary?.stop());

  /** Pools get no sweep, which would serve their waiters late. */
  async function begin(setUp: string): Promise<void> {
    vi.spyOn(Pool.prototype, 'sweep').mockReturnValue();
    door = await startGateway(new TestServers([primary]), { authentication: false, limits: { pool_max: 24 } });
    await (await RawClient.open(door.port, {})).ask(ask(setUp));
  }

  async function served(user: string, database = 'postgres'): Promise<RawClient> {
    const answered = RawClient.open(door.port, { user, database }).then(async (client) => {
      await client.value('SELECT 1');
      return client;
    });
    return vi.waitFor(() => answered, WAIT);
  }

  test('do not use up max_connections', async () => {
    await begin('SELECT');
    for (let count = 0; count < 24; count++) await served('postgres');
    expect(primary.sql('SELECT 1')).toBe('1');
  });

  test('are shared when others have used it up', async () => {
    await begin('CREATE ROLE anna LOGIN');
    await served('anna');
    for (let hasRoom = true; hasRoom;) {
      const direct = new pg.Client({ host: primary.folder, user: 'anna', database: 'shop' });
      onTestFinished(() => direct.end());
      await direct.connect().catch(() => (hasRoom = false));
    }
    for (let count = 0; count < 3; count++) await served('anna');
  });

  test('make room for a pool of the same size', async () => {
    await begin('CREATE ROLE berta LOGIN; ALTER ROLE berta SET folkmoot.server_connections = 2');
    await served('berta');
    await (await served('berta', 'shop')).ask(ask('BEGIN'));
    await served('berta');
    await served('berta', 'shop');
  });

  test('share one question for locks', async () => {
    await begin('SELECT');
    for (let count = 0; count < 3; count++) await served('postgres');
    await expect.poll(() => door.poolRows()[0]?.clientsActive, WAIT).toBe(0);
    const asked = vi.spyOn(Line.prototype, 'run');
    await door.quiesce(WAIT.timeout);
    expect(asked.mock.calls).toHaveLength(1);
  });
});
