/** Debezium's PostgreSQL connector through the gateway: its snapshot, its stream, and a failover. */
import { spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { type ClusterNode, createCluster } from 'folkmoot/testing';
import { expect, onTestFinished, test, vi } from 'vitest';
import { useLogicalDecoding } from '../support/logical-consumer.ts';
import { groupOf, isWhole, PostgresWriters, runSql, untilGroup } from '../support/postgres-load.ts';
import { jarsOf, NEWEST_POSTGRES_BIN } from '../support/probes.ts';
import { needs } from '../support/programs.ts';

const SETTLE_MS = 120_000;
const PROGRAM = fileURLToPath(new URL('../support/debezium/Changes.java', import.meta.url));
const JARS = jarsOf('test/support/debezium');
const isHere = JARS !== undefined && NEWEST_POSTGRES_BIN !== '';

test.skipIf(!isHere)(
  `Debezium gets every acknowledged row and no lost one${needs(isHere, 'NEWEST_POSTGRES_BIN and test/support/debezium/pom.xml')}`,
  async () => {
    const options = { postgres: 'on', 'postgres-bin': NEWEST_POSTGRES_BIN } as const;
    const cluster = await createCluster({ nodes: 3, tablets: 1, options, startTimeout_ms: SETTLE_MS });
    onTestFinished(() => cluster.close());
    await untilGroup(cluster, 'a whole group', isWhole, SETTLE_MS);
    const primary = await useLogicalDecoding(cluster);
    const writers = await PostgresWriters.start(cluster, 1);
    onTestFinished(() => writers.stop());
    await writers.more(20);

    const other = cluster.nodes.find((node) => node !== primary) as ClusterNode;
    const args = ['-XX:TieredStopAtLevel=1', '-cp', `${JARS}/*`, PROGRAM, other.host, String(other.ports.postgres)];
    const child = spawn('java', args, { stdio: ['ignore', 'pipe', 'inherit'] });
    onTestFinished(() => void child.kill('SIGKILL'));
    const [copied, streamed] = [new Set<number>(), new Set<number>()];
    createInterface({ input: child.stdout }).on('line', (line) => {
      (line.startsWith('r ') ? copied : streamed).add(Number(line.slice(2)));
    });
    const until = async (holds: () => boolean): Promise<void> => {
      await vi.waitUntil(() => holds() || child.exitCode !== null, { timeout: SETTLE_MS });
      expect(child.exitCode).toBeNull();
    };
    await until(() => streamed.size >= 20);
    expect(copied.size).toBeGreaterThanOrEqual(20);

    await untilGroup(cluster, 'two copies of the slot', ({ slots }) => slots?.[0]?.copies.length === 2, SETTLE_MS);
    const { epoch } = await groupOf(cluster);
    await cluster.kill(primary);
    await untilGroup(cluster, 'a new primary', (group) => group.epoch > epoch && group.availability === 'serving');
    await writers.more(50);
    await writers.stop();
    await runSql(other, 'INSERT INTO ledger VALUES (-1)');
    await until(() => streamed.has(-1));

    const delivered = new Set([...copied, ...streamed]);
    expect([...writers.acknowledged].filter((id) => !delivered.has(id))).toEqual([]);
    expect(delivered).toEqual(new Set((await runSql(other, 'SELECT id FROM ledger')).map(({ id }) => id)));
    expect((await groupOf(cluster)).lostSlots).toEqual([]);
  },
);
