/** One end of an import, used for one batch at a time. All texts are bytes, one char each. */

import pRetry from 'p-retry';
import { FolkmootError } from '../../base/errors.ts';
import { ConnectionLost } from '../../clients/connection-lost.ts';
import { type Identity, takeIdentity } from '../../clients/identity.ts';
import { RespConnection, RespError, type RespValue } from '../../clients/redis/resp-connection.ts';

const TIMEOUT_MS = 60_000;
/** About half a minute in all. */
const BACKOFF = { retries: 6, minTimeout: 100, factor: 4, maxTimeout: 12_000 };
const PASSING = ['TRYAGAIN', 'TIMEOUT', 'CLUSTERDOWN', 'LOADING', 'BUSY'];
const DENIED = ['NOAUTH', 'WRONGPASS', 'NOPERM'];
const CURE = 'Check the address and the server, then run the command again.';
const FORM = 'redis://[USER:PASSWORD@]HOST[:PORT][/DATABASE], or rediss:// for TLS';

export interface RedisAddress {
  readonly host: string;
  readonly port: number;
  readonly isTls: boolean;
  readonly ca?: Buffer | undefined;
  readonly identity?: Identity | undefined;
  /** The arguments of AUTH, if any. */
  readonly login: readonly string[];
  readonly database: number | undefined;
}

/** `port` and `password` count where the URL has none. */
export function parseRedisUrl(text: string, port: number, password = ''): RedisAddress {
  try {
    const url = new URL(text);
    if (!/^rediss?:$/.test(url.protocol) || url.hostname === '' || !/^\/?\d*$/.test(url.pathname)) throw new URIError();
    const [user, secret] = [decodeURIComponent(url.username), decodeURIComponent(url.password) || password];
    const isTls = url.protocol === 'rediss:';
    return {
      host: url.hostname.replace(/^\[|\]$/g, ''),
      port: Number(url.port || port),
      isTls,
      identity: takeIdentity(url.searchParams, isTls),
      login: (user === '' ? [secret].filter(Boolean) : [user, secret]).map((word) => Buffer.from(word).latin1Slice()),
      database: url.pathname.length > 1 ? Number(url.pathname.slice(1)) : undefined,
    };
  } catch (error) {
    if (error instanceof FolkmootError) throw error;
    throw new FolkmootError('OPTION_INVALID', 'An address is not a Redis URL.', `Write ${FORM}.`);
  }
}

/** A failure that may pass. */
export class Interrupted extends FolkmootError {
  constructor(text: string) {
    super('UNAVAILABLE', text, CURE);
  }
}

export interface ServerOptions {
  /** How often a batch is repeated at most. */
  readonly retries?: number;
  readonly onPush?: (value: RespValue) => void;
}

/** For commands that are about no database. They go without SELECT, since the user may lack database 0. */
export const ANY_DATABASE = -1;

export class RedisServer {
  readonly address: RedisAddress;
  /** Batches that got no answer, or a passing error. Their writes may take effect later, and the server may have restarted. */
  interruptions = 0;
  readonly #retries: number;
  readonly #onPush: ((value: RespValue) => void) | undefined;
  #connection: RespConnection | undefined;
  #isSetUp = false;
  #database = ANY_DATABASE;
  #mayRetry = false;

  constructor(address: RedisAddress, { retries = BACKOFF.retries, onPush }: ServerOptions = {}) {
    this.address = address;
    this.#retries = retries;
    this.#onPush = onPush;
  }

  get name(): string {
    return `${this.address.host}:${this.address.port}`;
  }

  /** Repeats the commands after a passing failure, so they must be idempotent. Other error replies are returned. */
  batch(database: number, commands: readonly string[][]): Promise<RespValue[]> {
    const send = async (): Promise<RespValue[]> => {
      const connection = await this.#ready(database);
      const replies = await Promise.all(commands.map((words) => connection.send(...words)));
      this.#mayRetry = true;
      for (const reply of replies) this.#check(reply, false);
      return replies;
    };
    return pRetry(send, {
      ...BACKOFF,
      retries: this.#retries,
      onFailedAttempt: ({ error, retriesLeft }) => {
        if (!(error instanceof ConnectionLost)) throw error;
        this.close();
        this.interruptions += 1;
        if (!this.#mayRetry || retriesLeft === 0) throw new Interrupted(this.#about(error.message));
      },
    });
  }

  /** A command that must not fail. */
  async ask(database: number, ...words: string[]): Promise<RespValue> {
    const [reply = null] = await this.batch(database, [words]);
    this.#check(reply, true);
    return reply;
  }

  close(): void {
    this.#connection?.close();
    this.#connection = undefined;
    this.#isSetUp = false;
    this.#database = ANY_DATABASE;
  }

  async #ready(database: number): Promise<RespConnection> {
    const { host, port, isTls, ca, identity, login } = this.address;
    this.#connection ??= new RespConnection(host, port, {
      timeout_ms: TIMEOUT_MS,
      encoding: 'latin1',
      isTls,
      ca,
      identity,
      onPush: this.#onPush,
    });
    const connection = this.#connection;
    if (!this.#isSetUp && login.length > 0) this.#check(await connection.send('AUTH', ...login), true);
    // An import needs no order between keys, and is many times faster without. Other servers answer with an error.
    if (!this.#isSetUp && this.#onPush === undefined) await connection.send('CLIENT', 'ORDER', 'TABLET');
    this.#isSetUp = true;
    if (database === ANY_DATABASE || database === this.#database) return connection;
    this.#check(await connection.send('SELECT', String(database)), true);
    this.#database = database;
    return connection;
  }

  #check(reply: RespValue, mustSucceed: boolean): void {
    if (!(reply instanceof RespError)) return;
    if (PASSING.includes(reply.prefix)) throw new ConnectionLost(true, reply.text);
    if (!mustSucceed) return;
    if (!DENIED.includes(reply.prefix)) throw new FolkmootError('UNAVAILABLE', this.#about(reply.text), CURE);
    throw new FolkmootError('UNAUTHORIZED', this.#about(reply.text), 'Give a user with the rights, and its password.');
  }

  #about(text: string): string {
    return `${this.name}: ${text}`;
  }
}
