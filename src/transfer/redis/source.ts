/**
 * One primary of the source: its keys, and which of them change. Changes are learned by CLIENT TRACKING rather than
 * from the replication stream: copying a key again is idempotent, and never spans slots as a replayed command may.
 */
import { FolkmootError } from '../../base/errors.ts';
import type { RespValue } from '../../clients/redis/resp-connection.ts';
import { BATCH_KEYS } from './key-copier.ts';
import { type RedisAddress, RedisServer } from './server.ts';

export const isCluster = async (server: RedisServer): Promise<boolean> =>
  String(await server.ask(0, 'INFO', 'cluster')).includes('cluster_enabled:1');

export async function requireSingleEndpoint(server: RedisServer): Promise<void> {
  if (!(await isCluster(server))) return;
  throw new FolkmootError(
    'OPTION_INVALID',
    `${server.address.port} is a cluster port.`,
    'Give the single-endpoint port, usually 6380.',
  );
}

export async function findPrimaries(address: RedisAddress): Promise<Primary[]> {
  const seed = new RedisServer(address);
  try {
    if (!(await isCluster(seed))) return [new Primary(address)];
    const ranges = (await seed.ask(0, 'CLUSTER', 'SLOTS')) as [number, number, [string | null, number]][];
    const owners = new Map(
      ranges.map(([, , [host, port]]) => [`${host}:${port}`, { host: host || address.host, port }]),
    );
    return [...owners.values()].map((owner) => new Primary({ ...address, ...owner }));
  } finally {
    seed.close();
  }
}

export class Primary {
  readonly server: RedisServer;
  readonly #watcher: RedisServer;
  readonly #databases = new Set<number>();
  readonly #changed = new Set<string>();
  #wasFlushed = false;

  constructor(address: RedisAddress) {
    this.server = new RedisServer(address);
    this.#watcher = new RedisServer(address, (push) => this.#hear(push));
  }

  /** Those that have had keys at some time during the import. */
  async databases(): Promise<number[]> {
    const { database } = this.server.address;
    if (database !== undefined) return [database];
    const info = String(await this.server.ask(0, 'INFO', 'keyspace'));
    for (const [, number] of info.matchAll(/^db(\d+):/gm)) this.#databases.add(Number(number));
    return [...this.#databases];
  }

  async *keys(database: number): AsyncGenerator<string[]> {
    let cursor = '0';
    do {
      const page = (await this.server.ask(database, 'SCAN', cursor, 'COUNT', String(BATCH_KEYS))) as [string, string[]];
      cursor = page[0];
      yield page[1];
    } while (cursor !== '0');
  }

  async watch(): Promise<void> {
    await this.#watcher.ask(0, 'HELLO', '3');
    await this.#watcher.ask(0, 'CLIENT', 'TRACKING', 'ON', 'BCAST');
  }

  #hear(push: RespValue): void {
    const [kind, keys] = push as [string, string[] | null];
    if (kind !== 'invalidate') return;
    this.#wasFlushed ||= keys === null;
    for (const key of keys ?? []) this.#changed.add(key);
  }

  /** The keys, of whichever database, that were changed before this call and since the last. */
  async takeChanged(): Promise<string[]> {
    await this.#watcher.ask(0, 'PING');
    if (this.#wasFlushed) {
      throw new FolkmootError(
        'UNAVAILABLE',
        'The source was flushed during the import.',
        'Flush the target too, and import again.',
      );
    }
    const keys = [...this.#changed];
    this.#changed.clear();
    return keys;
  }

  close(): void {
    this.server.close();
    this.#watcher.close();
  }
}
