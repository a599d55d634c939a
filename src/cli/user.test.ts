import { expect, test } from 'vitest';
import { runCommandLine } from './program.ts';
import { userLines } from './user.ts';

test('the list says who may log in, and who is what', () => {
  const users = [
    { name: 'anna', superuser: true, login: true, hasPassword: true, memberOf: ['staff'] },
    { name: 'default', superuser: false, login: true, hasPassword: false, memberOf: [] },
    { name: 'staff', superuser: false, login: false, hasPassword: false, memberOf: [] },
  ];
  expect(userLines(users).map((line) => line.trimEnd())).toEqual([
    'name     logs in             superuser  member of',
    'anna     yes                 yes        staff',
    'default  without a password',
    'staff    no',
  ]);
});

test('an action that does not exist, or lacks a word, is refused before anybody is asked', async () => {
  const errors: string[] = [];
  const output = { out: () => undefined, err: (text: string) => errors.push(text) };
  expect(await runCommandLine(['user', 'create', 'anna'], {}, output)).toBe(2);
  expect(await runCommandLine(['user', 'grant', 'staff'], {}, output)).toBe(2);
  expect(await runCommandLine(['user', 'add', 'anna', 'secret'], {}, output)).toBe(2);
  expect(errors).toEqual([
    'folkmoot user: folkmoot user does not understand "create anna"\n  It knows list, add, passwd, end-overlap, remove, grant, revoke, doors, networks, needs.\n',
    'folkmoot user: folkmoot user does not understand "grant staff"\n  Write folkmoot user grant ROLE NAME.\n',
    'folkmoot user: "secret" is not a kind of user\n  Write folkmoot user add NAME [superuser] [certificate].\n',
  ]);
});
