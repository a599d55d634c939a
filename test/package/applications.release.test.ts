/** Unmodified applications at work while a node is killed that has the SQL primary and leads tablets (examples/applications). */
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import type { Cluster, ClusterNode } from 'folkmoot/testing';
import { Redis } from 'ioredis';
import pg from 'pg';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { homeSlot, slotOfDatabase } from '../../src/doors/redis/keys/databases.ts';
import { createCalmCluster } from '../support/calm.ts';
import { untilBalanced } from '../support/load.ts';
import { freePorts } from '../support/ports.ts';
import { needs } from '../support/programs.ts';

const INSTALLED = process.env['APPLICATIONS'] ?? '';
const WAIT = { timeout: 150_000, interval: 250 };
const WRITES = 15;

interface Application {
  /** May be repeated. */
  write(number: number): Promise<unknown>;
  read(): Promise<number[]>;
}

let cluster: Cluster;
let node: ClusterNode;
let folder: string;
/** One that the victim leads. */
let database: number;
const servers: ChildProcess[] = [];
let output = '';

/** The example's settings with this cluster's addresses. */
function configure(name: string, httpPort: number): string {
  const text = readFileSync(new URL(`../../examples/applications/${name}`, import.meta.url), 'utf8')
    .replace(/127\.0\.0\.1(?=(:|, port: )(5432|6380))/g, node.host)
    .replace(/\b(5432|6380\/1|6380|8008)\b/g, (port) => {
      const single = node.ports.redisSingle;
      return String(
        { 5432: node.ports.postgres, 6380: single, '6380/1': `${single}/${database}`, 8008: httpPort }[port],
      );
    });
  writeFileSync(join(folder, name), text);
  return name;
}

const finish = (program: string, ...args: string[]) =>
  promisify(execFile)(join(INSTALLED, 'bin', program), args, { cwd: folder });

function serve(program: string, ...args: string[]): void {
  const server = spawn(program, args, { cwd: folder, stdio: ['ignore', 'pipe', 'pipe'] });
  for (const stream of [server.stdout, server.stderr]) {
    stream.on('data', (text) => {
      output = (output + text).slice(-4_000);
    });
  }
  servers.push(server);
}

const client = (base: string, headers: Record<string, string> = {}) =>
  async function ask<Answer>(method: string, path: string, body?: unknown): Promise<Answer> {
    const response = await fetch(base + path, {
      method,
      headers: { 'content-type': 'application/json', ...headers },
      body: body === undefined ? null : JSON.stringify(body),
    }).catch((cause) => Promise.reject(new Error(`${base} does not answer\n${output}`, { cause })));
    const text = await response.text();
    if (!response.ok) throw new Error(`${path}: ${response.status} ${text}\n${output}`);
    return text === '' ? (undefined as Answer) : JSON.parse(text);
  };

async function kinto(): Promise<Application> {
  const port = (await freePorts()).admin;
  const ini = configure('kinto.ini', port);
  await finish('kinto', 'migrate', '--ini', ini);
  serve(join(INSTALLED, 'bin/kinto'), 'start', '--ini', ini, '--port', String(port));
  const base = `http://127.0.0.1:${port}/v1`;
  await vi.waitFor(() => client(base)('PUT', '/accounts/anna', { data: { password: 'secret' } }), WAIT);
  const ask = client(base, { authorization: `Basic ${btoa('anna:secret')}` });
  for (const path of ['/buckets/b', '/buckets/b/collections/c']) await ask('PUT', path, {});
  const records = '/buckets/b/collections/c/records';
  return {
    write: (number) => ask('PUT', `${records}/r${number}`, { data: { number } }),
    async read() {
      const redis = new Redis({ host: node.host, port: node.ports.redisSingle, db: database });
      const [newest] = await redis.lrange('kinto.events', 0, 0).finally(() => redis.disconnect());
      const numbers = (await ask<{ data: { number: number }[] }>('GET', records)).data.map(({ number }) => number);
      expect(newest).toContain(`r${Math.max(...numbers)}`);
      return numbers;
    },
  };
}

async function synapse(): Promise<Application> {
  const port = (await freePorts()).admin;
  const yaml = configure('synapse.yaml', port);
  await finish('synapse_homeserver', '-c', yaml, '--generate-keys');
  serve(join(INSTALLED, 'bin/synapse_homeserver'), '-c', yaml);
  const base = `http://127.0.0.1:${port}/_matrix/client/v3`;
  const user = { username: 'anna', password: 'secret', auth: { type: 'm.login.dummy' } };
  const { access_token } = await vi.waitFor(
    () => client(base)<{ access_token: string }>('POST', '/register', user),
    WAIT,
  );
  const ask = client(base, { authorization: `Bearer ${access_token}` });
  const room = `/rooms/${(await ask<{ room_id: string }>('POST', '/createRoom', {})).room_id}`;
  return {
    write: (number) => ask('PUT', `${room}/send/m.room.message/${number}`, { msgtype: 'm.text', body: String(number) }),
    async read() {
      const { chunk } = await ask<{ chunk: { content: { body?: string } }[] }>(
        'GET',
        `${room}/messages?dir=f&limit=1000`,
      );
      return chunk.flatMap(({ content }) => (content.body === undefined ? [] : [Number(content.body)]));
    },
  };
}

