/** Four zones for three replicas, with delayed links, and one of them preferred. The tests build on each other. */
import type { Cluster, ClusterNode } from 'folkmoot/testing';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { freeAddresses } from '../../src/node/launch/addresses.ts';
import { command, warningsOf } from '../support/asking.ts';
import { createCalmCluster } from '../support/calm.ts';
import { DEADLINE_MS } from '../support/deadline.ts';
import { isWhole, PostgresWriters, untilGroup } from '../support/postgres-load.ts';
import { hasPostgres } from '../support/probes.ts';
import { needs } from '../support/programs.ts';

const POLL = { timeout: DEADLINE_MS, interval: 300 };

describe.skipIf(!hasPostgres)(`distant zones${needs(hasPostgres, 'PostgreSQL')}`, () => {
  let cluster: Cluster;
  let sql: PostgresWriters;
  let first: ClusterNode;
  let preferred: ClusterNode;

  const untilLedFromThere = async (): Promise<void> => {
    await cluster.waitFor(({ tablets }) => tablets.every(({ leader }) => leader === preferred.id), {
      timeout_ms: DEADLINE_MS,
    });
    await untilGroup(cluster, 'a whole group', (group) => isWhole(group) && group.primary === preferred.id);
    await expect.poll(async () => (await command(first, 'status')).stdout, POLL).toMatch(/^preferred zone d$/m);
  };

  beforeAll(async () => {
    const options = { postgres: 'on', 'balance-after-ms': 500, 'split-bytes': 0 };
    cluster = await createCalmCluster({ tablets: 4, zones: [...'abcd'], options });
    first = cluster.nodes[0] as ClusterNode;
    await untilGroup(cluster, 'a whole group', isWhole);
    preferred = await cluster.addNode();
    for (const [at, a] of cluster.nodes.entries())
      for (const b of cluster.nodes.slice(at + 1)) await cluster.delayLink(a, b, 20 + 20 * at);
    sql = await PostgresWriters.start(cluster, 1);
    sql.hasLulls = true;
  });

  afterAll(async () => {
    await sql?.stop();
    await cluster?.close();
  });

  test('a zone without nodes is refused', async () => {
    const stderr = expect.stringMatching(/no node is in the zone "e".*one of a, b, c, d/s);
    expect(await command(first, 'prefer-zone', 'e')).toMatchObject({ code: 1, stderr });
  });

  test('the preferred zone gets a replica of every tablet and a SQL server, and leads', async () => {
    expect(await command(first, 'prefer-zone', 'd')).toMatchObject({ code: 0 });
    await untilLedFromThere();
    await expect.poll(() => warningsOf(first), POLL).toEqual({});
  });

  test('while it is away doctor says so, and then all returns to it', async () => {
    await cluster.kill(preferred);
    await expect
      .poll(() => warningsOf(first), POLL)
      .toHaveProperty('outside-preferred-zone', 'nodes outside the preferred zone "d" lead 4 of 4 tablets, SQL');
    await cluster.start(preferred);
    await untilLedFromThere();
    await sql.more(10);
    expect(await sql.lost(first)).toEqual([]);
  });

  test('without a preference the leaders spread again', async () => {
    expect(await command(first, 'prefer-zone', 'none')).toMatchObject({ code: 0 });
    await cluster.waitFor(({ tablets }) => new Set(tablets.map(({ leader }) => leader)).size > 2, {
      timeout_ms: DEADLINE_MS,
    });
  });

  test('a delay outlasts a restart, and holds up heartbeats too', async () => {
    const isAlive = async () => (await cluster.status(first)).nodes.find(({ id }) => id === preferred.id)?.alive;
    await cluster.delayLink(first, preferred, 60_000);
    await expect.poll(isAlive, POLL).toBe(false);
    await cluster.kill(first);
    await cluster.start(first, { ready: false });
    await cluster.waitFor(({ nodes }) => nodes.filter(({ alive }) => alive).length === 3, { timeout_ms: DEADLINE_MS });
    await expect.poll(isAlive, POLL).toBe(false);
    await cluster.delayLink(first, preferred, 0);
    await expect.poll(isAlive, POLL).toBe(true);
  });
});

