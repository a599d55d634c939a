/** Three applications whose live data stops growing within five minutes. Rates and sizes are those of `--load 1`. */
import { randomInt } from 'node:crypto';
import { Queue, Worker } from 'bullmq';
import { Cluster, Redis } from 'ioredis';
import { intValue } from '../cql/client.ts';
import { CqlSession, rowCountOf } from '../cql/session.ts';
import type { Endpoint } from '../load/client.ts';
import type { FolkmootCluster } from '../servers/folkmoot.ts';

const JOBS = { perSecond: 50, kept: 5_000, events: 20_000, bytes: 200 };
/** Without eviction the cache would grow to about twice its limit. */
const CACHE = { perSecond: 300, keys: 300_000, bytes: 2_000, ttl_s: [20, 240], limit_bytes: 45_000_000 } as const;
/** Expired rows leave tombstones for `grace_s`, which by default would outlast the run. */
const SERIES = { perSecond: 40, sensors: 50, rows: 30, bucket_ms: 60_000, ttl_s: 120, grace_s: 60 };

export interface Workload {
  readonly name: string;
  readonly perSecond: number;
  request(): Promise<unknown>;
}

export function openWorkloads(cluster: FolkmootCluster, load: number): Promise<Workload[]> {
  return Promise.all([jobQueue, cache, timeSeries].map((open) => open(cluster, load)));
}

/** A request lasts until a worker has completed the job. */
async function jobQueue({ nodes }: FolkmootCluster, load: number): Promise<Workload> {
  const options = {
    connection: new Cluster([...nodes], { redisOptions: { maxRetriesPerRequest: null } }),
    prefix: '{q}',
  };
  const queue = new Queue('jobs', { ...options, streams: { events: { maxLen: Math.ceil(JOBS.events * load) } } });
  const worker = new Worker<{ id: number }>('jobs', async () => undefined, { ...options, concurrency: 10 });
  const waiting = new Map<number, () => void>();
  worker.on('completed', ({ data }) => waiting.get(data.id)?.());
  await Promise.all([queue.waitUntilReady(), worker.waitUntilReady()]);
  let count = 0;
  const request = (): Promise<unknown> => {
    const id = ++count;
    const completed = new Promise<void>((resolve) => waiting.set(id, resolve));
    const added = queue.add(
      'job',
      { id, text: 'x'.repeat(JOBS.bytes) },
      { removeOnComplete: Math.ceil(JOBS.kept * load) },
    );
    return Promise.all([added, completed]).finally(() => waiting.delete(id));
  };
  return { name: 'job queue', perSecond: JOBS.perSecond * load, request };
}

/** A GET, and a SET with a TTL after a miss. Low keys are asked for more often. */
async function cache({ nodes }: FolkmootCluster, load: number): Promise<Workload> {
  const admin = new Redis(nodes[0] as Endpoint);
  await admin.config('SET', 'maxmemory', Math.ceil(CACHE.limit_bytes * load), 'maxmemory-policy', 'volatile-lru');
  admin.disconnect();
  const client = new Cluster([...nodes]);
  await client.ping();
  const value = 'x'.repeat(CACHE.bytes);
  const request = async (): Promise<void> => {
    const key = `page:${Math.floor(Math.random() ** 3 * CACHE.keys * load)}`;
    if ((await client.get(key)) === null) await client.set(key, value, 'EX', randomInt(...CACHE.ttl_s));
  };
  return { name: 'cache', perSecond: CACHE.perSecond * load, request };
}

/** A batch of readings into a sensor's partition of this minute; every fourth request then reads the latest. */
async function timeSeries({ cqlNodes }: FolkmootCluster, load: number): Promise<Workload> {
  const session = await CqlSession.open(cqlNodes);
  await session.query(
    'CREATE TABLE readings (sensor int, bucket int, at int, low int, high int, PRIMARY KEY ((sensor, bucket), at)) ' +
      `WITH CLUSTERING ORDER BY (at DESC) AND default_time_to_live = ${SERIES.ttl_s} AND gc_grace_seconds = ${SERIES.grace_s}`,
  );
  const insert = await session.prepare('INSERT INTO readings (sensor, bucket, at, low, high) VALUES (?, ?, ?, ?, ?)');
  const latest = await session.prepare(`SELECT * FROM readings WHERE sensor = ? AND bucket = ? LIMIT ${SERIES.rows}`);
  let count = 0;
  const request = async (): Promise<void> => {
    const id = ++count;
    const partition = [id % SERIES.sensors, Math.floor(Date.now() / SERIES.bucket_ms)].map(intValue);
    const reading = (i: number): Buffer[] => [...partition, ...[id * SERIES.rows + i, i, id].map(intValue)];
    await session.batch(
      insert,
      Array.from({ length: SERIES.rows }, (_, i) => reading(i)),
    );
    if (id % 4 === 0 && rowCountOf(await session.execute(latest, ...partition)) !== SERIES.rows)
      throw new Error('readings are missing');
  };
  return { name: 'time series', perSecond: SERIES.perSecond * load, request };
}
