/** One node in a control group of 512 MiB, and requests for data that is larger than its heap. Each is answered or refused, and the node serves on. */
import { mkdtempSync, rmSync } from 'node:fs';
import { Client, type errors } from 'cassandra-driver';
import type { Cluster, ClusterNode } from 'folkmoot/testing';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { MemoryCap } from '../../bench/servers/control-group.ts';
import { type RespConnection, RespError } from '../../src/clients/redis/resp-connection.ts';
import { freeAddresses } from '../../src/node/launch/addresses.ts';
import { createCalmCluster } from '../support/calm.ts';
import { connectRedis } from '../support/connect-redis.ts';
import { DEADLINE_MS } from '../support/deadline.ts';
import { GREEDY_COMMANDS, loadHugeKeys } from '../support/greedy-commands.ts';

const LIMIT_BYTES = 512 * 1_048_576;
/** Not TMPDIR, which may lie in memory: the node's files would then count towards its limit. */
const ON_DISK = '/var/tmp/folkmoot-memory-';
const DATA_BYTES = 300e6;
const LOAD_MS = 3_600_000;
/** Some lines read or delete all the data. */
const LINE_MS = 5 * DEADLINE_MS;
/** Of a line that is wrong, or a node that has not kept up. */
const NO_REFUSAL =
  /^(CLUSTERDOWN|TIMEOUT|CROSSSLOT|NOGROUP|NOSCRIPT)|syntax error|wrong number|unknown|defect|compiling/i;
const upTo = (count: number): number[] => Array.from({ length: count }, (_, at) => at);

