/** A real S3 server behind a quota. */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs';
import { createServer, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { startBackupNode } from '../support/backup-node.ts';
import { killCommands, RunningCommand } from '../support/command.ts';
import { DEADLINE_MS } from '../support/deadline.ts';
import { hasS3, RCLONE } from '../support/probes.ts';
import { needs, Program } from '../support/programs.ts';

const KEYS = { FOLKMOOT_S3_ACCESS_KEY: 'tester', FOLKMOOT_S3_SECRET_KEY: 'only-for-this-test' };

test.skipIf(!hasS3())(
  `a full bucket is named, and attempts do not pile up in it${needs(hasS3(), 'rclone 1.65 or newer')}`,
  async () => {
    const folder = mkdtempSync(join(tmpdir(), 'folkmoot-bucket-'));
    mkdirSync(join(folder, 'backups'));
    const flags = ['--addr=127.0.0.1:0', `--auth-key=${Object.values(KEYS)}`, '--config='];
    const server = new Program(RCLONE, ['serve', 's3', folder, ...flags]);
    onTestFinished(async () => {
      await killCommands();
      server.process.kill('SIGKILL');
      await server.ended;
      rmSync(folder, { recursive: true });
    });
    const origin = await vi.waitUntil(() => /http:\/\/127\.0\.0\.1:\d+\//.exec(server.stderr)?.[0], DEADLINE_MS);
    const used = (): number =>
      readdirSync(folder, { recursive: true, encoding: 'utf8' })
        .map((name) => statSync(join(folder, name), { throwIfNoEntry: false }))
        .reduce((sum, entry) => sum + (entry?.isFile() ? entry.size : 0), 0);
    let quota = Number.POSITIVE_INFINITY;
    let promised = 0;
    const proxy = createServer((incoming, response) => {
      const { method, url, headers } = incoming;
      const bytes = Number(headers['content-length'] ?? 0);
      if (method === 'PUT' && used() + promised + bytes > quota) {
        incoming.resume().on('end', () => response.writeHead(403).end('<Error><Code>QuotaExceeded</Code></Error>'));
        return;
      }
      promised += bytes;
      const forwarded = request(origin, { method, path: url, headers }, (answer) =>
        answer.pipe(response.writeHead(answer.statusCode ?? 500, answer.headers)),
      );
      incoming.pipe(forwarded.on('error', () => response.destroy()).on('close', () => (promised -= bytes)));
    });
    await once(proxy.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => void proxy.close());
    const environment = { ...KEYS, FOLKMOOT_S3_ENDPOINT: `http://127.0.0.1:${(proxy.address() as AddressInfo).port}` };

    const node = await startBackupNode();
    for (let key = 0; key < 24; key += 1) await node.redis.set(`key:${key}`, randomBytes(1_000_000));
    const command = (...words: string[]) => new RunningCommand(words, environment).ended;
    const backUp = () =>
      command('backup', 's3://backups', node.hostFlag, '--max-pause-ms=1000', '--keep=within=0,last=1');
    expect(await backUp()).toMatchObject({ code: 0 });
    const one = used();
    quota = 1.6 * one;
    for (let attempt = 0; attempt < 3; attempt += 1) {
      expect(await backUp()).toMatchObject({ code: 1, stderr: expect.stringContaining('is full') });
      expect(await command('backup', 'verify', 's3://backups')).toMatchObject({ code: 0 });
    }
    quota = 2.2 * one;
    expect(await backUp()).toMatchObject({ code: 0, stdout: expect.stringContaining('deleted the backup') });
    expect(used()).toBeLessThan(1.1 * one);
    await node.redis.del('key:7');
    expect(await command('restore', 's3://backups', node.hostFlag, '--keys=key:7')).toMatchObject({ code: 0 });
    expect(await node.redis.strlen('key:7')).toBe(1_000_000);
  },
);
