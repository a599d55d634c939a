import { expect, test } from 'vitest';
import { possibleStateOf } from './session-state.ts';

test.each([
  ['UPDATE t SET role = 1; INSERT INTO t VALUES (1) ON CONFLICT DO UPDATE SET a = 2', ''],
  [
    'SET LOCAL app.a = 1; PERFORM set_config(f(x), g(y), true), pg_advisory_xact_lock(1); SET CONSTRAINTS ALL DEFERRED',
    '',
  ],
  ['IF x THEN SET SESSION "App".a = 1; END IF; -- why\n RESET app.b', 'app.a app.b'],
  ["EXECUTE 'SELECT set_config(''app.c'', $1, false)'", 'app.c'],
  ["BEGIN SET TIME ZONE 'UTC'; END", 'listedSettings unmovable'],
  ["EXECUTE format('SET app.%I = 1', name)", 'listedSettings computedSetting unmovable'],
  ["SET\n  LOCAL a = 1; EXECUTE 'UPDATE ' || t || ' SET ' || list; PERFORM set_config(a, b, is_local => true)", ''],
  ["EXECUTE 'SET ' || name || ' = 1'", 'listedSettings computedSetting unmovable'],
  ["EXECUTE before || 'SET ROLE ' || name", 'listedSettings unmovable'],
  ['BEGIN\n  -- prepare the row, then set defaults\n  RETURN NEW; END', ''],
  ['UPDATE t\n  -- only the time\n  SET seen = now()', ''],
  ['BEGIN\n  -- for the policies\n  SET app.a = 1; END', 'app.a'],
  ["x := '\n--'; SET app.a = 1", 'app.a'],
  ['SET local.id = 1; SET transaction.id = 2; SET session.id = 3', 'local.id transaction.id session.id'],
  ['SET LOCAL local.id = 1; SET TRANSACTION READ ONLY; SET CONSTRAINTS ALL DEFERRED', ''],
  ['CREATE LOCAL TEMPORARY TABLE t ()', 'unmovable'],
])('%s may leave: %s', (body, expected) => {
  const { customSettings, ...flags } = possibleStateOf(body);
  const raised = Object.entries(flags).filter(([, isRaised]) => isRaised);
  expect([...customSettings, ...raised.map(([name]) => name)].join(' ')).toBe(expected);
});
