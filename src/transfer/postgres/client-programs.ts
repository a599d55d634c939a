/** Runs PostgreSQL's own programs as clients of the door. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import type { Readable, Writable } from 'node:stream';
import { buffer, text } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import { decodeText } from '../../base/decode-text.ts';
import { FolkmootError } from '../../base/errors.ts';

const REASON_CHARS_MAX = 1_000;

export interface Database {
  readonly url: string;
  /** Where the URL has none. */
  readonly password: string | undefined;
}

export interface RunOptions {
  /** What it connects to. */
  readonly database?: Database;
  /** A file descriptor, or bytes of which it need not read all. */
  readonly input?: number | AsyncIterable<Buffer> | Iterable<string> | undefined;
  /** Takes what it prints, in place of the result. */
  readonly output?: Writable;
  readonly stop?: AbortSignal;
}

/** A program has run, and failed. */
export class ProgramError extends FolkmootError {
  /** Null if a signal has ended it. */
  readonly exitCode: number | null;

  constructor(reason: string, exitCode: number | null) {
    super('BAD_REQUEST', reason, 'Remove the cause and run the command again.');
    this.exitCode = exitCode;
  }
}

/** Resolves with what the program has printed, and rejects with its first error. */
export async function run(program: string, list: readonly string[], options: RunOptions): Promise<string> {
  const { database, input = 'ignore', output, stop } = options;
  const connection = database === undefined ? undefined : withoutPassword(database);
  const password = connection?.password;
  const child = spawn(program, connection ? ['--no-password', `--dbname=${connection.url}`, ...list] : list, {
    env: password === undefined ? process.env : { ...process.env, PGPASSWORD: password },
    signal: stop,
    stdio: [typeof input === 'object' ? 'pipe' : input, 'pipe', 'pipe'],
  });
  // The exit code tells whether the program has had enough of it.
  if (typeof input === 'object' && child.stdin !== null) pipeline(input, child.stdin).catch(() => undefined);
  const stdout = child.stdout as Readable;
  const nothing = (): Buffer => Buffer.alloc(0);
  const read = output === undefined ? buffer(stdout) : pipeline(stdout, output).then(nothing, nothing);
  const ended = Promise.all([read, text(child.stderr as Readable), once(child, 'exit')]);
  const [printed, said, [code]] = await ended.catch((cause: unknown) => {
    const cure = "Install PostgreSQL's client programs (Debian: postgresql-client), and put them on PATH.";
    throw new FolkmootError('NOT_FOUND', `${program} cannot be run`, cure, { cause });
  });
  if (code === 0) return decodeText(printed);
  const reason = said
    .slice(Math.max(0, said.search(/^.*error:/im)))
    .replace(/\s+/g, ' ')
    .trim();
  throw new ProgramError(reason.slice(0, REASON_CHARS_MAX) || `${program} failed`, code);
}

/** The name of the database, as libpq takes it from the URL. */
export function nameOf(database: Database): string {
  const url = new URL(withoutPassword(database).url);
  return decodeURIComponent(takeParameter(url, 'dbname') ?? (url.pathname.slice(1) || url.username));
}

/** The database of the same server from which others are created and dropped. */
export function maintenanceDatabase({ url: text, password }: Database): Database {
  const url = new URL(text);
  url.pathname = '/postgres';
  takeParameter(url, 'dbname');
  return { url: url.href, password };
}

/** With those of the parameters that the URL lacks. */
export function withDefaults(
  { url: text, password }: Database,
  defaults: Record<string, string | undefined>,
): Database {
  const url = new URL(text);
  const added = Object.entries(defaults).flatMap(([name, value]) =>
    value === undefined || url.searchParams.has(name) ? [] : `${name}=${encodeURIComponent(value)}`,
  );
  url.search = [url.search.slice(1), ...added].filter(Boolean).join('&');
  return { url: url.href, password };
}

/** Others on the machine can read a program's arguments. */
export function withoutPassword(database: Database): Database {
  try {
    const url = new URL(database.url);
    if (url.hostname === '') throw new URIError();
    const password = decodeURIComponent(takeParameter(url, 'password') ?? url.password) || database.password;
    url.password = '';
    url.username ||= 'postgres';
    return { url: url.href, password };
  } catch {
    const cure = 'Write postgres://[USER[:PASSWORD]@]HOST[:PORT]/DATABASE.';
    throw new FolkmootError('OPTION_INVALID', 'The address is not the URL of a database.', cure);
  }
}

/** Removes it, and returns its value still encoded. `searchParams` would take `+` for a space and write one so, which libpq does not. */
function takeParameter(url: URL, name: string): string | undefined {
  const parameters = url.search.slice(1).split('&');
  const isNamed = (parameter: string): boolean => parameter.startsWith(`${name}=`);
  url.search = parameters.filter((parameter) => !isNamed(parameter)).join('&');
  return parameters.findLast(isNamed)?.slice(name.length + 1);
}
