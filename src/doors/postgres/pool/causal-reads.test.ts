import { expect, test } from 'vitest';
import type { Clock } from '../../../base/clock.ts';
import { CausalReads } from './causal-reads.ts';
import type { PoolContext } from './pool-context.ts';
import { routesTo } from './routes.test-support.ts';
import type { Rows } from './server-connection.ts';

const questions = new Map<number, (rows: Rows) => void>();

function line() {
  let asked = 0;
  return {
    ask(node: number, _: string, done: (rows: Rows) => void): void {
      asked = node;
      questions.set(node, done);
    },
    close: () => questions.delete(asked),
  };
}

function answer(node: number, lsn: string): void {
  const done = questions.get(node);
  questions.delete(node);
  done?.([[lsn]]);
}

/** A gateway on the primary's node, 1, with the standbys 2 and 3. Its last sweep was at 0 ms. */
function gateway(servers = {}) {
  questions.clear();
  const routes = routesTo([{}, {}]);
  const time = { now_ms: 0 };
  const host = {
    routes,
    servers,
    questions: { line },
    now_ms: 0,
    limits: { replay_ms: 100, wait_ms: 10_000 },
    statistics: { readsOnPrimary: 0 },
  };
  const clock = {
    monotonic_ms: () => time.now_ms,
    after: (_: number, work: () => void) => work(),
    endOfTurn: (work: () => void) => work(),
  };
  const reads = new CausalReads(host as unknown as PoolContext, clock as unknown as Clock);
  const chosen: number[] = [];
  const read = (): void => {
    reads.choose((node) => chosen.push(node), 2, false);
    answer(1, '0/10');
  };
  return { routes, time, reads, chosen, read };
}

test.each([
  [101, 2],
  [200, 1],
])('a read that begins to wait at 99 ms, and still does at %i ms, goes to node %i', (now_ms, node) => {
  const { time, reads, chosen, read } = gateway();
  time.now_ms = 99;
  read();
  time.now_ms = now_ms;
  reads.sweep();
  answer(2, '0/10');
  expect(chosen).toEqual([node]);
});

test.each([
  [4, []],
  [6, [3]],
])('a read whose standby is still behind after %i ms goes to %j, which is known to be current', (now_ms, nodes) => {
  const { routes, time, chosen, read } = gateway();
  routes.noteReplayed(3, 0x10n);
  read();
  time.now_ms = now_ms;
  answer(2, '0/8');
  expect(chosen).toEqual(nodes);
});

test('a read that comes during a question waits for the next, and a former primary is not believed', () => {
  const asked: ((lsn: bigint) => void)[] = [];
  const { routes, reads, chosen, read } = gateway({ askShippedPosition: (done: () => void) => asked.push(done) });
  read();
  read();
  asked[0]?.(0n);
  expect(chosen).toEqual([2]);
  Object.assign(routes.view, { epoch: 2 });
  reads.sweep();
  asked[1]?.(0n);
  expect(chosen).toEqual([2]);
  asked[2]?.(0n);
  expect(chosen).toEqual([2, 2]);
});

test('a position from before a failover is not taken for one of the new history', () => {
  const { routes, read } = gateway();
  read();
  Object.assign(routes.view, { epoch: 2 });
  answer(2, '0/90');
  expect(routes.hasReplayed(2, 0x20n)).toBe(false);
});

test('nor is that of a server which does not follow', () => {
  const { routes, read } = gateway();
  read();
  Object.assign(routes.view.servers[1] as object, { role: 'down' });
  answer(2, '0/90');
  expect(routes.hasReplayed(2, 0x20n)).toBe(false);
});

test('a read that waits during a failover asks the next primary, whose log may be shorter', () => {
  const { routes, reads, chosen, read } = gateway();
  read();
  Object.assign(routes.view, { epoch: 2 });
  reads.sweep();
  answer(1, '0/0');
  expect(chosen).toEqual([2]);
});

test('a read whose standby is late goes nowhere while there is no primary', () => {
  const { routes, time, reads, chosen, read } = gateway();
  read();
  Object.assign(routes.view, { primary: 0, availability: 'failing-over' });
  time.now_ms = 101;
  reads.sweep();
  expect(chosen).toEqual([]);
});

test('standbys are read during a switchover', () => {
  const { routes, chosen, read } = gateway();
  Object.assign(routes.view, { availability: 'switching' });
  read();
  answer(2, '0/10');
  expect(chosen).toEqual([2]);
});
