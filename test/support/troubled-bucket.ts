/** A real S3 server with the bucket `backups`, behind a proxy that can answer in its place. It lasts for one test. */
import { once } from 'node:events';
import { mkdirSync } from 'node:fs';
import { createServer, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { onTestFinished, vi } from 'vitest';
import { RunningCommand } from './command.ts';
import { DEADLINE_MS } from './deadline.ts';
import { RCLONE } from './probes.ts';

type Trouble = (method: string) => { status: number; code: string } | 'silence' | undefined;

/** Files that are put into `folder` directly are served too. */
export async function startTroubledBucket(folder: string) {
  mkdirSync(join(folder, 'backups'), { recursive: true });
  const flags = ['--addr=127.0.0.1:0', '--auth-key=tester,for-this-test', '--config=', '--dir-cache-time=0s'];
  const server = new RunningCommand(['s3', folder, ...flags], {}, [RCLONE], 'serve');
  onTestFinished(() => server.killGroup());
  const port = await vi.waitUntil(() => /http:\/\/127\.0\.0\.1:(\d+)\//.exec(server.stderr)?.[1], DEADLINE_MS);

  const proxy = createServer((incoming, outgoing) => {
    const { method = '', url: path, headers } = incoming;
    const trouble = bucket.trouble?.(method);
    if (trouble === 'silence') return;
    if (trouble !== undefined)
      return outgoing.writeHead(trouble.status).end(`<Error><Code>${trouble.code}</Code></Error>`);
    const passed = request({ host: '127.0.0.1', port, method, path, headers }, (answer) =>
      answer.pipe(outgoing.writeHead(answer.statusCode ?? 0, answer.headers)),
    );
    return incoming.pipe(passed.on('error', () => outgoing.destroy()));
  });
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void proxy.close().closeAllConnections());

  const endpoint = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  const bucket = {
    /** For nodes. */
    options: { 's3-endpoint': endpoint, 's3-access-key': 'tester', 's3-secret-key': 'for-this-test' },
    trouble: undefined as Trouble | undefined,
  };
  return bucket;
}
