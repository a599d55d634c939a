import { connect } from 'node:net';
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import type { PostgresDoor } from '../../src/doors/postgres/door.ts';
import { startGateway, TestNodes } from '../../src/doors/postgres/gateway.test-support.ts';
import { PoolFunctions } from '../../src/doors/postgres/pool/pool-functions.ts';
import { Client } from '../../src/doors/postgres/protocol/codes.ts';
import { cancelRequest, message } from '../../src/doors/postgres/protocol/messages.ts';
import {
  ask,
  bind,
  execute,
  flush,
  describe as letters,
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

function cancel(port: number, client: RawClient): Promise<void> {
  return new Promise((resolve) => {
    const socket = connect({ port, host: '127.0.0.1' }, () =>
      socket.write(cancelRequest(client.processId, client.key)),
    );
    socket.resume();
    socket.on('close', () => resolve());
  });
}

async function until(condition: () => boolean | Promise<boolean>): Promise<void> {
  while (!(await condition())) await new Promise((resolve) => setImmediate(resolve));
}

describe.skipIf(!hasPostgres)(`when the servers change, a client${needsPostgres}`, () => {
  let primary: RealServer;
  let standby: RealServer;
  let servers: TestServers;
  let door: PostgresDoor;
  /** Its clients wait as long as a test takes, so their waiting cannot pass unseen. */
  let other: PostgresDoor;
  const clients: RawClient[] = [];

  beforeAll(async () => {
    primary = await RealServer.primary(1);
    standby = await RealServer.standby(2, primary);
    servers = new TestServers([primary, standby]);
    const nodes = new TestNodes([1, 2]);
    const limits = { wait_ms: 1_500, replay_ms: 1_000 };
    door = await startGateway(servers, { authentication: false, router: nodes.router(1), limits });
    other = await startGateway(servers, {
      authentication: false,
      router: nodes.router(2),
      limits: { wait_ms: 300_000 },
    });
  });

  afterEach(() => {
    for (const client of clients.splice(0)) client.close();
    servers.set('serving', { primary: 1, down: [] });
  });

  afterAll(async () => {
    await door?.stop();
    await other?.stop();
    await servers?.stop();
  });

  async function open(port = door.port, parameters: Record<string, string> = {}): Promise<RawClient> {
    const client = await RawClient.open(port, parameters);
    clients.push(client);
    return client;
  }

  test('at a switch-over waits with new transactions, ends those that are open, and sees no error', async () => {
    const [open1, idle] = await Promise.all([open(), open()]);
    await open1.ask(ask('BEGIN'));
    servers.set('switching');
    let left = -1;
    const quiesced = door.quiesce(5_000).then((running) => {
      left = running;
    });
    let isAnswered = false;
    const waiting = idle.ask(ask('SELECT 1')).then((answer) => {
      isAnswered = true;
      return answer;
    });
    expect(await open1.value('SELECT 7')).toBe('7');
    expect(left).toBe(-1);
    expect(await open1.ask(ask('COMMIT'))).toBe('CZ');
    await quiesced;
    expect(left).toBe(0);
    expect(isAnswered).toBe(false);
    servers.set('serving', { epoch: 2 });
    expect(await waiting).toBe('TDCZ');
    expect(await open1.ask(ask('SELECT 1'))).toBe('TDCZ');
  });

  test('finds connections when the new primary serves, one for each that waits, and is served only then', async () => {
    const sessions = await Promise.all([open(other.port), open(other.port), open(other.port)]);
    servers.set('failing-over', { primary: 0, epoch: 3 });
    const answers = sessions.map((session) => session.ask(ask('SELECT pg_backend_pid()')));
    const states = (): string => {
      const [row] = other.poolRows().filter(({ port }) => port === 'primary');
      return `${row?.clientsWaiting} wait, ${row?.servers} connections, ${row?.serversIdle} free`;
    };
    await until(() => states() === '3 wait, 0 connections, 0 free');
    servers.set('failing-over', { primary: 0, upcoming: 1, epoch: 3 });
    // No more than two: each costs the new primary a process while it opens.
    await until(() => /^3 wait, (\d) connections, \1 free$/.test(states()) && !states().includes(' 0 '));
    expect(states()).toBe('3 wait, 2 connections, 2 free');
    servers.set('serving', { primary: 1, epoch: 3 });
    expect(states()).toMatch(/^1 wait/);
    expect(await Promise.all(answers)).toEqual(['TDCZ', 'TDCZ', 'TDCZ']);
  });

  test('that logs in anew is admitted by the upcoming primary, and few backends start at once', async () => {
    primary.sql('CREATE ROLE "returning" LOGIN');
    await open(other.port, { user: 'returning' });
    servers.set('failing-over', { primary: 0, upcoming: 1, epoch: 4 });
    const logins = Array.from({ length: 12 }, () => open(other.port, { user: 'returning', database: 'template1' }));
    const row = () => other.poolRows().find(({ database }) => database === 'template1');
    try {
      await expect.poll(row, { timeout: 20_000 }).toMatchObject({ clientsWaiting: 12, serversIdle: 2 });
    } finally {
      servers.set('serving', { primary: 1, epoch: 4 });
    }
    const sessions = await Promise.all(logins);
    await expect.poll(() => row()?.servers === row()?.serversIdle, { timeout: 20_000 }).toBe(true);
    other.renewConnections();
    primary.signal('SIGSTOP');
    const answers = sessions.map((session) => session.ask(ask('SELECT 1')));
    try {
      await expect.poll(row, { timeout: 20_000 }).toMatchObject({ clientsWaiting: 12, servers: 2 });
    } finally {
      primary.signal('SIGCONT');
    }
    await Promise.all(answers);
  });

  test('gives up waiting for a primary with 57P03 and its reason, and the session goes on', async () => {
    const client = await open();
    servers.set('failing-over', { primary: 0, reason: 'two of three nodes are needed' });
    client.send(ask('SELECT 1'));
    const [error] = await client.until('Z');
    expect(error?.bytes.toString()).toContain('C57P03');
    expect(error?.bytes.toString()).toContain('two of three nodes are needed');
    servers.set('serving', { primary: 1 });
    expect(await client.ask(ask('SELECT 1'))).toBe('TDCZ');
  });

  test('is not led to a standby by a view that is out of date', async () => {
    const client = await open();
    servers.set('serving', { epoch: 7, primary: 2 });
    client.send(ask('SELECT pg_is_in_recovery()'));
    expect(letters((await client.until('Z'))[0] as never)).toBe('E53300 ');
    servers.set('serving', { epoch: 8, primary: 1 });
    expect(await client.value('SELECT pg_is_in_recovery()')).toBe('f');
  });

  test('in a transaction that cannot have committed is told 57P01, else 08007', async () => {
    const [resting, running, committing, idle] = await Promise.all([open(), open(), open(), open()]);
    await idle.ask(ask('SELECT 1'));
    await resting.ask(ask('BEGIN'));
    await running.ask(ask('BEGIN'));
    running.send(ask('SELECT pg_sleep(60)'));
    committing.send(ask('SELECT pg_sleep(60)'));
    const sleepers = "SELECT count(*) FROM pg_stat_activity WHERE query = 'SELECT pg_sleep(60)' AND state = 'active'";
    await until(() => primary.sql(sleepers) === '2');
    servers.set('serving', { epoch: 10 });
    expect((await resting.ended()).map(letters)).toEqual(['E57P01 ']);
    expect((await running.ended()).map(letters).join('')).toMatch(/^T?E57P01 $/);
    expect((await committing.ended()).map(letters).join('')).toMatch(/^T?E08007 $/);
    expect(await idle.ask(ask('SELECT 1'))).toBe('TDCZ');
    primary.sql(
      "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE query = 'SELECT pg_sleep(60)' AND pid <> pg_backend_pid()",
    );
  });

  test('gets PostgreSQL\u2019s own last words where there are some', async () => {
    const client = await open();
    client.send(ask('SELECT pg_sleep(60) /* last words */'));
    const find = "SELECT pid FROM pg_stat_activity WHERE query LIKE '%last words%' AND pid <> pg_backend_pid()";
    await until(() => primary.sql(find) !== '');
    primary.sql(`SELECT pg_terminate_backend((${find}))`);
    expect((await client.ended()).map(letters).join('')).toMatch(/^T?E57P01 $/);
  });

  test('can cancel a statement, from any node, and nobody else\u2019s', async () => {
    for (const port of [door.port, other.port]) {
      const client = await open();
      client.send(ask('SELECT pg_sleep(60) /* to cancel */'));
      await until(
        () =>
          primary.sql(
            "SELECT count(*) FROM pg_stat_activity WHERE query LIKE '%to cancel%' AND pid <> pg_backend_pid()",
          ) === '1',
      );
      await cancel(port, client);
      expect((await client.until('Z')).map(letters).join('')).toMatch(/^T?E57014 Z$/);
      await cancel(port, client);
      expect(await client.ask(ask('SELECT 1'))).toBe('TDCZ');
      const { key } = client;
      client.key = Buffer.alloc(key.length);
      await cancel(port, client);
      expect(await client.ask(ask('SELECT 1'))).toBe('TDCZ');
    }
  });

  test('can cancel a statement that still waits', async () => {
    const client = await open(other.port);
    servers.set('switching');
    client.send(ask('SELECT 1'));
    await until(() => other.poolRows().some(({ clientsWaiting }) => clientsWaiting === 1));
    await cancel(other.port, client);
    expect((await client.until('Z')).map(letters).join('')).toBe('E57014 Z');
  });

  test('whose commit was cancelled while it waited for standbys is told that the outcome is unknown', async () => {
    primary.sql('CREATE TABLE alone (a int)');
    primary.sql("ALTER SYSTEM SET synchronous_standby_names = 'nobody'");
    primary.sql('SELECT pg_reload_conf()');
    const waiting = (count: number): Promise<void> =>
      until(() => primary.sql("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'SyncRep'") === String(count));
    let count = 0;
    try {
      for (const statement of [
        [ask('INSERT INTO alone VALUES (1)')],
        [parse('', 'INSERT INTO alone VALUES (2)'), bind(''), execute, sync],
      ]) {
        const client = await open();
        client.send(...statement);
        count += 1;
        await waiting(count);
        await cancel(door.port, client);
        const said = (await client.ended()).map(letters).join('');
        expect(said).toMatch(/^(12C)?E08007 $/);
        // Nobody reads what no standby has.
        expect(primary.sql('SELECT count(*) FROM alone')).toBe('0');
      }
      const ended = await open();
      ended.send(ask('INSERT INTO alone VALUES (3)'));
      await waiting(3);
      primary.sql("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep'");
      expect((await ended.ended()).map(letters).join('')).toBe('E08007 ');
      const silent = await open(door.port, { client_min_messages: 'error' });
      silent.send(ask('INSERT INTO alone VALUES (4)'));
      await waiting(1);
      await cancel(door.port, silent);
      expect((await silent.ended()).map(letters).join('')).toBe('E08007 ');
    } finally {
      primary.sql('ALTER SYSTEM RESET synchronous_standby_names');
      primary.sql('SELECT pg_reload_conf()');
    }
    expect(primary.sql('SELECT count(*) FROM alone')).toBe('4');
  });

  test('with a standby of its own reads what was acknowledged before, in each transaction', async () => {
    primary.sql('CREATE TABLE kept_read (a int)');
    const reader = await open(door.readPort, { options: '-c folkmoot.pool_mode=session' });
    const writer = await open();
    expect(await reader.value('SELECT pg_is_in_recovery()::text')).toBe('true');
    for (let i = 1; i <= 3; i += 1) {
      standby.sql('SELECT pg_wal_replay_pause()');
      await writer.ask(ask(`INSERT INTO kept_read VALUES (${i})`));
      const read = reader.value('SELECT max(a) FROM kept_read');
      // Time enough for an answer that does not wait.
      for (let turn = 0; turn < 20; turn += 1) await writer.value('SELECT 1');
      standby.sql('SELECT pg_wal_replay_resume()');
      expect(await read).toBe(String(i));
    }
  });

  test.each(['SELECT; COMMIT; BEGIN', 'SET LOCAL work_mem = 100'])(
    'in a transaction on a standby, after %s, reads what was acknowledged',
    async (sql) => {
      primary.sql('DROP TABLE IF EXISTS each_read; CREATE TABLE each_read (a int)');
      const [reader, writer] = [await open(other.readPort), await open()];
      await until(async () => (await reader.value('SELECT pg_is_in_recovery()::text')) === 'true');
      await reader.ask(ask('BEGIN ISOLATION LEVEL REPEATABLE READ'));
      await reader.ask(ask(sql));
      standby.sql('SELECT pg_wal_replay_pause()');
      await writer.ask(ask('INSERT INTO each_read VALUES (1)'));
      const read = reader.value('SELECT count(*) FROM each_read');
      // Time enough for an answer that does not wait.
      for (let turn = 0; turn < 20; turn += 1) await writer.value('SELECT 1');
      standby.sql('SELECT pg_wal_replay_resume()');
      expect(await read).toBe('1');
    },
  );

  test('waits for no replay in a transaction with one snapshot, nor at its end', async () => {
    const [repeatable, committed] = [await open(door.readPort), await open(door.readPort)];
    await repeatable.ask(parse('', 'BEGIN ISOLATION LEVEL REPEATABLE READ'), bind(''), execute, sync);
    await repeatable.value('SELECT 1');
    await committed.ask(ask('BEGIN'));
    standby.sql('SELECT pg_wal_replay_pause()');
    try {
      primary.sql('CREATE TABLE not_replayed ()');
      expect(await repeatable.value('SELECT pg_is_in_recovery()::text')).toBe('true');
      expect(await committed.ask(ask('SAVEPOINT a; RELEASE a'))).toBe('CCZ');
      expect(await committed.ask(parse('end', 'COMMIT'), bind('end'), execute, sync)).toBe('12CZ');
    } finally {
      standby.sql('SELECT pg_wal_replay_resume()');
    }
  });

  const READS = [
    ['query', [ask('SELECT 1')]],
    ['prepared statement', [parse('', 'SELECT 1'), bind(''), execute, sync]],
  ] as const;

  test.each(READS)(
    'whose lock stops the replay gets 40001 for its next %s, and can begin again',
    async (_, messages) => {
      primary.sql('CREATE TABLE IF NOT EXISTS locked ()');
      const reader = await open(door.readPort);
      await until(async () => (await reader.value('SELECT pg_is_in_recovery()::text')) === 'true');
      await reader.ask(ask('BEGIN; TABLE locked'));
      primary.sql('TRUNCATE locked');
      const { readsOnPrimary } = door.statistics;
      expect(await reader.ask(...messages)).toBe('E40001 Z');
      // It was not given up for late.
      expect(door.statistics.readsOnPrimary).toBe(readsOnPrimary);
      expect(await reader.ask(ask('SELECT 1'))).toBe('E25P02 Z');
      expect(await reader.value('ROLLBACK; SELECT count(*) FROM locked')).toBe('0');
    },
  );

  test.each(READS)('can cancel a %s that waits for the replay', async (_, messages) => {
    const reader = await open(door.readPort);
    await reader.ask(ask('BEGIN'));
    standby.sql('SELECT pg_wal_replay_pause()');
    try {
      primary.sql('CREATE TABLE waited_for (); DROP TABLE waited_for');
      const { bytesIn, refused } = door.statistics;
      const answer = reader.ask(...messages);
      await until(() => door.statistics.bytesIn > bytesIn);
      await cancel(door.port, reader);
      expect(await answer).toBe('E57014 Z');
      // The rest of the request has not waited for its own timeout.
      expect(door.statistics.refused).toBe(refused + 1);
    } finally {
      standby.sql('SELECT pg_wal_replay_resume()');
    }
  });

  test('can cancel a Bind that waits for the replay behind the Parse of a named statement', async () => {
    const reader = await open(door.readPort);
    await until(async () => (await reader.value('SELECT pg_is_in_recovery()::text')) === 'true');
    reader.send(parse('kept', 'SELECT 1'), flush);
    await reader.until('1');
    standby.sql('SELECT pg_wal_replay_pause()');
    try {
      primary.sql('CREATE TABLE waited_for (); DROP TABLE waited_for');
      const { bytesIn } = door.statistics;
      const answer = reader.ask(bind('kept'), execute, sync);
      await until(() => door.statistics.bytesIn > bytesIn);
      await cancel(door.port, reader);
      expect(await answer).toBe('E57014 Z');
    } finally {
      standby.sql('SELECT pg_wal_replay_resume()');
    }
    expect(await reader.value('SELECT 2')).toBe('2');
  });

  test('makes no tablespace that would end a standby', async () => {
    const client = await open();
    for (const [folder, problem] of [
      ['/nowhere/at/all', 'has no such folder'],
      [primary.folder, 'two servers would have the same folder'],
    ] as const) {
      const sql = `CREATE TABLESPACE elsewhere LOCATION '${folder}'`;
      client.send(ask(sql));
      const error = (await client.until('Z')).at(-2)?.bytes.toString() ?? '';
      expect(error).toContain(problem);
      expect(await client.ask(parse('', sql), bind(''), execute, sync)).toBe('12E55000 Z');
    }
    expect(await client.ask(ask('SELECT 1'))).toBe('TDCZ');
  });

  test.each([
    ['with Terminate', message(Client.terminate)],
    ['without a word', Buffer.alloc(0)],
  ])('has the backend of a reader that has left %s while functions were surveyed there', async (_, lastWords) => {
    const isDue = vi.spyOn(PoolFunctions.prototype, 'isDue', 'get').mockReturnValue(true);
    onTestFinished(() => isDue.mockRestore());
    // A pool opens a connection for whoever comes while the others are still being cleaned.
    const isAtRest = (): boolean =>
      door.poolRows().every((row) => row.port !== 'read' || (row.clients === 0 && row.serversIdle === row.servers));
    const backends = new Set<string>();
    for (let i = 0; i < 10; i += 1) {
      await until(isAtRest);
      const client = await open(door.readPort, { application_name: `reader ${i}` });
      backends.add(await client.value('SELECT pg_backend_pid()'));
      client.socket.end(lastWords);
    }
    // The primary serves a read for which the standby is late.
    expect(backends.size).toBeLessThanOrEqual(2);
  });

  test('on the port for reading reads a standby, never older than what was acknowledged before', async () => {
    primary.sql('CREATE TABLE seen (a int)');
    const [writer, reader] = await Promise.all([open(), open(door.readPort)]);
    for (let i = 1; i <= 50; i += 1) {
      await writer.ask(ask(`INSERT INTO seen VALUES (${i})`));
      expect(await reader.value('SELECT max(a) FROM seen')).toBe(String(i));
    }
    expect(await reader.value('SELECT pg_is_in_recovery()::text')).toBe('true');
    expect(await reader.ask(ask('INSERT INTO seen VALUES (0)'))).toBe('E25006 Z');
    expect(door.statistics.standbyTransactions).toBeGreaterThan(40);
  });

  test('on the port for reading is not held up by an open transaction whose log is flushed in part', async () => {
    primary.sql('CREATE TABLE wide (a text); ALTER TABLE wide ALTER a SET STORAGE EXTERNAL');
    const [writer, reader] = await Promise.all([
      open(),
      open(other.readPort, { options: '-c folkmoot.pool_mode=session' }),
    ]);
    const before = primary.sql('SELECT pg_current_wal_insert_lsn()');
    await writer.ask(ask("BEGIN; INSERT INTO wide VALUES (repeat('x', 100000))"));
    // The WAL writer flushes whole pages.
    await until(() => primary.sql(`SELECT pg_current_wal_flush_lsn() > '${before}'::pg_lsn + 50000`) === 't');
    // Otherwise the read waits until this process logs the running transactions, which it does every 15 s.
    const writerOfLog = Number(
      primary.sql("SELECT pid FROM pg_stat_activity WHERE backend_type = 'background writer'"),
    );
    process.kill(writerOfLog, 'SIGSTOP');
    try {
      expect(await reader.value('SELECT pg_is_in_recovery()::text')).toBe('true');
    } finally {
      process.kill(writerOfLog, 'SIGCONT');
    }
  }, 60_000);

  test('on the port for reading goes to the primary when the standby does not follow, and cannot write there', async () => {
    const reader = await open(door.readPort);
    const writer = await open();
    // Stale reads, too, need a standby that has what the primary had when the gateway started.
    await until(
      () => standby.sql(`SELECT pg_last_wal_replay_lsn() - '0/0' >= ${door.first.revocations.floor}`) === 't',
    );
    await reader.value('SELECT 1');
    standby.sql('SELECT pg_wal_replay_pause()');
    try {
      await writer.ask(ask('CREATE TABLE paused AS SELECT 5 AS a'));
      expect(await reader.value('SELECT a FROM paused')).toBe('5');
      expect(await reader.value('SELECT pg_is_in_recovery()::text')).toBe('false');
      expect(await reader.ask(ask('DELETE FROM paused'))).toBe('E25006 Z');
      const relaxed = await open(door.readPort, { options: '-c folkmoot.causal_reads=off' });
      expect(await relaxed.ask(ask('SELECT a FROM paused'))).toBe('E42P01 Z');
    } finally {
      standby.sql('SELECT pg_wal_replay_resume()');
    }
    servers.set('serving', { down: [2] });
    expect(await reader.value('SELECT a FROM paused')).toBe('5');
  });

  test('whose read was cancelled while a server was looked for reads anew, and only once', async () => {
    const [reader, writer] = await Promise.all([open(door.readPort, { database: 'template1' }), open()]);
    standby.sql('SELECT pg_wal_replay_pause()');
    try {
      await writer.ask(ask('CREATE TABLE unread (a int)'));
      for (let i = 0; i < 10; i += 1) {
        const { bytesIn } = door.statistics;
        reader.send(ask('SELECT 1'));
        await until(() => door.statistics.bytesIn > bytesIn);
        await cancel(door.port, reader);
        expect((await reader.until('Z')).map(letters).join('')).toBe('E57014 Z');
      }
      expect(await reader.value('SELECT 2')).toBe('2');
      expect(await reader.value('SELECT 3')).toBe('3');
    } finally {
      standby.sql('SELECT pg_wal_replay_resume()');
    }
  });

  test('is not kept by a standby or a primary that is frozen, once that is known', async () => {
    const [reader, writer] = await Promise.all([open(door.readPort), open()]);
    expect(await reader.value('SELECT pg_is_in_recovery()::text')).toBe('true');
    const freeze = (server: RealServer, name: NodeJS.Signals): void => {
      // The processes that serve, too.
      const pids = server.backends();
      server.signal(name);
      for (const pid of pids) process.kill(pid, name);
    };
    freeze(standby, 'SIGSTOP');
    try {
      await writer.ask(ask('CREATE TABLE frozen AS SELECT 6 AS a'));
      servers.set('serving', { down: [2] });
      expect(await reader.value('SELECT a FROM frozen')).toBe('6');
    } finally {
      freeze(standby, 'SIGCONT');
    }
    servers.set('serving', { down: [] });
    expect(await reader.value('SELECT a FROM frozen')).toBe('6');
  });

  test('LISTENs without a connection of its own', async () => {
    const [listener, notifier] = await Promise.all([open(), open()]);
    expect(await listener.ask(ask('LISTEN "News"; LISTEN plain'))).toBe('CCZ');
    expect(await listener.ask(ask('BEGIN'))).toBe('CZ');
    expect(await listener.ask(ask('LISTEN never'))).toBe('CZ');
    expect(await listener.ask(ask('ROLLBACK'))).toBe('CZ');
    expect(door.poolRows()[0]).toMatchObject({ clientsPinned: 0 });
    await notifier.ask(ask(`NOTIFY never, 'x'; NOTIFY "News", 'hello'`));
    const [first] = await listener.until('A');
    expect(first?.bytes.toString('utf8', 9)).toBe('News\0hello\0');
    expect(await listener.ask(ask('LISTEN again'))).toBe('CZ');
    await notifier.ask(ask("NOTIFY plain, 'there'"));
    expect((await listener.until('A')).at(-1)?.bytes.toString('utf8', 9)).toBe('plain\0there\0');
    expect(await listener.ask(ask('UNLISTEN plain'))).toBe('CZ');
    await notifier.ask(ask("NOTIFY plain, 'lost'; NOTIFY again, 'last'"));
    expect((await listener.until('A')).at(-1)?.bytes.toString('utf8', 9)).toBe('again\0last\0');
  });
});