async function zipkin(): Promise<Application> {
  const port = (await freePorts()).admin;
  serve(
    'java',
    ...['-XX:TieredStopAtLevel=1', '-jar', join(INSTALLED, 'zipkin-server-3.6.1-exec.jar')],
    ...[
      '--zipkin.storage.type=cassandra3',
      '--zipkin.storage.cassandra3.username=cassandra',
      '--zipkin.storage.cassandra3.password=cassandra',
      `--zipkin.storage.cassandra3.contact-points=${node.host}:${node.ports.cql}`,
    ],
    ...[
      `--server.port=${port}`,
      '--armeria.ports[0].ip=127.0.0.1',
      `--armeria.ports[0].port=${port}`,
      '--armeria.ports[0].protocols[0]=http',
    ],
  );
  const ask = client(`http://127.0.0.1:${port}/api/v2`);
  const timestamp = Date.now() * 1_000;
  return {
    async write(number) {
      const id = (number + 1).toString(16).padStart(16, '0');
      const span = { traceId: id, id, name: String(number), timestamp: timestamp + 1_000 * number, duration: 5 };
      await ask('POST', '/spans', [{ ...span, localEndpoint: { serviceName: 'shop' }, tags: { kind: 'order' } }]);
      // Zipkin answers before it stores.
      await ask('GET', `/trace/${id}`);
    },
    async read() {
      const traces = await ask<{ name: string }[][]>(
        'GET',
        '/traces?serviceName=shop&annotationQuery=kind%3Dorder&limit=1000',
      );
      return traces.map(([span]) => Number(span?.name));
    },
  };
}

describe.skipIf(INSTALLED === '')(`applications${needs(INSTALLED !== '', 'APPLICATIONS')}`, () => {
  const starts = { kinto, synapse, zipkin };
  const worked = new Map<string, Promise<{ application: Application; count: number }>>();

  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), 'folkmoot-applications-'));
    cluster = await createCalmCluster({ nodes: 3, options: { postgres: 'on' } });
    await cluster.waitFor(({ postgres }) => postgres?.availability === 'serving');
    await untilBalanced(cluster);
    const { postgres, tablets } = await cluster.status();
    const victim = cluster.nodes.find(({ id }) => id === postgres?.primary) as ClusterNode;
    node = cluster.nodes.find((each) => each !== victim) as ClusterNode;
    const isLed = (slot: number) =>
      tablets.some(({ slots, leader }) => leader === victim.id && slots[0] <= slot && slot <= slots[1]);
    database = Array.from({ length: 15 }, (_, at) => at + 1).find((each) => isLed(homeSlot(slotOfDatabase(each)))) ?? 1;
    const admin = new pg.Client({ host: node.host, port: node.ports.postgres, user: 'postgres', password: 'postgres' });
    await admin.connect();
    await admin.query('CREATE DATABASE kinto');
    await admin.query("CREATE DATABASE synapse ENCODING 'UTF8' LOCALE 'C' TEMPLATE template0");
    await admin.end();

    let unready = Object.keys(starts).length;
    /** Those that have not written since all are ready. */
    let idle = unready;
    const work = async (start: () => Promise<Application>) => {
      let count = 0;
      const write = async (application: Application): Promise<void> => {
        await vi.waitFor(() => application.write(count), WAIT);
        count += 1;
      };
      let application: Application;
      try {
        application = await start();
        while (count < WRITES) await write(application);
      } catch (error) {
        idle -= 1;
        throw error;
      } finally {
        unready -= 1;
      }
      await vi.waitFor(() => expect(unready).toBe(0), WAIT);
      await write(application).finally(() => {
        idle -= 1;
      });
      while (victim.running) await write(application);
      for (let left = WRITES; left > 0; left -= 1) await write(application);
      return { application, count };
    };
    for (const [name, start] of Object.entries(starts)) worked.set(name, work(start));
    const ended = Promise.allSettled(worked.values());
    await vi.waitFor(() => expect(idle).toBe(0), { ...WAIT, timeout: 3 * WAIT.timeout });
    await cluster.kill(victim);
    await ended;
  }, 1_200_000);

  afterAll(async () => {
    for (const server of servers) server.kill('SIGKILL');
    await cluster?.close();
    rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
  });

  test.each(Object.keys(starts))('%s has every write', async (name) => {
    const { application, count } = await (worked.get(name) as NonNullable<ReturnType<typeof worked.get>>);
    const numbers = await vi.waitFor(() => application.read(), { ...WAIT, timeout: 30_000 });
    expect([...new Set(numbers)].sort((a, b) => a - b)).toEqual(Array.from({ length: count }, (_, number) => number));
  });

  test('cassio finds the nearest documents', async () => {
    const program = fileURLToPath(new URL('../../examples/applications/vector_store.py', import.meta.url));
    const { stdout } = await finish('python', program, `${node.host}:${node.ports.cql}`);
    expect(stdout).toBe('koillinen north\nnorth east\n');
  });

  test('no application has exited', () => {
    expect(servers.map(({ exitCode }) => exitCode)).toEqual(servers.map(() => null));
  });
});
