/**
 * Pipelines get the answers of plain PostgreSQL, and leave nothing to another client.
 * Environment: PIPELINE_SESSIONS says how many random sessions run, and DIFFERENTIAL_SEED is the seed of the first.
 */
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { Prng } from '../../src/base/prng.ts';
import type { PostgresDoor } from '../../src/doors/postgres/door.ts';
import { startGateway } from '../../src/doors/postgres/gateway.test-support.ts';
import { Client } from '../../src/doors/postgres/protocol/codes.ts';
import { contentOf, fieldOf, message, query, rowOf } from '../../src/doors/postgres/protocol/messages.ts';
import {
  bind,
  closeStatement,
  describeStatement,
  execute,
  type Message,
  parse,
  RawClient,
  sync,
} from '../../src/doors/postgres/raw-client.test-support.ts';
import {
  hasPostgres,
  needsPostgres,
  RealServer,
  TestServers,
} from '../../src/doors/postgres/real-servers.test-support.ts';
import type { ClientSession } from '../../src/doors/postgres/session/client-session.ts';
import { NEEDS_RIGHT } from '../../src/doors/postgres/session/start-settings.ts';
import { RandomPipelines, SCHEMA, START_SETTINGS, STATE } from './random-pipelines.ts';

const SESSIONS = Number(process.env['PIPELINE_SESSIONS'] ?? '250');
const SEED = Number(process.env['DIFFERENTIAL_SEED'] ?? '1');
const HANG_MS = 10_000;
const MODES = ['transaction', 'session'];
/** It has a function that runs any text, so the gateway also keeps the reports of its commits back. */
const DYNAMIC = 'dynamic';
/** Of the sessions without the gateway, which must not hear the notifications of the others. */
const PLAIN = 'plain';
const NORTH = { search_path: 'north', TimeZone: 'Asia/Tokyo' };
/** What a backend has of anybody, beyond `STATE`. */
const LEFT = `${STATE} || (SELECT count(*) FROM pg_listening_channels())
  || (SELECT count(*) FROM pg_prepared_statements WHERE from_sql OR name NOT LIKE 'S_folkmoot%')`;
/** A request that changes nothing, also in a failed transaction. Only its answer has the description of a parameter. */
const MARKER = Buffer.concat([
  message(Client.parse, Buffer.from('marker\0\0'), Buffer.from([0, 1, 0, 0, 0, 25])),
  describeStatement('marker'),
  closeStatement('marker'),
  sync,
]);

const run = (sql: string): Buffer => Buffer.concat([parse('', sql), bind(''), execute]);

/** One client, and what it has been told. */
class Witness {
  readonly client: RawClient;
  readonly heard: string[] = [];
  isIdle = true;
  readonly #reported = new Map<string, string>();

  constructor(client: RawClient) {
    this.client = client;
    for (const each of client.greeting) this.#tell(each);
  }

