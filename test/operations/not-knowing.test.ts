/** What a node does not know, it does not report as a fact. */
import type { Cluster, ClusterNode } from 'folkmoot/testing';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import type { Live } from '../../src/admin/console-api.ts';
import type { DoctorReport, Finding } from '../../src/admin/doctor/checkup.ts';
import type { NodeAddress } from '../../src/node/launch/addresses.ts';
import { createCalmCluster } from '../support/calm.ts';
import { folkmoot } from '../support/command.ts';
import { connectRedis } from '../support/connect-redis.ts';
import { DEADLINE_MS } from '../support/deadline.ts';

const POLL = { timeout: DEADLINE_MS, interval: 250 };
const CUT_OFF = 'this node reaches no majority (no answer from node-2, node-3): ask another node';
const AS_FACTS = /dead|have lost|neither read|under-replicated|AT RISK/i;

let cluster: Cluster;
let first: ClusterNode;
let others: [ClusterNode, ClusterNode];

const get = async ({ host, ports }: ClusterNode, path: string): Promise<unknown> =>
  (await fetch(`http://${host}:${ports.admin}${path}`)).json();
const findingsAt = async (node: ClusterNode): Promise<readonly Finding[]> =>
  ((await get(node, '/api/doctor')) as DoctorReport).findings;
const codesAt = async (node: ClusterNode): Promise<string[]> => (await findingsAt(node)).map(({ code }) => code);
const command = ({ host, ports }: NodeAddress, ...words: string[]) =>
  folkmoot(...words, `--host=${host}:${ports.admin}`);

function redisAt({ host, ports }: ClusterNode) {
  const redis = connectRedis({ host, port: ports.redisSingle }, DEADLINE_MS);
  onTestFinished(() => redis.close());
  return redis;
}

beforeAll(async () => {
  cluster = await createCalmCluster({ tablets: 3, options: { postgres: 'off' } });
  [first, ...others] = cluster.nodes as [ClusterNode, ClusterNode, ClusterNode];
}, 2 * DEADLINE_MS);

afterAll(() => cluster?.close());

test('a node that is cut off says so first, and nothing of the others, until the network is repaired', async () => {
  await cluster.partition([first], others);
  await expect.poll(() => get(first, '/readyz/cluster'), POLL).toEqual({ ok: false, reasons: [CUT_OFF] });
  const redis = redisAt(others[0]);
  await expect.poll(() => redis.send('SET', 'key', 'value'), POLL).toBe('OK');

  const [doctor, status] = await Promise.all([command(first, 'doctor'), command(first, 'status')]);
  expect([doctor.code, doctor.stdout.split('\n')[0]]).toEqual([1, `ERROR: ${CUT_OFF}`]);
  expect(status.stdout.split('\n')[0]).toBe(`NO MAJORITY: ${CUT_OFF}`);
  for (const { stdout } of [doctor, status]) {
    expect(stdout).not.toMatch(AS_FACTS);
    expect(stdout).toMatch(/recover --help": it loses the writes/);
  }
  await expect.poll(() => codesAt(others[0]), POLL).toContain('node-dead');
  expect(await codesAt(others[0])).not.toContain('no-majority');

  await cluster.heal();
  await expect.poll(() => codesAt(first), POLL).not.toContain('no-majority');
  await expect.poll(() => get(first, '/readyz/cluster'), POLL).toMatchObject({ ok: true });
});

test('a node that is alive and does not answer is not counted as fine', async () => {
  const busy = await cluster.leaderOf('key');
  const asked = cluster.nodes.find((node) => node !== busy) as ClusterNode;
  const redis = redisAt(busy);
  const duringScript = async (): Promise<string[]> => {
    const script = redis.send('EVAL', 'while true do end', '1', 'key');
    const codes = await codesAt(asked);
    await script;
    return codes;
  };
  await expect.poll(duringScript, POLL).toContain('node-unchecked');
  await expect.poll(() => codesAt(asked), POLL).not.toContain('node-unchecked');
});

test('the console does not blame a node that has answered while it waits for another', async () => {
  const busy = await cluster.leaderOf('key');
  const asked = cluster.nodes.find((node) => node !== busy) as ClusterNode;
  const redis = redisAt(busy);
  const script = redis.send('EVAL', 'while true do end', '1', 'key');
  const probe = () => fetch(`http://${busy.host}:${busy.ports.admin}/readyz`, { signal: AbortSignal.timeout(500) });
  await expect.poll(() => probe().catch(() => null), POLL).toBeNull();
  const { findings } = (await get(asked, '/api/console/live')) as Live;
  await script;
  expect(findings.filter(({ code, node = busy.id }) => code === 'node-unchecked' && node !== busy.id)).toEqual([]);
});

test('a member that restarts tells its peers that it is starting', async () => {
  // It answers as a starting node while it waits for a member that stands still.
  const [witness, paused] = others;
  await cluster.stop(first);
  cluster.pause(paused);
  await cluster.start(first, { ready: false });
  await expect.poll(() => witness.logTail(200), POLL).toContain('refused: this node is still starting');
  await cluster.resume(paused);
});
