/** A follower that has found nothing new for a while, and then hangs. The clock advances with each of its sleeps. */
import { expect, test } from 'vitest';
import type { StandbyRecord } from '../../cluster/catalog/standby-record.ts';
import { type FollowerNote, type StoredNote, standbyHealth } from '../../cluster/standby/standby-health.ts';
import type { StateRequest } from '../../cluster/standby/standby-service.ts';
import { FIRST_PRIMARY } from '../../cluster/standby/transitions.ts';
import { PostgresRole } from '../sql/role.ts';
import { Follower } from './follower.ts';
import { StandbyLink } from './standby-link.ts';

const TROUBLE_MS = 5_000;
const END_MS = 200_000;
const POINT = { clusterId: 'east', time_ms: 0, generation: 0 };
const STAGED = { step: { number: 1, isStaged: true, to: POINT }, steps: 1 };
const never = (): Promise<never> => new Promise(() => undefined);
const nextTurn = (): Promise<void> => new Promise((woken) => setImmediate(woken));

/** From `TROUBLE_MS` on, the record has these changes, and `hanging` gets no answer. */
async function healthAfter(hanging: string, changes: object = {}) {
  const first = { ...FIRST_PRIMARY, phase: 'following', point: POINT };
  const stop = new AbortController();
  let now_ms = 0;
  let note: StoredNote | undefined;
  const record = () => (now_ms < TROUBLE_MS ? first : { ...first, ...changes }) as StandbyRecord;
  const hangs = (what: string): boolean => what === hanging && now_ms >= TROUBLE_MS;
  const answers: Record<string, (args: never) => unknown> = {
    'standby-state': (request: StateRequest | null) =>
      hangs('fence') && !request?.isPeek ? never() : { record: record(), note, now_ms },
    'standby-note': (sent: FollowerNote) => {
      note = { ...sent, time_ms: now_ms, failing_ms: null };
    },
    'sql-applied': () => nextTurn().then(() => (hangs('replay') ? 'the log is not replayed yet' : '')),
  };
  const ask = async (name: string, args: never) => ({
    result: hangs(name) ? await never() : ((await answers[name]?.(args)) ?? ''),
  });
  const link = { clusterId: 'west', ask } as never;
  const feed = {
    next: async () => (hangs('target') ? never() : null),
    claim: async () => {},
    promotion: async () => null,
  };
  const shared = { report: () => {}, signal: stop.signal };
  void new Follower({
    ...shared,
    target: 'east',
    delay_ms: 0,
    backupTo: null,
    standby: new StandbyLink(link, new PostgresRole({ ...shared, link })),
    open: async () => ({ feed: feed as never }),
    sleep: nextTurn,
  }).run();
  for (; now_ms < END_MS; now_ms += 500) await nextTurn();
  stop.abort();
  return standbyHealth(record(), note, now_ms);
}

test('a follower that finds nothing new points at the primary', async () => {
  expect(await healthAfter('')).toMatchObject({ state: 'behind', reason: 'the target has no newer restore point' });
});

test.each([
  ['replay', STAGED, 'PostgreSQL to replay a restore point: the log is not replayed yet'],
  ['standby-apply', STAGED, 'the tablets to apply'],
  ['target', {}, 'the target to answer'],
  ['fence', {}, 'all nodes of this cluster'],
  ['sql-promoted', { phase: 'promoting' }, 'the tablets and PostgreSQL to open'],
])('a follower that hangs at %s says so, and advises no promotion', async (hanging, changes, awaited) => {
  const { state, reason, cure } = await healthAfter(hanging, changes);
  expect(reason).toMatch(new RegExp(`has waited 19\\d s for ${awaited}`));
  expect(state).toBe('behind');
  expect(cure).not.toContain('promote');
});
