/** WATCH of a key that does not exist, while its tablet is split or merged. */
import type { Cluster, ClusterNode } from 'folkmoot/testing';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { RawClient } from '../../src/doors/redis/raw-client.test-support.ts';
import { createCalmCluster } from '../support/calm.ts';

const PATIENT = { timeout: 120_000 };
/** `b` is in the first half of the slots, `a` in the second. */
const TAGS = ['{b}', '{a}'];

let cluster: Cluster;
beforeAll(async () => {
  cluster = await createCalmCluster({ nodes: 3, tablets: 1, options: { 'balance-after-ms': 0 } });
}, PATIENT.timeout);
afterAll(() => cluster.close());

async function connect(database = 0): Promise<RawClient> {
  const { host, ports } = cluster.nodes[0] as ClusterNode;
  const client = await RawClient.connect(ports.redisSingle, host);
  onTestFinished(() => client.close());
  await client.line(`SELECT ${database}`);
  return client;
}

async function watching(key: string, database = 0): Promise<() => Promise<unknown>> {
  const client = await connect(database);
  expect(await client.line(`WATCH ${key}`)).toBe('OK');
  return () => client.last(`MULTI|GET ${key}|EXEC`);
}

const firstTablet = async (): Promise<number> => (await cluster.status()).tablets[0]?.id ?? 0;

test.each(['split', 'merge'] as const)(
  'a %s fails EXEC only for keys that have come and gone',
  PATIENT,
  async (change) => {
    const other = await connect();
    await cluster.transfer('a', await cluster.leaderOf('b'));
    const watches = (name: string) => Promise.all(TAGS.map((tag) => watching(tag + name)));
    const [untouched, before, after] = [await watches('untouched'), await watches('before'), await watches('after')];
    untouched.push(await watching('untouched', 9));
    for (const tag of TAGS) await other.last(`SET ${tag}before v|DEL ${tag}before`);
    await cluster[change](await firstTablet());
    for (const tag of TAGS) await other.last(`SET ${tag}after v|DEL ${tag}after`);
    for (const exec of untouched) expect(await exec()).toEqual([null]);
    for (const exec of [...before, ...after]) expect(await exec()).toBeNull();
  },
);

test.each(['before', 'after'])('EXEC fails for what another leader wrote %s a split', PATIENT, async (when) => {
  const other = await connect();
  const leader = await cluster.leaderOf('b');
  const exec = await watching('b');
  if (when === 'after') await cluster.split(await firstTablet());
  await cluster.transfer('b', cluster.nodes.find((node) => node !== leader) as ClusterNode);
  await other.last('SET b v|DEL b');
  await cluster.transfer('b', leader);
  if (when === 'before') await cluster.split(await firstTablet());
  expect(await exec()).toBeNull();
});
