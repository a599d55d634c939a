import { chmodSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { run } from './client-programs.ts';

test.each([
  ['postgres://anna:a%2Fb+c@db/shop', ''],
  ['postgres://anna@db/shop?password=a%2Fb+c', ''],
  [
    'postgres://anna@db/shop?options=-c%20a%3Db&password=a%2Fb+c&sslmode=require',
    '?options=-c%20a%3Db&sslmode=require',
  ],
])('the password of %s is not among the arguments, which other accounts can read', async (url, search) => {
  const folder = mkdtempSync(join(tmpdir(), 'folkmoot-programs-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const program = join(folder, 'psql');
  writeFileSync(program, '#!/bin/sh\necho "$2 $PGPASSWORD"\n');
  chmodSync(program, 0o700);
  const printed = await run(program, [], { database: { url, password: undefined } });
  expect(printed).toBe(`--dbname=postgres://anna@db/shop${search} a/b+c\n`);
});
