/** An S3 server of rclone, and ways to it that delay and count requests, and can fall silent. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync } from 'node:fs';
import { createServer, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';

export const KEYS = { 's3-access-key': 'bench', 's3-secret-key': 'only-for-this-benchmark' };

/** With the bucket `backups`. Gives its URL. */
export function serveBucket(folder: string, signal: AbortSignal): Promise<string> {
  mkdirSync(join(folder, 'backups'), { recursive: true });
  const words = ['serve', 's3', folder, '--addr=127.0.0.1:0', `--auth-key=${Object.values(KEYS)}`, '--etag-hash=', '--config='];
  const server = spawn(process.env['RCLONE_BIN'] ?? 'rclone', words, { signal, stdio: ['ignore', 'ignore', 'pipe'] });
  return new Promise((resolve, reject) => {
    server.on('error', reject).on('close', () => reject(new Error('rclone 1.65 or newer is needed; see RCLONE_BIN')));
    server.stderr.on('data', (text) => {
      const origin = /http:\/\/127\.0\.0\.1:\d+/.exec(String(text))?.[0];
      if (origin !== undefined) resolve(origin);
    });
  });
}

export class Way {
  url = '';
  /** Listings count as `LIST`. */
  requests = new Map<string, number>();
  /** What waits for the end of a silence. */
  #held: (() => void)[] | null = null;

  static async open(origin: string, roundTrip_ms: number, signal: AbortSignal): Promise<Way> {
    const way = new Way();
    const server = createServer((incoming, response) => {
      const { method = '', url = '', headers } = incoming;
      const kind = url.includes('list-type') ? 'LIST' : method;
      way.requests.set(kind, (way.requests.get(kind) ?? 0) + 1);
      const forward = (): void => {
        if (incoming.destroyed) return;
        const forwarded = request(origin, { method, path: url, headers }, (answer) => answer.pipe(response.writeHead(answer.statusCode ?? 500, answer.headers)));
        incoming.pipe(forwarded.on('error', () => response.destroy()));
      };
      if (way.#held === null) setTimeout(forward, roundTrip_ms);
      else way.#held.push(forward);
    });
    await once(server.listen({ port: 0, host: '127.0.0.1', signal }), 'listening');
    way.url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    return way;
  }

  async whileSilent<T>(work: () => Promise<T>): Promise<T> {
    const held: (() => void)[] = [];
    this.#held = held;
    try {
      return await work();
    } finally {
      this.#held = null;
      for (const forward of held) forward();
    }
  }
}