describe.runIf(process.platform === 'linux' && process.getuid?.() === 0)('within 512 MiB', () => {
  let cap: MemoryCap;
  let dataFolder: string;
  let cluster: Cluster;
  let node: ClusterNode;
  const redis = (timeout_ms = DEADLINE_MS): RespConnection =>
    connectRedis({ host: node.host, port: node.ports.redisSingle }, timeout_ms);

  beforeAll(async () => {
    cap = new MemoryCap(LIMIT_BYTES);
    dataFolder = mkdtempSync(ON_DISK);
    const addresses = (await freeAddresses(1)).map((address) => ({ ...address, launcher: cap.launcher }));
    cluster = await createCalmCluster({ nodes: 1, addresses, dataFolder, options: { postgres: 'off', auth: 'off' } });
    [node] = cluster.nodes as [ClusterNode];
  }, DEADLINE_MS);

  afterAll(async () => {
    await cluster.close();
    cap.remove();
    rmSync(dataFolder, { recursive: true });
  }, DEADLINE_MS);

  /** Another client writes meanwhile. */
  async function survives<Result>(request: () => Promise<Result>): Promise<Result> {
    if (node.pid === undefined) await cluster.start(node);
    const [other, kills, crashes] = [redis(), cap.kills, node.crashes.length];
    try {
      const [result, written] = await Promise.all([request(), other.send('SET', 'other', 'v')]);
      expect([written, await other.send('SET', 'other', 'w')]).toEqual(['OK', 'OK']);
      return result;
    } finally {
      other.close();
      expect([cap.kills - kills, node.crashes.slice(crashes)]).toEqual([0, []]);
    }
  }

  describe('Redis', () => {
    let commandOf: (words: string[]) => string[];

    beforeAll(async () => {
      const client = redis();
      commandOf = await loadHugeKeys(client, DATA_BYTES).finally(() => client.close());
    }, LOAD_MS);

    async function ask(...commands: string[][]): Promise<void> {
      const replies = await survives(() => {
        const client = redis(LINE_MS);
        return Promise.all(commands.map((words) => client.send(...commandOf(words)))).finally(() => client.close());
      });
      for (const reply of replies) if (reply instanceof RespError) expect(reply.text).not.toMatch(NO_REFUSAL);
    }

    test('a transaction of many long replies', { timeout: 2 * DEADLINE_MS }, () =>
      ask(['MULTI'], ...upTo(600).map(() => ['GET', '@medium']), ['EXEC']),
    );

    test.each(GREEDY_COMMANDS.map((words) => [words.join(' '), words] as const))(
      '%s',
      { timeout: LINE_MS + DEADLINE_MS },
      (_, words) => ask(words),
    );
  });

  describe('CQL', () => {
    const ALL = `k IN (${upTo(500)})`;
    let client: Client;

    beforeAll(async () => {
      client = new Client({
        contactPoints: [`${node.host}:${node.ports.cql}`],
        localDataCenter: 'datacenter1',
        socketOptions: { readTimeout: DEADLINE_MS },
      });
      for (const text of [
        "CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}",
        'CREATE TABLE ks.t (k int, c int, s text STATIC, n int, v text, e vector<float, 2>, PRIMARY KEY (k, c))',
        'CREATE INDEX ON ks.t (n)',
        "CREATE CUSTOM INDEX ON ks.t (e) USING 'StorageAttachedIndex'",
        'CREATE TABLE ks.wide (k int PRIMARY KEY, n int, m map<int, text>)',
      ])
        await client.execute(text);
      const value = 'x'.repeat(20_000);
      for (const k of upTo(500)) {
        await client.execute(`UPDATE ks.t SET n = 1, v = ?, e = [${k}, 1] WHERE k = ${k} AND c IN (${upTo(40)})`, [
          value,
        ]);
        await client.execute(`UPDATE ks.t SET s = ? WHERE k = ${k}`, [value]);
        const elements = upTo(30).map((at) => `${30 * k + at}: '${value}'`);
        await client.execute(`UPDATE ks.wide SET n = 1, m = m + {${elements}} WHERE k = 1`);
      }
    }, LOAD_MS);

    afterAll(() => client.shutdown());

    /** The number of rows of all pages, or the refusal. */
    async function rowsOf(text: string, fetchSize: number): Promise<number | string> {
      try {
        let [rows, pageState] = [0, undefined as string | undefined];
        do {
          const page = await client.execute(text, [], { fetchSize, ...(pageState && { pageState }) });
          rows += page.rowLength;
          pageState = page.pageState;
        } while (pageState);
        return rows;
      } catch (error) {
        return (error as errors.ResponseError).message;
      }
    }

    const REFUSED = expect.stringMatching(/needs? more than .* of memory/);

    test.each([
      ['SELECT * FROM ks.t', 20_000, REFUSED],
      ['SELECT * FROM ks.t LIMIT 10000', 10_000, REFUSED],
      ['SELECT * FROM ks.t LIMIT 1500', 1_500, 1_500],
      ['SELECT JSON * FROM ks.t', 20_000, REFUSED],
      ['SELECT * FROM ks.t WHERE n = 1', 20_000, REFUSED],
      ['SELECT * FROM ks.t WHERE c >= 0 PER PARTITION LIMIT 20 ALLOW FILTERING', 10_000, REFUSED],
      ['SELECT DISTINCT k, s FROM ks.t', 500, 500],
      ['SELECT count(*), max(v) FROM ks.t', 1, 1],
      ['SELECT k, c, max(v) FROM ks.t GROUP BY k, c', 20_000, REFUSED],
      ['SELECT v FROM ks.t WHERE ALL ORDER BY c DESC', 20_000, REFUSED],
      ['SELECT v FROM ks.t WHERE ALL ORDER BY c DESC LIMIT 100', 100, 100],
      ['SELECT c, max(v) FROM ks.t WHERE ALL GROUP BY k, c ORDER BY c DESC', REFUSED, REFUSED],
      ['SELECT * FROM ks.t ORDER BY e ANN OF [1, 1] LIMIT 1000', 1_000, 1_000],
      [`SELECT ${upTo(200).map(() => 'v')} FROM ks.t LIMIT 100`, REFUSED, REFUSED],
      ['SELECT * FROM ks.wide', REFUSED, REFUSED],
      ['SELECT * FROM ks.wide WHERE k = 1', REFUSED, REFUSED],
      ['SELECT n, m[5] FROM ks.wide WHERE k = 1', 1, 1],
      ['UPDATE ks.wide SET n = 2 WHERE k = 1 IF m != {}', REFUSED, REFUSED],
    ])('%s', { timeout: 5 * DEADLINE_MS }, async (query, paged, unpaged) => {
      const text = query.replace('WHERE ALL', `WHERE ${ALL}`);
      expect(await survives(() => rowsOf(text, 5_000))).toEqual(paged);
      expect(await survives(() => rowsOf(text, 0))).toEqual(unpaged);
    });

    test('a collection larger than the heap gets an index and a view, and is replaced and deleted', {
      timeout: LOAD_MS,
    }, async () => {
      const ROW = 'WHERE k = 1 AND c = 1';
      const value = 'x'.repeat(20_000);
      const fill = async (): Promise<void> => {
        for (const write of upTo(500)) {
          const elements = upTo(30).map((at) => `${30 * write + at}: '${value}'`);
          await client.execute(`UPDATE ks.kept SET m = m + {${elements}} ${ROW}`);
        }
      };
      const run = (text: string) => survives(() => rowsOf(text, 0));
      await client.execute('CREATE TABLE ks.kept (k int, c int, n int, m map<int, text>, PRIMARY KEY (k, c))');
      await client.execute(`UPDATE ks.kept SET n = 1 ${ROW}`);
      await fill();
      expect(await run('SELECT m FROM ks.kept WHERE k = 1 ORDER BY c DESC')).toEqual(REFUSED);
      await client.execute('CREATE INDEX ON ks.kept (m)');
      await client.execute(
        'CREATE MATERIALIZED VIEW ks.by_n AS SELECT * FROM ks.kept WHERE n IS NOT NULL AND k IS NOT NULL AND c IS NOT NULL PRIMARY KEY (n, k, c)',
      );
      await survives(() =>
        expect.poll(() => rowsOf('SELECT * FROM system.built_views', 0), { timeout: LINE_MS }).toBe(1),
      );
      expect(await run(`UPDATE ks.kept SET n = 2 ${ROW}`)).toEqual(REFUSED);
      expect(await run(`UPDATE ks.kept SET m = {1: 'one'} ${ROW}`)).toBeFalsy();
      expect(await run('SELECT * FROM ks.by_n')).toBe(1);
      await fill();
      expect(await run(`DELETE FROM ks.kept ${ROW}`)).toBeFalsy();
      expect(await run('SELECT * FROM ks.by_n')).toBe(0);
    });

    test('forty long pages at once', { timeout: 5 * DEADLINE_MS }, async () => {
      const all = () => Promise.all(upTo(40).map(() => rowsOf('SELECT v FROM ks.t LIMIT 1500', 5_000)));
      expect(new Set(await survives(all))).toEqual(new Set([1_500]));
    });
  });
});
