import { execFileSync } from 'node:child_process';
import { mkdir, mkdtemp, readFile, rename, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { hasPrlimit } from '../../test/support/probes.ts';
import { needs } from '../../test/support/programs.ts';
import { silentLogger } from '../base/log.ts';
import { AuditFile } from './audit-file.ts';

test('the audit log is rotated by renaming, and keeps what could not be written for later', async () => {
  const root = await mkdtemp(join(tmpdir(), 'folkmoot-audit-'));
  onTestFinished(() => rm(root, { recursive: true }));
  const folder = join(root, 'logs');
  const audit = new AuditFile(join(folder, 'audit.log'), 'db-1', silentLogger);
  const record = (role: string): Promise<void> => {
    audit.record({ event: 'role-created', role });
    return audit.flush();
  };
  const rolesIn = async (path: string) => (await readFile(join(path, 'audit.log'), 'utf8')).match(/(?<="role":")\w+/g);
  await expect(audit.open()).rejects.toMatchObject({ code: 'OPTION_INVALID' });
  await mkdir(folder);
  await record('first');
  await rename(folder, `${folder}.1`);
  await record('second');
  await mkdir(folder);
  await record('third');
  expect([await rolesIn(`${folder}.1`), await rolesIn(folder)]).toEqual([['first'], ['second', 'third']]);
});

test('a text of any length stays a part of one short line', async () => {
  const root = await mkdtemp(join(tmpdir(), 'folkmoot-audit-'));
  onTestFinished(() => rm(root, { recursive: true }));
  const audit = new AuditFile(join(root, 'audit.log'), 'db-1', silentLogger);
  const text = 'ACL SETUSER "}\n{"event":"login"}'.padEnd(1_000_000, 'x');
  audit.record({ event: 'statement', door: 'redis', user: 'ada', text });
  await audit.flush();
  const line = await readFile(join(root, 'audit.log'), 'utf8');
  expect(line.length).toBeLessThan(5_000);
  expect(JSON.parse(line)).toMatchObject({ user: 'ada', text: `${text.slice(0, 4_000)}...` });
});

test.skipIf(!hasPrlimit())(
  `a write that is cut short tears and repeats no line${needs(hasPrlimit(), 'prlimit')}`,
  async () => {
    const root = await mkdtemp(join(tmpdir(), 'folkmoot-audit-'));
    onTestFinished(() => rm(root, { recursive: true }));
    const path = join(root, 'audit.log');
    const audit = new AuditFile(path, 'db-1', silentLogger);
    const roles = Array.from({ length: 20 }, (_, number) => `role${number}`);
    const written = async () => (await readFile(path, 'utf8')).split(/(?<=\n)/).map((line) => JSON.parse(line).role);
    // The process runs one test at a time. A limit on the size of files cuts a write short as a full disk does.
    const limit = (bytes: string) => execFileSync('prlimit', [`--pid=${process.pid}`, `--fsize=${bytes}:`]);
    limit('1001');
    try {
      for (const role of roles) audit.record({ event: 'role-created', role });
      await audit.flush();
    } finally {
      limit('unlimited');
    }
    const before = await written();
    expect(before.length).toBeLessThan(roles.length);
    expect(before).toEqual(roles.slice(0, before.length));
    await audit.flush();
    expect(await written()).toEqual(roles);
  },
);
