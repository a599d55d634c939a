/**
 * The source or the target of a move, asked through psql, so that a URL means the same here as to pg_dump and to the subscription.
 * Each call is a session of its own. SQL goes in on standard input, which other accounts cannot read.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { FolkmootError } from '../../../base/errors.ts';
import {
  type Database,
  maintenanceDatabase,
  nameOf,
  ProgramError,
  type RunOptions,
  run,
  withDefaults,
  withoutPassword,
} from '../client-programs.ts';

/** In `pg_stat_activity`. */
export const APPLICATION = 'folkmoot import';

const PSQL = ['--no-psqlrc', '--quiet', '--no-align', '--tuples-only', '--set=ON_ERROR_STOP=1'];
/** With their SQLSTATE, and without their context, which may quote a password. */
const ERRORS = ['--set=VERBOSITY=verbose', '--set=SHOW_CONTEXT=never'];
const PSQL_LOST_CONNECTION = 2;
const PASSING = /(?:ERROR|FATAL): (?:08...|57P0.|53300|40001):|connection to server|server closed the connection/;
const RETRY_MS = 1_000;

/** A silent machine is noticed within half a minute. */
const CONNECTION = { connect_timeout: '15', keepalives_idle: '10', keepalives_interval: '5', keepalives_count: '3' };

/** Whatever the database or the role has set: no limits, no functions of users in place of PostgreSQL's, and one way to write values. */
const SESSION = `SET client_encoding = 'UTF8'; SET standard_conforming_strings = on; SET search_path = pg_catalog;
  SET statement_timeout = 0; SET lock_timeout = 0; SET idle_in_transaction_session_timeout = 0; SET client_min_messages = error;
  SET default_transaction_read_only = off; SET default_transaction_isolation = 'read committed'; SET row_security = off;
  SET TimeZone = 'UTC'; SET DateStyle = 'ISO, MDY'; SET IntervalStyle = postgres; SET extra_float_digits = 3;
  SET bytea_output = hex; SET lc_monetary = 'C';\n`;

/** A side is away, or is changing its primary. */
export class Outage extends FolkmootError {}

export class Side {
  readonly role: 'source' | 'target';
  readonly database: Database;
  readonly name: string;
  /** For people, and the same for every user. */
  readonly label: string;

  constructor(role: 'source' | 'target', given: Database) {
    const { url, password = process.env['PGPASSWORD'] } = withoutPassword(given);
    const { host, port } = new URL(url);
    // The subscription does not have this process's environment, and must not connect elsewhere or with less protection.
    const inherited = {
      port: port === '' ? process.env['PGPORT'] : undefined,
      sslmode: process.env['PGSSLMODE'],
      sslrootcert: process.env['PGSSLROOTCERT'],
    };
    this.role = role;
    this.database = withDefaults({ url, password }, { ...CONNECTION, ...inherited, application_name: APPLICATION });
    this.name = nameOf(given);
    this.label = `${host}/${this.name}`;
  }

  /** The database `postgres` of the same server. */
  get maintenance(): Side {
    return new Side(this.role, maintenanceDatabase(this.database));
  }

  /** The rows of all the queries, in order. */
  async rows<Row>(...queries: readonly string[]): Promise<Row[]> {
    return this.#parsed(SESSION, queries);
  }

  /** As `rows`, with the settings that a client of the database gets. */
  async rowsAsClient<Row>(query: string): Promise<Row[]> {
    return this.#parsed("SET client_encoding = 'UTF8';", [query]);
  }

  /** Of a query that always gives one. */
  async row<Row>(query: string): Promise<Row> {
    const [row] = await this.rows<Row>(query);
    if (row === undefined) throw new Outage('UNAVAILABLE', `the ${this.role} gave no answer`, 'Run the command again.');
    return row;
  }

  /** A script must have its own BEGIN and COMMIT: `--single-transaction` would commit half of it if this process is killed. */
  async execute(script: string | AsyncIterable<Buffer>): Promise<void> {
    async function* input(): AsyncIterable<Buffer> {
      yield Buffer.from(SESSION);
      yield* typeof script === 'string' ? [Buffer.from(`${script}\n`)] : script;
    }
    await this.run('psql', [...PSQL, ...ERRORS, '--output=/dev/null'], { input: input() });
  }

  run(program: string, list: readonly string[], options: RunOptions = {}): Promise<string> {
    return this.explaining(run(program, list, { ...options, database: this.database }));
  }

  /** Makes the failure of a program say which side it came from, and whether it may pass. */
  async explaining<T>(work: Promise<T>): Promise<T> {
    try {
      return await work;
    } catch (error) {
      if (!(error instanceof ProgramError)) throw error;
      const said = error.message.replace(/ (?:LOCATION|LINE \d+): .*/, '').replace(/^\w+: error: /, '');
      const text = `the ${this.role} ${this.label}: ${said}`;
      // Ctrl-C at a terminal also reaches the programs, which then cancel their statement.
      const isInterrupted = error.exitCode === null || /^psql failed$|ERROR: 57014:|Cancel request sent/.test(said);
      if (isInterrupted || error.exitCode === PSQL_LOST_CONNECTION || PASSING.test(error.message)) {
        const cure = `Check the URL, the password (FOLKMOOT_${this.role.toUpperCase()}_PASSWORD) and that the server runs.`;
        throw new Outage('UNAVAILABLE', text, cure);
      }
      throw new FolkmootError(error.code, text, error.cure);
    }
  }

  async #parsed<Row>(session: string, queries: readonly string[]): Promise<Row[]> {
    const input = [session, ...queries.map((query) => `SELECT pg_catalog.to_jsonb(answer) FROM (${query}) answer;\n`)];
    const lines = (await this.run('psql', [...PSQL, ...ERRORS], { input })).split('\n');
    return lines.filter(Boolean).map((line) => JSON.parse(line));
  }
}

export function literal(text: string): string {
  return `'${text.replaceAll("'", "''")}'`;
}

/** An anonymous block of PL/pgSQL. Its text is a literal, which no name inside it can end. */
export function block(code: string): string {
  return `DO ${literal(code)};`;
}

/** Runs `work`, which must be safe to repeat, again after each outage for as long as `mayWait` says. */
export async function outlasting<T>(
  work: () => Promise<T>,
  mayWait: () => boolean,
  print: (line: string) => void,
): Promise<T> {
  for (let told = ''; ; await sleep(RETRY_MS)) {
    try {
      return await work();
    } catch (error) {
      if (!(error instanceof Outage && mayWait())) throw error;
      if (error.message !== told) print(`waiting for ${error.message}`);
      told = error.message;
    }
  }
}
