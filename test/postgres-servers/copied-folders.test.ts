/** Copies of data folders that hold PostgreSQL servers: put back in place of the original, and cloned. */
import { execFile } from 'node:child_process';
import { mkdtemp, rename, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { Cluster, ClusterNode } from 'folkmoot/testing';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { readLineage } from '../../src/cluster/membership/lineage-file.ts';
import { hasPostgres, needsPostgres } from '../../src/doors/postgres/real-servers.test-support.ts';
import { RealDisk } from '../../src/node/system/real-disk.ts';
import { createCalmCluster } from '../support/calm.ts';
import { folkmoot } from '../support/command.ts';
import { DEADLINE_MS } from '../support/deadline.ts';
import { untilReplicated } from '../support/load.ts';
import { groupOf, isWhole, runSql, untilGroup } from '../support/postgres-load.ts';
import { subscribeToCounter } from '../support/subscription.ts';

const POLL = { timeout: DEADLINE_MS / 2, interval: 100 };

describe.skipIf(!hasPostgres)(`copies of folders with SQL${needsPostgres}`, { timeout: 2 * DEADLINE_MS }, () => {
  let cluster: Cluster;
  let copies: string;

  beforeAll(async () => {
    copies = await mkdtemp(join(tmpdir(), 'folkmoot-copies-'));
    const options = { postgres: 'on', 'support-duration-ms': 2_000, 'drain-timeout-ms': 500 } as const;
    cluster = await createCalmCluster({ nodes: 3, tablets: 1, options });
    await runSql(await untilGroup(cluster, 'a whole group', isWhole), 'CREATE TABLE notes (note text)');
  }, 2 * DEADLINE_MS);

  afterAll(async () => {
    await cluster?.close();
    await rm(copies, { recursive: true, force: true });
  }, DEADLINE_MS);

  /** With owners and sockets. */
  const copy = (from: string, to: string) => promisify(execFile)('cp', ['-a', from, to]);

  /** The node runs, and `cp` fails when a file is renamed under it. */
  async function snapshot(node: ClusterNode): Promise<void> {
    const copyAnew = async (): Promise<unknown> => {
      await rm(join(copies, node.name), { recursive: true, force: true });
      return await copy(node.dataFolder, join(copies, node.name));
    };
    await expect.poll(copyAnew, POLL).toMatchObject({ stderr: '' });
  }

  async function putBack(node: ClusterNode): Promise<void> {
    await rm(node.dataFolder, { recursive: true, maxRetries: 5 });
    await copy(join(copies, node.name), node.dataFolder);
  }

  /** The primary first. */
  async function wholeGroup(): Promise<[ClusterNode, ClusterNode, ClusterNode]> {
    const primary = await untilGroup(cluster, 'a whole group', isWhole);
    await untilReplicated(cluster);
    return [primary, ...cluster.nodes.filter((node) => node !== primary)] as [ClusterNode, ClusterNode, ClusterNode];
  }

  async function notesAt(node: ClusterNode): Promise<unknown[]> {
    await cluster.waitFor(async () => (await groupOf(cluster, node)).availability === 'serving', {
      what: 'SQL to be served',
      timeout_ms: DEADLINE_MS,
    });
    return (await runSql(node, 'SELECT note FROM notes')).map(({ note }) => note);
  }

  /** Starts all nodes. The server of `late` finds its data only when the others have decided, or wait for it. */
  async function startWithLateServer(late: ClusterNode): Promise<void> {
    const [data, hidden] = [join(late.dataFolder, 'postgres', 'data'), join(copies, 'hidden')];
    await rename(data, hidden);
    // Its node is the witness of what the others have acknowledged.
    await cluster.start(late, { ready: false });
    const others = cluster.nodes.filter((node) => node !== late);
    await Promise.all(others.map((node) => cluster.start(node, { ready: false })));
    const isAtRest = async (): Promise<boolean> => {
      const { servers } = await groupOf(cluster, late);
      const isWaiting = servers.every(({ note }) => /answers of the others|may have acknowledged/.test(note));
      return isWaiting || servers.some(({ role }) => role === 'primary');
    };
    await expect.poll(isAtRest, POLL).toBe(true);
    await rename(hidden, data);
  }

  test('a server that was put back does not help a lagging one to win, and is copied anew', async () => {
    const [primary, lagging, restored] = await wholeGroup();
    await cluster.kill(lagging);
    await snapshot(restored);
    const remembered = async (): Promise<number> => {
      const { peers } = await readLineage(new RealDisk(), primary.dataFolder);
      return peers.find(({ node }) => node === restored.id)?.lineage.batch ?? 0;
    };
    // SQL alone must make a snapshot old in the eyes of its peers.
    const notes = ['first', 'second', 'third'];
    for (const note of notes) {
      const before = await remembered();
      await runSql(primary, `INSERT INTO notes VALUES ('${note}')`);
      await expect.poll(remembered, { ...POLL, timeout: 15_000 }).toBeGreaterThan(before);
    }
    await cluster.stop(restored);
    await cluster.stop(primary);
    await putBack(restored);

    await startWithLateServer(primary);
    expect(await notesAt(primary)).toEqual(notes);
    await wholeGroup();
    await cluster.kill(primary);
    await untilGroup(cluster, 'another primary', (group) => ![0, primary.id].includes(group.primary));
    expect(await notesAt(restored)).toEqual(notes);
    await cluster.start(primary);
  });

  test('a clone has the newest commit among its copies, runs no subscription, and then fails over as usual', async () => {
    const [primary, older, newest] = await wholeGroup();
    const publisher = await subscribeToCounter(primary);
    await snapshot(primary);
    await cluster.stop(older);
    await runSql(primary, "INSERT INTO notes VALUES ('in the last copy only')");
    await cluster.stop(newest);
    await cluster.stop(primary);
    await putBack(primary);
    const calls = publisher.calls;
    for (const { dataFolder } of cluster.nodes) {
      expect((await folkmoot('clone', 'staging', `--data=${dataFolder}`)).code).toBe(0);
    }

    await startWithLateServer(newest);
    expect(await notesAt(primary)).toContain('in the last copy only');
    const [first, second] = await wholeGroup();
    await cluster.kill(first);
    await untilGroup(cluster, 'another primary', (group) => ![0, first.id].includes(group.primary));
    expect(await notesAt(second)).toContain('in the last copy only');
    expect([await runSql(second, 'SELECT subenabled FROM pg_subscription'), publisher.calls]).toEqual([
      [{ subenabled: false }],
      calls,
    ]);
    await runSql(second, 'ALTER SUBSCRIPTION feed ENABLE');
    await expect.poll(() => publisher.calls, POLL).toBeGreaterThan(calls);
  });
});
