/** A cluster without logins gets its superuser while clients are connected. */
import { once } from 'node:events';
import { connect } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { silentLogger } from '../../src/base/log.ts';
import { CqlConnection } from '../../src/clients/cql/cql-connection.ts';
import { AccessControl } from '../../src/cluster/access/access-control.ts';
import { addFirstSuperuser } from '../../src/cluster/access/later-logins.ts';
import { makeVerifier } from '../../src/cluster/access/scram.ts';
import { RawClient } from '../../src/doors/redis/raw-client.test-support.ts';
import { openCql, openRedis } from '../pre-auth/doors.test-support.ts';
import { LateCatalog, LeapingClock } from '../pre-auth/users.test-support.ts';

test('sessions without a login end, and the default user needs a password', async () => {
  const [clock, catalog] = [new LeapingClock(), new LateCatalog()];
  const access = new AccessControl({ catalog, clock, logger: silentLogger });
  const [redisDoor, cqlDoor] = await Promise.all([
    openRedis({ clock, catalog, access }),
    openCql({ clock, catalog, access }),
  ]);
  onTestFinished(async () => void (await Promise.all([redisDoor.stop(), cqlDoor.stop()])));
  await Promise.all([redisDoor.whenServing(), cqlDoor.whenServing()]);
  const redis = await RawClient.connect(redisDoor.singlePort);
  expect(await redis.line('ACL SETUSER default -flushall')).toBe('OK');
  const socket = connect(cqlDoor.port, '127.0.0.1');
  await once(socket, 'connect');
  const cql = new CqlConnection('127.0.0.1', cqlDoor.port, { socket, user: '', password: '' });
  expect(await cql.send({ statement: { text: 'SELECT key FROM system.local', values: [] } })).toHaveLength(1);

  const cqlClosed = once(socket, 'close');
  await addFirstSuperuser(access, 'boss', await makeVerifier('pw'));
  await Promise.all([redis.closed, cqlClosed]);
  const later = await RawClient.connect(redisDoor.singlePort);
  expect(await later.line('GET k')).toContain('NOAUTH');
  expect(await later.line('AUTH boss pw')).toBe('OK');
});
