/** The source of an import: its primaries, and their keys. */
import { randomUUID } from 'node:crypto';
import { FolkmootError } from '../../base/errors.ts';
import { RespError } from '../../clients/redis/resp-connection.ts';
import { DATABASE_COUNT } from '../../doors/redis/keys/databases.ts';
import { slotOfString } from '../../doors/redis/protocol/slot.ts';
import { BATCH_KEYS } from './key-copier.ts';
import { ANY_DATABASE, Interrupted, type RedisAddress, RedisServer, type ServerOptions } from './server.ts';

type SlotsNode = [host: string | null, port: number];
type SlotsRange = [first: number, last: number, primary: SlotsNode, ...replicas: SlotsNode[]];

/** As PTTL says it. */
const NO_KEY = -2;

const isCluster = async (server: RedisServer): Promise<boolean> =>
  String(await server.ask(ANY_DATABASE, 'INFO', 'cluster')).includes('cluster_enabled:1');

const isFolkmoot = async (server: RedisServer): Promise<boolean> =>
  String(await server.ask(ANY_DATABASE, 'INFO', 'server')).includes('server_name:folkmoot');

export async function requireSingleEndpoint(server: RedisServer): Promise<void> {
  if (!(await isCluster(server))) return;
  throw new FolkmootError(
    'OPTION_INVALID',
    `${server.address.port} is a cluster port.`,
    'Give the single-endpoint port, usually 6380.',
  );
}

export class Source {
  readonly address: RedisAddress;
  primaries: readonly Primary[];
  /** Known after `discover`. */
  isCluster: boolean | undefined;
  readonly #options: ServerOptions;
  /** All that have been named, replicas too: any can tell who has taken over. */
  readonly #nodes = new Map<string, Primary>();
  /** In order of slots. */
  #ranges: { readonly first: number; readonly owner: Primary }[] = [];
  #informant: Primary;

