/** A table is emptied and a user removed while one link is down. Once that is acknowledged, no node may serve by the old state. */
import type { ClusterNode } from '../../cluster-node.ts';
import { CqlSession } from '../cql-session.ts';
import type { Fault } from '../fault.ts';
import { NotDone, OutcomeOpen, WrongReply } from '../outcome.ts';
import { RECOVERY_MS_MAX } from '../recovery.ts';
import { Session } from '../session.ts';
import { REGISTERS } from '../workloads/cql-tables.ts';
import { cut } from './network.ts';

const TIMEOUT_MS = 10_000;
const TABLE = `${REGISTERS}_emptied`;
/** Enough to meet every tablet. */
const KEYS = Array.from({ length: 24 }, (_, key) => String(key));
const PASSWORD = 'revoked';

interface Doors {
  readonly node: ClusterNode;
  readonly cql: CqlSession;
  readonly redis: Session;
}

export const revoke: Fault = async (context) => {
  const { cluster, disruption, node, say, afterwards } = context;
  const everywhere = cluster.nodes.map(doorsOf);
  const [user, round] = [`user${disruption.draw}`, String(disruption.draw)];
  const isPrepared = await atAnyNode(everywhere, async ({ cql, redis }) => {
    await redis.command(user, 'ACL', 'SETUSER', user, 'on', `>${PASSWORD}`, '+ping');
    await cql.execute(`CREATE TABLE IF NOT EXISTS ${TABLE} (k text PRIMARY KEY)`);
    await Promise.all(KEYS.map((key) => cql.execute(`INSERT INTO ${TABLE} (k) VALUES (?)`, `old ${round} ${key}`)));
  });
  const heal = await cut(context, `the link of ${node(0).name} and ${node(1).name} down`, [[node(0), node(1)]]);
  const [isEmptied, isRemoved] = await Promise.all([
    isPrepared && atAnyNode(everywhere, ({ cql }) => cql.execute(`TRUNCATE ${TABLE}`), true),
    isPrepared && atAnyNode(everywhere, ({ redis }) => redis.command(user, 'ACL', 'DELUSER', user), true),
  ]);
  say(
    `TRUNCATE ${isEmptied ? 'acknowledged' : 'not known to be done'}, ACL DELUSER ${isRemoved ? 'acknowledged' : 'not'}`,
  );
  const acknowledged: string[] = [];
  await Promise.all(
    everywhere.map(async (doors) => {
      if (isRemoved) await expectRefusal(doors, user);
      if (isEmptied) acknowledged.push(...(await expectEmptied(doors, round)));
    }),
  );
  afterwards(async () => {
    const read = async (): Promise<boolean> => await atAnyNode(everywhere, (doors) => expectRows(doors, acknowledged));
    const deadline_ms = performance.now() + RECOVERY_MS_MAX;
    while (!(await read())) {
      if (performance.now() > deadline_ms) throw new Error(`${TABLE} cannot be read`);
      await cluster.waitFor(({ tablets }) => tablets.every(({ leader }) => leader !== 0), {
        timeout_ms: RECOVERY_MS_MAX,
      });
    }
    for (const { cql, redis } of everywhere) for (const session of [cql, redis]) session.close();
  });
  return heal;
};

function doorsOf(node: ClusterNode): Doors {
  const shared = { prng: { pick: <T>(list: readonly T[]) => list[0] as T }, timeout_ms: TIMEOUT_MS };
  return {
    node,
    cql: new CqlSession({ ...shared, endpoints: () => [{ host: node.host, port: node.ports.cql }] }),
    redis: new Session({ ...shared, endpoints: () => [{ host: node.host, port: node.ports.redisSingle }] }),
  };
}

/** Whether some node has done it. `isOnce`: not after an attempt that may still take effect, later than the one that counts. */
async function atAnyNode(
  everywhere: readonly Doors[],
  work: (doors: Doors) => Promise<unknown>,
  isOnce = false,
): Promise<boolean> {
  for (const doors of everywhere) {
    try {
      await work(doors);
      return true;
    } catch (error) {
      if (isOnce && error instanceof OutcomeOpen) return false;
      ignoreRefusal(error);
    }
  }
  return false;
}

function ignoreRefusal(error: unknown): undefined {
  if (!(error instanceof NotDone || error instanceof OutcomeOpen)) throw error;
}

async function expectRefusal({ node, redis }: Doors, user: string): Promise<void> {
  const reply = await redis.command(user, 'AUTH', user, PASSWORD).catch((error: unknown) => {
    return error instanceof WrongReply && error.message.includes('WRONGPASS') ? undefined : ignoreRefusal(error);
  });
  if (reply !== undefined) throw new Error(`${node.name} lets ${user} log in after ACL DELUSER was acknowledged`);
}

/** Resolves with the keys of new rows that the node has acknowledged. */
async function expectEmptied({ node, cql }: Doors, round: string): Promise<string[]> {
  const written = KEYS.map(async (key) => {
    const old = await cql.execute(`SELECT k FROM ${TABLE} WHERE k = ?`, `old ${round} ${key}`).catch(ignoreRefusal);
    if (old?.length) throw new Error(`${node.name} has an old row after TRUNCATE was acknowledged`);
    const fresh = `new ${round} ${node.name} ${key}`;
    return (await cql.execute(`INSERT INTO ${TABLE} (k) VALUES (?)`, fresh).catch(ignoreRefusal)) ? [fresh] : [];
  });
  return (await Promise.all(written)).flat();
}

async function expectRows({ cql }: Doors, keys: readonly string[]): Promise<void> {
  if (keys.length === 0) return;
  const found = new Set((await cql.execute(`SELECT k FROM ${TABLE}`)).map(({ k }) => String(k)));
  const lost = keys.filter((key) => !found.has(key));
  if (lost.length > 0)
    throw new Error(`${lost.length} rows that were acknowledged after TRUNCATE are lost: ${lost[0]}`);
}
