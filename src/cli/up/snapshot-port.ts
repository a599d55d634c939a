/** `snapshot()` and `restore()` over HTTP, for tests in any language. */
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { describeError } from '../../base/errors.ts';
import type { Snapshots } from '../../testing/snapshot/snapshots.ts';

export interface SnapshotPort {
  /** A POST to one of these takes a snapshot, and to the other restores the last one. */
  readonly variables: { readonly FOLKMOOT_SNAPSHOT_URL: string; readonly FOLKMOOT_RESTORE_URL: string };
  close(): void;
}

export async function openSnapshotPort(snapshots: Snapshots): Promise<SnapshotPort> {
  // Other accounts and web pages reach loopback too, but not the program's environment.
  const secret = randomUUID();
  const actions = new Map<string | undefined, () => Promise<unknown>>([
    [`/${secret}/snapshot`, () => snapshots.take()],
    [`/${secret}/restore`, () => snapshots.restore()],
  ]);
  const server = createServer((request, response) => {
    const answer = (status: number, text: string): void =>
      void response.writeHead(status, { 'content-type': 'text/plain; charset=utf-8' }).end(text);
    const action = actions.get(request.url);
    request.resume();
    if (action === undefined) return answer(404, 'Use FOLKMOOT_SNAPSHOT_URL or FOLKMOOT_RESTORE_URL.\n');
    if (request.method !== 'POST') return answer(405, 'Send a POST.\n');
    action().then(
      () => answer(200, ''),
      (error: unknown) => {
        const { text, cure } = describeError(error);
        answer(409, `${text}. ${cure}\n`);
      },
    );
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const base = `http://127.0.0.1:${(server.address() as AddressInfo).port}/${secret}`;
  return {
    variables: { FOLKMOOT_SNAPSHOT_URL: `${base}/snapshot`, FOLKMOOT_RESTORE_URL: `${base}/restore` },
    close: () => server.close().closeAllConnections(),
  };
}