  constructor(address: RedisAddress, options: ServerOptions = {}) {
    this.address = address;
    this.#options = options;
    this.#informant = this.#node([address.host, address.port]);
    this.primaries = [this.#informant];
  }

  /** Learns who has which slots. Resolves with true when that has changed. */
  async discover(): Promise<boolean> {
    this.isCluster ??= await isCluster(this.#informant.server);
    if (!this.isCluster) return false;
    const before = this.#ranges;
    this.#ranges = (await this.#askSlots())
      .map(([first, , primary, ...replicas]) => {
        for (const replica of replicas) this.#node(replica);
        return { first, owner: this.#node(primary) };
      })
      .sort((a, b) => a.first - b.first);
    if (this.#ranges.length === 0) throw new Interrupted(`${this.#informant.server.name}: no node has slots`);
    this.primaries = [...new Set(this.#ranges.map(({ owner }) => owner))];
    const isKept = (at: number): boolean =>
      before[at]?.first === this.#ranges[at]?.first && before[at]?.owner === this.#ranges[at]?.owner;
    return before.length !== this.#ranges.length || before.some((_, at) => !isKept(at));
  }

  /** The keys by the primary that has them. */
  divide(keys: readonly string[]): Map<Primary, readonly string[]> {
    const first = this.primaries[0] as Primary;
    if (this.primaries.length === 1) return new Map([[first, keys]]);
    const parts = new Map(this.primaries.map((primary): [Primary, string[]] => [primary, []]));
    for (const key of keys) {
      const slot = slotOfString(key);
      parts.get(this.#ranges.findLast((range) => range.first <= slot)?.owner ?? first)?.push(key);
    }
    return new Map([...parts].filter(([, part]) => part.length > 0));
  }

  /** Those that have had keys at some time during the import. */
  async databases(): Promise<number[]> {
    const numbers = new Set<number>();
    for (const primary of this.primaries) for (const number of await primary.databases()) numbers.add(number);
    return [...numbers];
  }

  /** Each key that is there throughout, at least once. */
  async *keys(database: number): AsyncGenerator<string[]> {
    for (const primary of this.primaries) {
      if ((await primary.databases()).includes(database)) yield* primary.keys(database);
    }
  }

  /** Those of the keys that it does not have. */
  async lacking(database: number, keys: readonly string[]): Promise<string[]> {
    const lacking: string[] = [];
    for (const [{ server }, part] of this.divide(keys)) {
      const replies = await server.batch(
        database,
        part.map((key) => ['PTTL', key]),
      );
      for (const reply of replies) requireOwner(server, reply);
      lacking.push(...part.filter((_, index) => replies[index] === NO_KEY));
    }
    return lacking;
  }

  close(): void {
    for (const node of this.#nodes.values()) node.close();
  }

  async #askSlots(): Promise<SlotsRange[]> {
    let failure: unknown;
    for (const node of new Set([this.#informant, ...this.#nodes.values()])) {
      try {
        const ranges = (await node.server.ask(ANY_DATABASE, 'CLUSTER', 'SLOTS')) as SlotsRange[];
        this.#informant = node;
        return ranges;
      } catch (error) {
        if (!(error instanceof Interrupted)) throw error;
        failure ??= error;
      }
    }
    throw failure;
  }

  #node([host, port]: SlotsNode): Primary {
    const address = { ...this.address, host: host || this.address.host, port };
    const name = `${address.host}:${port}`;
    const node = this.#nodes.get(name) ?? new Primary(address, this.#options);
    this.#nodes.set(name, node);
    return node;
  }
}

/** Throws when the reply says that its key has gone to another node. */
export function requireOwner(server: RedisServer, reply: unknown): void {
  if (reply instanceof RespError && ['MOVED', 'ASK'].includes(reply.prefix))
    throw new Interrupted(`${server.name}: slots are being moved`);
}

export class Primary {
  readonly server: RedisServer;
  readonly #databases = new Set<number>();
  #namesAllKeys = false;

  constructor(address: RedisAddress, options?: ServerOptions) {
    this.server = new RedisServer(address, options);
  }

  /** Those that have had keys at some time during the import. */
  async databases(): Promise<number[]> {
    const { database } = this.server.address;
    if (database !== undefined) return [database];
    const info = String(await this.server.ask(ANY_DATABASE, 'INFO', 'keyspace'));
    if (!/^db/m.test(info)) await this.#countEach();
    for (const [, number] of info.matchAll(/^db(\d+):/gm)) this.#databases.add(Number(number));
    return [...this.#databases];
  }

  /** Folkmoot lists no database while a tablet has no leader. DBSIZE waits for the tablets of its own. */
  async #countEach(): Promise<void> {
    if (!(await isFolkmoot(this.server))) return;
    const count = (await isCluster(this.server)) ? 1 : DATABASE_COUNT;
    for (let number = 0; number < count; number += 1)
      if ((await this.server.ask(number, 'DBSIZE')) !== 0) this.#databases.add(number);
  }

  /** Redis names the keys that the user may not read, so they are reported as left out. Folkmoot hides them, and nobody would miss them. */
  async #requireAllKeys(database: number): Promise<void> {
    const { server } = this;
    const [reply] = await server.batch(database, [['DUMP', randomUUID()]]);
    const hasPatterns = reply instanceof RespError && /^NOPERM .*keys used as arguments/.test(reply.text);
    if (hasPatterns && (await isFolkmoot(server))) {
      const problem = `${server.name}: the user may not read all keys, so the copy could lack some`;
      throw new FolkmootError('UNAUTHORIZED', problem, 'Give a user with the rule %R~*.');
    }
    this.#namesAllKeys = true;
  }

  async *keys(database: number, count = BATCH_KEYS): AsyncGenerator<string[]> {
    if (!this.#namesAllKeys) await this.#requireAllKeys(database);
    let cursor = '0';
    do {
      const page = (await this.server.ask(database, 'SCAN', cursor, 'COUNT', String(count))) as [string, string[]];
      cursor = page[0];
      yield page[1];
    } while (cursor !== '0');
  }

  close(): void {
    this.server.close();
  }
}
