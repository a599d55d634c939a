/** What a client says of itself in its first message (PostgreSQL documentation, "Start-up"). */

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
    else if (name === 'options') for (const [key, given] of readCommandLine(value)) set(key, given);
    else named.push([name.toLowerCase(), value]);
  }
  // As in PostgreSQL, they win over `options` wherever they stand.
  for (const [name, value] of named) set(name, value);
  return { user, database: database === '' ? user : database, settings, own, protocolOptions, replication };
}

function replicationOf(value: string): StartupOptions['replication'] {
  if (value === 'database') return 'logical';
  return /^(false|off|no|0)$/i.test(value) ? 'none' : 'physical';
}

/** `-c name=value`, `-cname=value`, `--name=value`, `-S kB`, `-e`; a backslash takes the meaning from what follows it. */
function readCommandLine(line: string): [string, string][] {
  const words = line.match(/(?:\\[\s\S]|[^\s\\])+/g) ?? [];
  const settings: [string, string][] = [];
  for (let i = 0; i < words.length; i += 1) {
    let word = (words[i] as string).replaceAll(/\\([\s\S])/g, '$1');
    if (word === '-c' || word === '-S') {
      i += 1;
      word += (words[i] ?? '').replaceAll(/\\([\s\S])/g, '$1');
    }
    if (word === '-e') settings.push(['datestyle', 'euro']);
    if (word.startsWith('-S')) settings.push(['work_mem', word.slice(2)]);
    const match = /^(?:-c|--)([^=]+)=([\s\S]*)$/.exec(word);
    if (match !== null) settings.push([(match[1] as string).replaceAll('-', '_').toLowerCase(), match[2] as string]);
  }
  return settings;
}
