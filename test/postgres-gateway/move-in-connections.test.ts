/** How a move from a running PostgreSQL connects: with TLS, by odd names, and without showing its password. */
import { chmodSync, chownSync, copyFileSync, mkdtempSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Cluster, ClusterNode } from 'folkmoot/testing';
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { folderOf, makeCertificates } from '../../src/node/tls/make-certificates.ts';
import { createCalmCluster } from '../support/calm.ts';
import { killCommands } from '../support/command.ts';
import { DEADLINE_MS } from '../support/deadline.ts';
import { ask, importing, MovingSource, READY, targetUrl } from '../support/moving-source.ts';
import { isWhole, untilGroup } from '../support/postgres-load.ts';
import { GATEWAY_POSTGRES_BIN, hasPostgres, needsPostgres } from '../support/probes.ts';

const NOTES = 'CREATE TABLE notes (id int PRIMARY KEY); INSERT INTO notes VALUES (1)';

describe.skipIf(!hasPostgres)(`a move from PostgreSQL${needsPostgres}`, { timeout: DEADLINE_MS }, () => {
  let cluster: Cluster;
  let node: ClusterNode;
  let source: MovingSource;

  beforeAll(async () => {
    source = await MovingSource.start();
    cluster = await createCalmCluster({
      nodes: 1,
      tablets: 1,
      tls: true,
      options: { postgres: 'on', 'postgres-bin': GATEWAY_POSTGRES_BIN },
    });
    node = await untilGroup(cluster, 'a whole group', isWhole);
  }, DEADLINE_MS);
  afterEach(killCommands);
  afterAll(() => Promise.all([cluster?.close(), source?.server.stop()]), DEADLINE_MS);

  test("verifies both sides' certificates, the source's as the environment says", async () => {
    const folder = mkdtempSync(join(tmpdir(), 'folkmoot-source-'));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    chmodSync(folder, 0o755);
    await makeCertificates({ folder, hosts: [source.host], days: 1 });
    const { uid, gid } = statSync(source.server.data);
    for (const kind of ['crt', 'key']) {
      const file = join(source.server.data, `server.${kind}`);
      copyFileSync(join(folderOf(folder, source.host), `node.${kind}`), file);
      chownSync(file, uid, gid);
    }
    source.server.sql('ALTER SYSTEM SET ssl = on; SELECT pg_reload_conf()');
    source.create('secure', NOTES);
    const to = `--to=${targetUrl(node, 'secure')}?sslrootcert=${encodeURIComponent(cluster.ca ?? '')}`;
    const environment = { PGSSLMODE: 'verify-full', PGSSLROOTCERT: join(folder, 'ca.crt') };
    const command = importing([source.url('secure'), to, '--follow'], environment);
    await command.printed(READY);
    expect(source.server.sql('SELECT DISTINCT ssl FROM pg_stat_ssl JOIN pg_stat_replication USING (pid)')).toBe('t');
    command.signal('SIGINT');
    expect(await command.ended).toMatchObject({ code: 0, stderr: '' });
  });

  test('takes the name of a database as text', async () => {
    const name = "a=b 'c' \\";
    source.create('renamed', NOTES);
    source.server.sql(`ALTER DATABASE renamed RENAME TO "${name}"`);
    const command = source.move(node, name, '--follow');
    await command.printed(READY);
    command.signal('SIGINT');
    expect(await command.ended).toMatchObject({ code: 0, stderr: '' });
  });

  test('keeps the password out of a pg_stat_statements that tracks everything', async () => {
    const track = 'ALTER DATABASE tracked SET pg_stat_statements.track';
    source.create('tracked', `${NOTES}; CREATE EXTENSION pg_stat_statements; ${track} = 'all'; ${track}_utility = on`);
    await source.move(node, 'tracked', '--follow').printed(READY);
    const statements = await ask(targetUrl(node, 'tracked'), 'SELECT query FROM pg_stat_statements');
    expect(statements).toContain('SUBSCRIPTION');
    expect(statements).not.toContain('hush');
  });
});
