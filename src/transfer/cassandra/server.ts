/** One end of an import: a server by its URL. What fails for a passing reason is done again on a new connection. */

import pRetry from 'p-retry';
import { FolkmootError } from '../../base/errors.ts';
import { ConnectionLost } from '../../clients/connection-lost.ts';
import { takeIdentity } from '../../clients/identity.ts';
import { ErrorCode } from '../../doors/cql/errors.ts';
import { Consistency } from '../../doors/cql/protocol/messages.ts';
import type { Cell } from '../../doors/cql/types/composite.ts';
import { RawConnection, type RawPage, Refusal } from './raw-connection.ts';

const TIMEOUT_MS = 60_000;
/** About half a minute in all. */
const BACKOFF = { retries: 7, minTimeout: 25, factor: 4, maxTimeout: 12_000 };
/** Unavailable, overloaded, time-outs and failures of replicas. */
const PASSING_CODES = { first: 0x1000, last: 0x1fff };
const FORM = 'cassandra://[USER[:PASSWORD]@]HOST[:PORT][/KEYSPACE[/TABLE]], or cassandras:// for TLS';

export class CqlServer {
  /** Host and port: no password. */
  readonly name: string;
  /** Keyspace and table, as far as they are given. */
  readonly path: readonly string[];
  readonly user: string;
  readonly parameters: URLSearchParams;
  readonly #open: () => RawConnection;
  #connection: RawConnection | undefined;
  #hasAnswered = false;

  /** `password`: where the URL has none. `ca`: the authority to trust, in place of the system's. */
  constructor(text: string, password?: string, ca?: Buffer) {
    try {
      const url = new URL(text);
      if (!/^cassandras?:$/.test(url.protocol) || url.hostname === '') throw new URIError();
      const port = Number(url.port || 9042);
      const isTls = url.protocol === 'cassandras:';
      const options = {
        user: decodeURIComponent(url.username) || 'cassandra',
        password: decodeURIComponent(url.password) || (password ?? 'cassandra'),
        isTls,
        ca,
        identity: takeIdentity(url.searchParams, isTls),
        timeout_ms: TIMEOUT_MS,
      };
      this.name = `${url.hostname}:${port}`;
      this.path = url.pathname.split('/').filter((part) => part !== '');
      this.user = options.user;
      this.parameters = url.searchParams;
      this.#open = () => new RawConnection(url.hostname.replace(/^\[|\]$/g, ''), port, options);
    } catch (error) {
      if (error instanceof FolkmootError) throw error;
      throw new FolkmootError('OPTION_INVALID', 'An address is not the URL of a Cassandra port.', `Write ${FORM}.`);
    }
  }

  /** `work` must do no harm when it is done twice. Rejects with `Refusal` for what is wrong with a statement. */
  async run<Result>(work: (connection: RawConnection) => Promise<Result>): Promise<Result> {
    // Not `#connection`: concurrent work may have replaced that by the time this fails.
    let used: RawConnection | undefined;
    const attempt = (): Promise<Result> => {
      if (this.#connection?.lost !== false) this.#connection = this.#open();
      used = this.#connection;
      return work(used);
    };
    const result = await pRetry(attempt, {
      ...BACKOFF,
      onFailedAttempt: ({ error, retriesLeft }) => {
        this.#throwUnlessPassing(error, retriesLeft === 0);
        used?.close();
      },
    });
    this.#hasAnswered = true;
    return result;
  }

  /** All rows of `SELECT JSON`. */
  async json<Row>(rest: string): Promise<Row[]> {
    const rows: Row[] = [];
    let from: Cell = null;
    do {
      const page: RawPage = await this.run((connection) =>
        connection.page(`SELECT JSON ${rest}`, Consistency.ONE, 1_000, from),
      );
      for (const [cell] of page.rows) rows.push(JSON.parse(String(cell)) as Row);
      from = page.next;
    } while (from !== null);
    return rows;
  }

  async isFolkmoot(): Promise<boolean> {
    const [local] = await this.json<{ cluster_name: string }>('cluster_name FROM system.local');
    return local?.cluster_name === 'Folkmoot';
  }

  change(text: string): Promise<void> {
    return this.run((connection) => connection.change(text));
  }

  close(): void {
    this.#connection?.close();
  }

  #throwUnlessPassing(error: unknown, isLast: boolean): void {
    if (!(error instanceof Refusal || error instanceof ConnectionLost)) throw error;
    const text = `${this.name}: ${error.message}`;
    if (error instanceof Refusal) {
      const { code } = error;
      if (code === ErrorCode.badCredentials || code === ErrorCode.unauthorized) {
        throw new FolkmootError('UNAUTHORIZED', text, 'Name a user with the rights, and its password, in the URL.');
      }
      if (code !== ErrorCode.unprepared && (code < PASSING_CODES.first || code > PASSING_CODES.last)) throw error;
    }
    if (!this.#hasAnswered && error instanceof ConnectionLost)
      throw new FolkmootError(
        'UNAVAILABLE',
        text,
        'Check the address, and whether the port speaks CQL with TLS or without.',
      );
    if (isLast)
      throw new FolkmootError('UNAVAILABLE', text, 'Run the same command again when it answers; it goes on from here.');
  }
}
