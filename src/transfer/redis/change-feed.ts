/**
 * Which keys of one primary change, and when that is not known. Changes are learned by CLIENT TRACKING rather than from the
 * replication stream: copying a key again is idempotent, and never spans slots as a replayed command may.
 */
import { FolkmootError } from '../../base/errors.ts';
import type { RespValue } from '../../clients/redis/resp-connection.ts';
import { ANY_DATABASE, type RedisAddress, RedisServer } from './server.ts';

export const CURE_OF_LOSS =
  'If the source is right, flush the target and import again. If not, the target has the keys: keep it.';

/** Whether the source has been emptied. */
export type Flush = 'none' | 'possible' | 'likely';

export interface ChangeListener {
  /** In whichever database. */
  changed(key: string): void;
  /** Changes may have gone unreported. */
  missed(why: string, flush: Flush): void;
}

/** Folkmoot tells of a flush as it does of a new leader, but it counts those that it has told of. */
const FLUSHES = 'folkmoot_tracking_flushes';

/** What INFO said. */
class ServerState {
  readonly asked_ms = performance.now();
  readonly #info: string;

  constructor(replies: readonly RespValue[]) {
    this.#info = replies.filter((reply) => typeof reply === 'string').join('\n');
  }

  get isFolkmoot(): boolean {
    return this.field('server_name') === 'folkmoot';
  }

  field(name: string): string | undefined {
    return new RegExp(`^${name}:([^,\\r\\n]*)`, 'm').exec(this.#info)?.[1];
  }

  differs(other: ServerState, ...names: string[]): boolean {
    return names.some((name) => this.field(name) !== other.field(name));
  }

  /** Across a lost connection, during which Folkmoot may have heard of none. */
  flushSince(before: ServerState): Flush {
    if (this.isFolkmoot) return 'likely';
    if (this.field('cmdstat_hello') === undefined) return 'possible';
    if (this.differs(before, 'run_id', 'cmdstat_flushall', 'cmdstat_flushdb')) return 'likely';
    return this.differs(before, 'master_replid', 'cmdstat_swapdb') ? 'possible' : 'none';
  }

  /** A replica that has taken over the address has run for longer. */
  hasRestartedWithoutLogSince(before: ServerState): boolean {
    if (this.isFolkmoot || !this.differs(before, 'run_id') || this.field('aof_enabled') === '1') return false;
    return Number(this.field('uptime_in_seconds')) <= 1 + (this.asked_ms - before.asked_ms) / 1_000;
  }
}

export class ChangeFeed {
  /** False for a Folkmoot that cannot tell when its other nodes have reported everything. */
  isExact = true;
  readonly #server: RedisServer;
  readonly #listener: ChangeListener;
  #isOpen = false;
  #state: ServerState | undefined;

  constructor(address: RedisAddress, listener: ChangeListener) {
    // A repeat on a new connection would hide that the tracking has ended.
    this.#server = new RedisServer(address, { retries: 0, onPush: (push) => this.#hear(push) });
    this.#listener = listener;
  }

  /** Resolves when the listener has been told of all changes before this call. After a failure, the next call reconnects. */
  async catchUp(): Promise<void> {
    const wasOpen = this.#isOpen;
    this.#isOpen = false;
    await (wasOpen ? this.#look() : this.#open());
    this.#isOpen = true;
  }

  close(): void {
    this.#server.close();
  }

  async #open(): Promise<void> {
    const server = this.#server;
    await server.ask(ANY_DATABASE, 'HELLO', '3');
    await server.ask(ANY_DATABASE, 'CLIENT', 'TRACKING', 'ON', 'BCAST');
    const [before, now] = [this.#state, await this.#askState()];
    if (before !== undefined && now.hasRestartedWithoutLogSince(before)) {
      throw new FolkmootError(
        'UNAVAILABLE',
        `The source, ${server.name}, has restarted without an AOF and may have lost writes. The target is left as it was.`,
        CURE_OF_LOSS,
      );
    }
    this.#state = now;
    if (before !== undefined) this.#listener.missed('the connection to the source was lost', now.flushSince(before));
  }

  async #sync(): Promise<void> {
    const [reply] = await this.#server.batch(ANY_DATABASE, [['CLIENT', 'TRACKING', 'SYNC']]);
    this.isExact = reply === 'OK';
  }

  async #look(): Promise<void> {
    if (this.#state?.isFolkmoot) await this.#sync();
    const [before, now] = [this.#state, await this.#askState()];
    this.#state = now;
    if (before?.differs(now, FLUSHES)) this.#listener.missed('a database of the source was flushed', 'likely');
    // Redis reports no keys for it.
    if (before?.differs(now, 'cmdstat_swapdb'))
      this.#listener.missed('databases of the source were swapped', 'possible');
    // Redis sends its reports behind the replies of the same turn.
    await this.#server.ask(ANY_DATABASE, 'PING');
  }

  async #askState(): Promise<ServerState> {
    const sections = ['server', 'stats', 'persistence', 'replication', 'commandstats'];
    return new ServerState(
      await this.#server.batch(
        0,
        sections.map((name) => ['INFO', name]),
      ),
    );
  }

  #hear(push: RespValue): void {
    const [kind, keys] = push as [string, string[] | null];
    if (kind !== 'invalidate') return;
    if (keys !== null) for (const key of keys) this.#listener.changed(key);
    else
      this.#listener.missed(
        'the source has not named all changed keys',
        this.#state?.field(FLUSHES) === undefined ? 'likely' : 'possible',
      );
  }
}
