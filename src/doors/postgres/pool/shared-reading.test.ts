import { expect, test } from 'vitest';
import { RealClock } from '../../../node/system/real-clock.ts';
import type { AskCatalog } from './catalog-reading.ts';
import { FunctionSurvey } from './function-survey.ts';

test('sessions that come together read the body of a function once', async () => {
  const survey = new FunctionSurvey({ clock: new RealClock(), now_ms: 0 });
  let bodies = 0;
  const ask: AskCatalog = (sql, done) => {
    const isList = sql.includes('pg_current_snapshot');
    if (!isList) bodies += 1;
    queueMicrotask(() => done(isList ? [['5:5:'], ['16384 4']] : [['16384 4', 'f', "SET app.tenant = 'a'"]]));
  };
  const read = () => new Promise((resolve) => survey.read('primary', ask, resolve));
  expect(await Promise.all([read(), read(), read()])).toEqual([true, true, true]);
  expect([bodies, survey.findingsFor('primary').customSettings]).toEqual([1, ['app.tenant']]);
});