test.skipIf(!hasPostgres)(
  `a third site leads only while the two that are named cannot${needs(hasPostgres, 'PostgreSQL')}`,
  async () => {
    const options = { postgres: 'on', 'balance-after-ms': 500, 'split-bytes': 0 };
    await using cluster = await createCalmCluster({ tablets: 4, zones: ['far', 'south', 'north'], options });
    const [far, south, north] = cluster.nodes as [ClusterNode, ClusterNode, ClusterNode];
    const untilLedBy = async ({ id }: ClusterNode): Promise<void> => {
      const leaders = async () => {
        const { tablets, metadata, postgres } = await cluster.status(far);
        return [
          ...tablets.map(({ leader }) => leader),
          metadata?.leader,
          postgres?.availability === 'serving' && postgres.primary,
        ];
      };
      await expect.poll(leaders, POLL).toEqual(Array(6).fill(id));
    };
    await untilGroup(cluster, 'a whole group', isWhole);
    const stderr = expect.stringContaining('no node is in the zone "west"');
    expect(await command(far, 'prefer-zone', 'north', 'west')).toMatchObject({ code: 1, stderr });
    expect(await command(far, 'prefer-zone', 'north', 'south')).toMatchObject({ code: 0 });
    await untilLedBy(north);
    await untilGroup(cluster, 'a whole group', isWhole);
    expect(await cluster.status(far)).toMatchObject({ preferredZone: 'north', preferredZones: ['north', 'south'] });

    await cluster.kill(north);
    await untilLedBy(south);
    expect((await command(far, 'status')).stdout).toContain(
      'preferred zones north, then south; zones other than north lead 4 of 4 tablets, SQL',
    );

    // Three nodes cannot lose a second one, so it is drained.
    expect(await command(far, 'drain', south.name)).toMatchObject({ code: 0 });
    await untilLedBy(far);
    await cluster.stop(south);
    await cluster.start(south);
    await untilLedBy(south);
    await cluster.start(north);
    await untilLedBy(north);
  },
  4 * DEADLINE_MS,
);

test('while one node of the preferred zone is away, tablets return to the other', async () => {
  await using cluster = await createCalmCluster({
    tablets: 4,
    zones: [...'aab'],
    options: { 'balance-after-ms': 500 },
  });
  const [drained, other, outside] = cluster.nodes as [ClusterNode, ClusterNode, ClusterNode];
  const leadersAre = (...nodes: ClusterNode[]) =>
    cluster.waitFor(({ tablets }) =>
      nodes.every(({ id }) => tablets.filter(({ leader }) => leader === id).length === 4 / nodes.length),
    );
  await command(outside, 'prefer-zone', 'a');
  await leadersAre(drained, other);
  expect(await command(outside, 'drain', drained.name)).toMatchObject({ code: 0 });
  await cluster.stop(other);
  await leadersAre(outside);
  await cluster.start(other);
  await leadersAre(other);
});

test('heartbeats are delayed between nodes that have names', async () => {
  const addresses = (await Promise.all([freeAddresses(1), freeAddresses(1)]))
    .flat()
    .map((address) => ({ ...address, host: 'localhost' }));
  await using cluster = await createCalmCluster({ nodes: 2, tablets: 1, addresses });
  const [a, b] = cluster.nodes as [ClusterNode, ClusterNode];
  await cluster.delayLink(a, b, 200);
  const roundTrip_s = async (): Promise<number> => {
    const metrics = await (await fetch(`http://${a.host}:${a.ports.admin}/metrics`)).text();
    return Number(/^folkmoot_liveness_rtt_seconds\S* (\S+)/m.exec(metrics)?.[1]);
  };
  await expect.poll(roundTrip_s, { timeout: 15_000 }).toBeGreaterThan(0.19);
});
