import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';

test('a port in a worker of node:cluster serves its clients', { timeout: 60_000 }, async () => {
  const program = join(import.meta.dirname, 'cluster-worker.test-support.ts');
  expect(await promisify(execFile)(process.execPath, [program])).toMatchObject({ stdout: 'hello' });
});