  /** The answers to so many requests, a line for each. */
  async ask(packet: Buffer, count: number): Promise<string[]> {
    const lines: string[] = [];
    this.client.send(packet);
    while (lines.length < count) lines.push(await this.#line());
    return lines;
  }

  /** The answers to all requests that PostgreSQL does not pass over. */
  async askAll(...packet: Buffer[]): Promise<string[]> {
    const lines: string[] = [];
    this.client.send(...packet, MARKER);
    for (let line = await this.#line(); !line.startsWith('1 t1 '); line = await this.#line()) lines.push(line);
    return lines;
  }

  async #line(): Promise<string> {
    return (await this.client.until('Z')).flatMap((each) => this.#tell(each) ?? []).join(' ');
  }

  #tell({ type, bytes }: Message): string | null {
    const field = (name: string): string => fieldOf(bytes, 0, bytes.length, name) ?? '';
    const [first = '', second = ''] = bytes.toString('utf8', 5).split('\0');
    if (type === 'S') this.#reported.set(first, second);
    if (type === 'A') this.heard.push(contentOf(bytes));
    if (type === 'S' || type === 'A') return null;
    if (type === 'E' || type === 'N') return `${type}${field('C')}@${field('P')}`;
    if (type === 'D') return `(${rowOf(bytes, 0)})`;
    if (type === 't') return `t${bytes.readInt16BE(5)}`;
    if (type !== 'Z') return type === 'C' ? first : type;
    this.isIdle = first === 'I';
    return `Z${first} ${this.#reported.get('TimeZone')} ${this.#reported.get('application_name')}`;
  }
}

describe.skipIf(!hasPostgres)(`pipelines beside plain PostgreSQL${needsPostgres}`, () => {
  let primary: RealServer;
  let servers: TestServers;
  let door: PostgresDoor;
  /** What `LEFT` says in a new session. */
  let clean: string;
  const clients: RawClient[] = [];
  const notifiers = new Map<string, RawClient>();

  beforeAll(async () => {
    primary = await RealServer.primary(1);
    primary.sql(`CREATE ROLE low; CREATE DATABASE ${DYNAMIC}; CREATE DATABASE ${PLAIN}`);
    for (const database of ['postgres', DYNAMIC, PLAIN]) {
      primary.sql(SCHEMA, database);
      notifiers.set(database, await RawClient.open(primary.socketPath, { database }));
    }
    primary.sql(
      "CREATE FUNCTION public.run(sql text) RETURNS void LANGUAGE plpgsql AS 'BEGIN EXECUTE sql; END'",
      DYNAMIC,
    );
    servers = new TestServers([primary]);
    // With one backend, the next client gets whatever the last one has left.
    door = await startGateway(servers, { authentication: false, limits: { pool_max: 1, wait_ms: 60_000 } });
    clean = await (await open(primary.socketPath)).value(LEFT);
  });

  afterEach(() => {
    for (const client of clients.splice(0)) client.close();
  });

  afterAll(async () => {
    for (const notifier of notifiers.values()) notifier.close();
    await door?.stop();
    await servers?.stop();
  });

  async function open(port: number | string, parameters: Record<string, string> = {}): Promise<RawClient> {
    const client = await RawClient.open(port, parameters);
    clients.push(client);
    return client;
  }

  /** The same session through the gateway and without it. */
  async function openBoth(mode: string, settings: Record<string, string>) {
    const ours = new Witness(await open(door.port, { ...settings, 'folkmoot.pool_mode': mode }));
    const plain = new Witness(await open(primary.socketPath, { ...settings, database: PLAIN }));
    const { database = 'postgres' } = settings;
    const compare = async (packet: Buffer, context: string): Promise<void> => {
      const expected = await plain.askAll(packet);
      // A hang is told with what has led to it.
      const timer = setTimeout(() => ours.client.close(), HANG_MS);
      const answers = await ours.ask(packet, expected.length).catch(String);
      clearTimeout(timer);
      expect(answers, context).toEqual(expected);
    };
    const compareHeard = async (context: string): Promise<void> => {
      for (const each of [database, PLAIN]) await notifiers.get(each)?.ask(query('NOTIFY a; NOTIFY b'));
      await new Promise<void>((resolve) => door.first.listeners.flush(database, resolve));
      // A backend sends its notifications before it answers.
      for (const witness of [ours, plain]) await witness.askAll();
      expect(ours.heard.splice(0).sort(), context).toEqual(plain.heard.splice(0).sort());
    };
    return { ours, plain, compare, compareHeard };
  }

  /** Whether the backend has gone back to its pool, once its session has settled. */
  async function isFree(): Promise<boolean> {
    for (;;) {
      const connections = [...door.first.pools.values()].flatMap((pool) => [...pool.connections]);
      const phases = connections.flatMap(({ served }) => (served as ClientSession | null)?.machine.phase ?? []);
      if (!phases.includes('settling')) return phases.length === 0;
      await new Promise(setImmediate);
    }
  }

  test('random sessions agree, and leave nothing to the next client', {
    timeout: 120_000 + 500 * SESSIONS,
  }, async () => {
    const neighbours = new Map<string, RawClient>();
    for (const database of ['postgres', DYNAMIC]) neighbours.set(database, await open(door.port, { database }));
    for (let seed = SEED; seed < SEED + SESSIONS; seed += 1) {
      const prng = new Prng(seed);
      const database = prng.chance(0.1) ? DYNAMIC : 'postgres';
      const neighbour = neighbours.get(database) as RawClient;
      const mode = prng.chance(0.25) ? 'session' : 'transaction';
      const settings = { ...START_SETTINGS[prng.below(START_SETTINGS.length)], database };
      const { plain, compare, compareHeard } = await openBoth(mode, settings);
      const pipelines = new RandomPipelines(prng);
      let log = `seed ${seed}, ${mode} pooling, ${JSON.stringify(settings)}`;
      for (let left = 2 + prng.below(5); left > 0; left -= 1) {
        const { bytes, text } = pipelines.packet();
        log += `\n${text}`;
        await compare(bytes, log);
        if (!plain.isIdle) continue;
        if (prng.chance(0.5) && (await isFree())) {
          log += '\nthe neighbour takes the backend';
          // Without its statements, the session finds what it would on another backend.
          expect(await neighbour.value(prng.chance(0.5) ? LEFT : `${LEFT}; DEALLOCATE ALL`), log).toBe(clean);
        }
        if (prng.chance(0.5)) await compareHeard(log);
      }
      if (prng.chance(0.5)) {
        const names = ['', 's', 't'].flatMap((name) => [describeStatement(name), sync]);
        await compare(Buffer.concat([...names, query('ROLLBACK'), query(STATE)]), `${log}\nat the end`);
        await compareHeard(log);
      }
      for (const client of clients.splice(-2)) client.close();
      expect(await neighbour.value(LEFT), `${log}\nafter it has gone`).toBe(clean);
    }
  });

  describe.each(MODES)('with %s pooling', (mode) => {
    test.each<[string, Buffer[]]>([
      ['in the next request', [query('RESET ALL'), run(STATE), sync]],
      ['before the same Sync', [run('RESET ALL'), run(STATE), sync]],
      ['in the same text', [query(`SELECT 'é'; RESET ALL; ${STATE}; RESET TimeZone -- end\n; SELECT nothing`)]],
      [
        'in a transaction that has no snapshot yet',
        [query(`BEGIN; RESET ALL; SET TRANSACTION ISOLATION LEVEL SERIALIZABLE; ${STATE}`)],
      ],
      [
        'as Npgsql sends it, after a change of role',
        [
          query('SET ROLE low'),
          query('SET SESSION AUTHORIZATION DEFAULT;RESET ALL;CLOSE ALL;UNLISTEN *'),
          run(STATE),
          sync,
        ],
      ],
      ['twice in a text that fails', [query("SELECT 'é'; RESET ALL; SELECT 'üü'; RESET ALL; SELECT 'à', nothing")]],
      ['behind DISCARD ALL and an error', [run('DISCARD ALL'), run(STATE), run('SELECT 1 / 0'), sync, query(STATE)]],
    ])('the settings of the connection string are back after a reset: %s', async (name, packet) => {
      await (await openBoth(mode, NORTH)).compare(Buffer.concat(packet), name);
    });

    test('nothing is put into a string that only seems to have a RESET', async () => {
      const packet = [query('SET standard_conforming_strings = off'), query("SELECT 'a\\'; RESET ALL; --'")];
      await (await openBoth(mode, NORTH)).compare(Buffer.concat(packet), 'the string');
    });

    test('RESET brings back a setting that needs a right, and does not fail for a role without it', async () => {
      const { compare } = await openBoth(mode, { session_replication_role: 'replica' });
      const show = query('SHOW session_replication_role');
      await compare(Buffer.concat([query('RESET ALL'), show, query('SET ROLE low; RESET ALL')]), 'as another role');
      await compare(show, 'afterwards');
    });

    test('a RESET takes no snapshot for a setting that needs a right', async () => {
      const { compare } = await openBoth(mode, { session_replication_role: 'replica' });
      await compare(query('RESET ALL; BEGIN ISOLATION LEVEL SERIALIZABLE; SHOW session_replication_role; END'), '');
    });

    test('a RESET takes no snapshot for a value that is not ASCII', async () => {
      const { compare } = await openBoth(mode, { 'app.tenant': "zoë's \\ 🦉", search_path: 'Östlich, north' });
      await compare(query(`RESET app.tenant; BEGIN ISOLATION LEVEL SERIALIZABLE; ${STATE}; END`), 'a text');
      await compare(query('RESET ALL; BEGIN ISOLATION LEVEL SERIALIZABLE; TABLE place; END'), 'a list');
    });

    test('a notice of the commit is told when a RESET ends the query', async () => {
      await (await openBoth(mode, NORTH)).compare(query('INSERT INTO public.noticed DEFAULT VALUES; RESET ALL'), '');
    });

    test('a CopyDone without a copy keeps nothing waiting', async () => {
      const { compare } = await openBoth(mode, NORTH);
      for (const sql of ['SELECT 1', 'DISCARD ALL'])
        await compare(Buffer.concat([run(sql), message(Client.copyDone), query(`${STATE}; ${STATE}`)]), sql);
    });

    test('what follows DISCARD ALL before the same Sync stays with its client', async () => {
      const { ours, compare } = await openBoth(mode, {});
      const texts = ['DISCARD ALL', "SET app.tenant = '44'", 'CREATE TEMP TABLE mine ()', 'SET ROLE low'];
      await compare(Buffer.concat([...texts.map(run), parse('s', STATE), sync]), 'the pipeline');
      await compare(Buffer.concat([bind('s'), execute, sync]), 'its statement');
      ours.client.close();
      expect(await (await open(door.port)).value(LEFT)).toBe(clean);
    });
  });

  test.each<[string, Buffer[]]>([
    ['an UNLISTEN before a rollback', [query('UNLISTEN *'), query('BEGIN'), query('ROLLBACK')]],
    ['an UNLISTEN behind an error', [query('SELECT 1 / 0'), query('UNLISTEN a')]],
    [
      'an UNLISTEN before a savepoint',
      [query('BEGIN; UNLISTEN a; SAVEPOINT x; UNLISTEN b'), query('ROLLBACK TO x'), query('END')],
    ],
    ['an UNLISTEN between notifications', [query("NOTIFY a, '1'"), query("UNLISTEN a; NOTIFY a, '2'")]],
    ['a Close that is passed over', [run('SELECT 1 / 0'), closeStatement('s'), sync]],
    ['a DEALLOCATE that is passed over', [query('SELECT 1 / 0; DEALLOCATE s')]],
    ['a DEALLOCATE without a Sync before it', [run('UNLISTEN a'), query('DEALLOCATE s; SELECT 1 / 0'), sync]],
    ['a DISCARD ALL behind an error', [query('SELECT 1 / 0'), query('DISCARD ALL')]],
  ])('channels and statements are as in PostgreSQL after %s', async (name, packet) => {
    const { compare, compareHeard } = await openBoth('transaction', {});
    await compare(Buffer.concat([query('LISTEN a; LISTEN b'), parse('s', 'SELECT 1'), sync]), 'before');
    await compare(Buffer.concat(packet), name);
    await compare(Buffer.concat([bind('s'), execute, sync]), 'its statement');
    await compareHeard('its channels');
  });

  test.each([
    ['a function', DYNAMIC, "SELECT run('PREP' || 'ARE hidden AS SELECT 1')"],
    ['a block', 'postgres', "DO $$BEGIN EXECUTE 'PREP' || 'ARE hidden AS SELECT 1'; END$$"],
  ])('a statement that %s has prepared from given text does not reach the next client', async (_, database, sql) => {
    const [one, other] = [await open(door.port, { database }), await open(door.port, { database })];
    await other.ask(parse('mine', 'SELECT 1'), sync);
    expect(await one.ask(query(sql))).toMatch(/CZ$/);
    one.close();
    expect(await other.ask(query('EXECUTE hidden'))).toBe('E26000 Z');
    expect(await other.ask(bind('mine'), execute, sync)).toBe('2DCZ');
  });

  test.each<[string, Buffer]>([
    ['one query', query('RESET ALL;'.repeat(2_000))],
    [
      'a pipeline',
      Buffer.concat([
        parse('s', 'RESET ALL'),
        ...Array(2_000)
          .fill([bind('s'), execute])
          .flat(),
        sync,
      ]),
    ],
  ])('what the gateway adds to many RESETs in %s is bounded', async (_, packet) => {
    const value = 'x'.repeat(8_000);
    const [holder, client] = [await open(primary.socketPath), await open(door.port, { 'app.long': value })];
    await holder.ask(query('SELECT pg_advisory_lock(2)'));
    // The backend reads nothing while it waits, so all that is sent to it stays in the gateway.
    client.send(query('SELECT pg_advisory_xact_lock(2)'), packet);
    await expect.poll(() => holder.value('SELECT count(*) FROM pg_locks WHERE NOT granted')).toBe('1');
    const connections = [...door.first.pools.values()].flatMap((pool) => [...pool.connections]);
    const unsentBytes = Math.max(...connections.map(({ stream }) => stream.writableLength));
    holder.close();
    expect(await client.askAll(2)).not.toContain('E');
    expect(await client.value('SHOW app.long')).toBe(value);
    expect(unsentBytes).toBeLessThan(4_000_000);
  });

  test('the gateway knows which settings need a right', () => {
    const namesWith = (context: string): string[] =>
      primary.sql(`SELECT lower(name) FROM pg_settings WHERE context = '${context}'`).split('\n');
    expect(namesWith('superuser').filter((name) => !NEEDS_RIGHT.test(name))).toEqual([]);
    expect(namesWith('user').filter((name) => NEEDS_RIGHT.test(name))).toEqual([]);
  });
});
