/** What a client says of itself in its first message (PostgreSQL documentation, "Start-up"). */
import { truncatedName } from '../../../postgres-rules/names.ts';
import type { Failure } from '../errors.ts';
import { isLowerLevel, SYNCHRONOUS_COMMIT } from '../sql/commit-level.ts';
import { readCommandLine } from './command-line.ts';

export interface StartupOptions {
  readonly user: string;
  readonly database: string;
  /** Settings, those of `options` included; names in lower case. */
  readonly settings: ReadonlyMap<string, string>;
  /** Settings of the gateway: `folkmoot.pool_mode` and the like. */
  readonly own: ReadonlyMap<string, string>;
  /** Options of the protocol (`_pq_.`), of which none is known. */
  readonly protocolOptions: readonly string[];
  readonly replication: 'none' | 'logical' | 'physical';
  /** What is wrong with `options`. */
  readonly failure: Failure | null;
}

const OWN_PREFIX = 'folkmoot.';

/** Null when it is cut off. `body`: what follows the version. */
export function readStartup(body: Buffer): StartupOptions | null {
  if (body.at(-1) !== 0) return null;
  const words = body.toString('utf8', 0, body.length - 1).split('\0');
  const settings = new Map<string, string>();
  const own = new Map<string, string>();
  const protocolOptions: string[] = [];
  const named: [string, string][] = [];
  let user = '';
  let database = '';
  let replication: StartupOptions['replication'] = 'none';
  let failure: Failure | null = null;
  const set = (name: string, value: string): void => {
    (name.startsWith(OWN_PREFIX) ? own : settings).set(name, value);
  };
  for (let i = 0; i + 1 < words.length; i += 2) {
    const name = words[i] as string;
    const value = words[i + 1] as string;
    if (name === '') break;
    if (name.startsWith('_pq_.')) protocolOptions.push(name);
    else if (name === 'user') user = value;
    else if (name === 'database') database = value;
    else if (name === 'replication') replication = replicationOf(value);
    else if (name === 'options') {
      const switches = readCommandLine(value);
      if (Array.isArray(switches)) for (const [key, given] of switches) set(key, given);
      else failure = switches;
    } else named.push([name.toLowerCase(), value]);
  }
  // As in PostgreSQL, they win over `options` wherever they stand.
  for (const [name, value] of named) set(name, value);
  if (isLowerLevel(settings.get(SYNCHRONOUS_COMMIT) ?? '')) settings.set(SYNCHRONOUS_COMMIT, 'on');
  database = truncatedName(database === '' ? user : database);
  return { user, database, settings, own, protocolOptions, replication, failure };
}

function replicationOf(value: string): StartupOptions['replication'] {
  if (value === 'database') return 'logical';
  return /^(false|off|no|0)$/i.test(value) ? 'none' : 'physical';
}
