/** What clients can make the gateway keep is counted at about its real size. */
import { expect, test } from 'vitest';
import { expectCached, expectCounted, retained_bytes, spreadOut } from '../../common/retained.test-support.ts';
import type { Pool } from '../pool/pool.ts';
import { effectsOf } from '../sql/effects.ts';
import type { Effects } from '../sql/statement-effects.ts';
import { learn, type Prepared, PreparedStatements } from './prepared-statements.ts';
import { SessionSettings } from './settings.ts';
import { SettingsReader } from './settings-reader.ts';
import { StatementNames } from './statement-names.ts';

const NO_TYPES = '\0\0';

test.each<[string, number, (index: number) => string]>([
  ['short texts', 30, (i) => `SELECT v FROM t WHERE k = ${i}`],
  ['long texts', 30, (i) => `SELECT ${i} /* ${'x'.repeat(3_000)} */`],
  ['many columns', 5_000, (i) => `SELECT * FROM t WHERE k = ${i}`],
  ['effects', 30, (i) => `SELECT set_config('application.tenant_${i}', $1, false) /* ${'x'.repeat(300)} */`],
])('prepared statements: %s', async (_name, shape_bytes, textOf) => {
  const texts = new PreparedStatements();
  const names = new StatementNames(texts);
  await spreadOut(1_000, (index) => {
    const body = Buffer.from(`${textOf(index)}\0${NO_TYPES}`);
    const prepared = texts.take(body, 0, body.length, effectsOf(body, 0, body.indexOf(0)));
    names.completed(names.change(`s${index}`, prepared, 1));
    learn(prepared, Buffer.from(NO_TYPES), Buffer.allocUnsafe(shape_bytes));
  });
  expect(names.keptBytes / texts.keptBytes).toBeCloseTo(1, 1);
  await expectCounted(
    () => names.keptBytes,
    () => names.end(),
  );
  expect(texts.keptBytes).toBe(0);
});

test('a statement that only a connection still has keeps no text', () => {
  const texts = new PreparedStatements();
  const body = Buffer.from(`SELECT 1\0${NO_TYPES}`);
  const [first, second] = [1, 2].map(() => texts.take(body, 0, body.length, null)) as [Prepared, Prepared];
  texts.drop(first);
  expect(second.text.body).toEqual(body);
  texts.drop(second);
  expect([second.text.body.length, second.text.key]).toEqual([0, '']);
});

test('analyses of statements', async () => {
  await expectCached(() =>
    spreadOut(500, (index) => {
      const text = Buffer.from(`SET application.tenant_${index} = 'a value'`);
      effectsOf(text, 0, text.length);
    }),
  );
});

test('names of custom settings, without the statements that they come from', async () => {
  const reader = new SettingsReader(SessionSettings.none, {} as Pool, Number.POSITIVE_INFINITY);
  await spreadOut(5_000, (index) => {
    const text = Buffer.from(`SET "application.tenant_${index}" = '${'x'.repeat(1_000)}'`);
    reader.note(effectsOf(text, 0, text.length) as Effects);
  });
  await expectCounted(
    () => reader.keptBytes,
    () => reader.discard(),
  );
});

test.each([10, 1_000])('settings with values of %i bytes', async (length) => {
  const reader = new SettingsReader(SessionSettings.none, {} as Pool, Number.POSITIVE_INFINITY);
  const own = (text: string): string => Buffer.from(text).toString();
  const fill = (): void => {
    reader.settings = SessionSettings.of(
      Array.from({ length: 5_000 }, (_, at) => [own(`app.name_${at}`), own(`${at}`.padEnd(length))] as const),
    );
  };
  fill();
  await expectCounted(
    () => reader.keptBytes,
    () => reader.discard(),
  );
});

test('settings that no session has any more are not kept', async () => {
  const before_bytes = await retained_bytes();
  await spreadOut(100, (index) => void SessionSettings.of([['app.value', `${index}`.padEnd(100_000)]]));
  await retained_bytes();
  expect((await retained_bytes()) - before_bytes).toBeLessThan(1_000_000);
});
