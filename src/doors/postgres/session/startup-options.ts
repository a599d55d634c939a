/** What a client says of itself in its first message (PostgreSQL documentation, "Start-up"). */
import { truncatedName } from '../../../postgres-rules/names.ts';
import { badOwnSetting, type Failure, unknownOwnSetting } from '../errors.ts';
import type { PoolMode } from '../pool/kinds.ts';
import { isLowerLevel, SYNCHRONOUS_COMMIT } from '../sql/commit-level.ts';
import { CAUSAL_READS, flagOf, modeOf, OWN_PREFIX, POOL_LIMITS, POOL_MODE } from '../sql/own-settings.ts';
import { readCommandLine } from './command-line.ts';

export interface StartupOptions {
  readonly user: string;
  readonly database: string;
  /** Settings, those of `options` included; names in lower case. */
  readonly settings: ReadonlyMap<string, string>;
  /** The gateway's own settings; null for what the role or database says. */
  readonly own: { readonly mode: PoolMode | null; readonly causalReads: boolean | null };
  /** Options of the protocol (`_pq_.`), of which none is known. */
  readonly protocolOptions: readonly string[];
  readonly replication: 'none' | 'logical' | 'physical';
  /** What is wrong with `options`, or with a setting of the gateway. */
  readonly failure: Failure | null;
}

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
  const asked = { mode: modeOf(own.get(POOL_MODE) ?? ''), causalReads: flagOf(own.get(CAUSAL_READS) ?? '') };
  for (const [name, value] of own) failure ??= objectionTo(name, value);
  return { user, database, settings, own: asked, protocolOptions, replication, failure };
}

/** A client that misspells one would get stale reads, or share a backend that it takes for its own. */
function objectionTo(name: string, value: string): Failure | null {
  if (name === POOL_MODE) return modeOf(value) === null ? badOwnSetting(name, value, 'session or transaction') : null;
  if (name === CAUSAL_READS) return flagOf(value) === null ? badOwnSetting(name, value, 'on or off') : null;
  return POOL_LIMITS.includes(name) ? null : unknownOwnSetting(name);
}

function replicationOf(value: string): StartupOptions['replication'] {
  if (value === 'database') return 'logical';
  return /^(false|off|no|0)$/i.test(value) ? 'none' : 'physical';
}
