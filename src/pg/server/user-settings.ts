/** What users may set of PostgreSQL: everything that neither is the cluster's own nor leads to code that is not PostgreSQL's. */

import { access } from 'node:fs/promises';
import { join } from 'node:path';
import { unlessAbsent } from '../../base/absence.ts';
import { DEFAULTS_MARK } from '../../postgres-rules/defaults.ts';
import { LIBRARY_LISTS } from '../../postgres-rules/settings.ts';
import { isFileFault, isShortage } from '../../storage/failed-reads.ts';
import { isManaged } from './settings.ts';

const NAME = /^[A-Za-z_][\w$]*(\.[A-Za-z_][\w$]*)?$/;
/** An element of a list of libraries, as PostgreSQL writes and reads them; `$libdir` is PostgreSQL's own folder. */
const LIBRARY = /^(?:\$libdir\/(plugins\/)?)?([A-Za-z0-9_][\w-]*)(?:\.(?:so|dylib|dll))?$/;
const SUFFIXES = ['so', 'dylib', 'dll'];

/** PostgreSQL would start with them, and nobody could follow; or its log would not tell the node what a standby lacks. */
const UNUSABLE: Readonly<Record<string, readonly string[]>> = {
  wal_level: ['minimal'],
  log_error_verbosity: ['terse'],
  log_min_messages: ['fatal', 'panic'],
};

const RESTRICTS_TLS =
  /^ssl_(?:m(?:in|ax)_protocol_version|(?:tls13_)?ciphers|groups|ecdh_curve|(?:ca|crl|cert|key)_file|crl_dir)$/;

/** They apply to TCP connections, and the servers have only a Unix socket. */
const PROBES_TCP = /^tcp_(?:keepalives_(?:idle|interval|count)|user_timeout)$/;

/** With less of them PostgreSQL does not start where there are replication slots, or only without these. */
const WANTED_BY_SLOTS: readonly string[] = ['wal_level', 'max_replication_slots'];

/** Those that a server keeps that starts without the settings of users. They take next to nothing of its machine, and no user has set the mark. */
export function alwaysKept(settings: Readonly<Record<string, string>>): Readonly<Record<string, string>> {
  return Object.fromEntries(
    Object.entries(settings).filter(([name]) => name === DEFAULTS_MARK || WANTED_BY_SLOTS.includes(name.toLowerCase())),
  );
}

/** Why a setting is refused, in words; null when it is not. `libraries`: PostgreSQL's folder of them, null when it is not known. */
export async function refusalOf(name: string, value: string, libraries: string | null): Promise<string | null> {
  if (isManaged(name)) return `the setting ${name} of PostgreSQL is managed by the cluster`;
  if (!NAME.test(name) || /[\0\n\r]/.test(value)) return `PostgreSQL has no setting like ${name}`;
  const known = name.toLowerCase();
  // From PostgreSQL 19 on, log_min_messages is a list with a level for each kind of process.
  const words = value.toLowerCase().match(/\w+/g) ?? [];
  if (words.some((word) => UNUSABLE[known]?.includes(word))) return `${name} cannot be ${value} in a cluster`;
  if (RESTRICTS_TLS.test(known) && !isKeptByGateway(known, value))
    return `${name} would have no effect, since TLS ends in the gateway, which uses the certificates of --tls-dir`;
  if (PROBES_TCP.test(known))
    return `${name} would have no effect, since the connections of clients end in the gateway; start the nodes with --keepalive-ms instead`;
  return LIBRARY_LISTS.includes(known) ? refusalOfLibraries(known, value, libraries) : null;
}

/** Node.js takes no protocol before TLS 1.2. */
function isKeptByGateway(name: string, value: string): boolean {
  return value === '' || (name === 'ssl_min_protocol_version' && /^tlsv1(?:\.[12])?$/i.test(value));
}

async function refusalOfLibraries(name: string, value: string, folder: string | null): Promise<string | null> {
  if (value.trim() === '') return null;
  for (const part of value.split(',')) {
    const element = part.trim().replace(/^"(.*)"$/, '$1');
    const found = LIBRARY.exec(element);
    if (found === null) {
      return `${name} takes names of libraries in the folder of PostgreSQL itself, without a path, and not ${element || 'an empty one'}`;
    }
    const [, plugins, library = ''] = found;
    // Where everybody may name libraries, PostgreSQL looks only among those for everybody.
    const isPlugin = plugins !== undefined || (name === 'local_preload_libraries' && !element.includes('/'));
    if (folder !== null && !(await isLibrary(isPlugin ? join(folder, 'plugins') : folder, library))) {
      return `PostgreSQL has no library ${element} on this node, in ${folder}`;
    }
  }
  return null;
}

export async function isLibrary(folder: string, name: string): Promise<boolean> {
  for (const suffix of SUFFIXES) {
    const path = join(folder, `${name}.${suffix}`);
    // A setting that is refused is taken out of its file, so a failing disk must not pass for a missing library.
    const found = await unlessAbsent(path, () => access(path)).catch((error: unknown) => {
      if (isFileFault(error) || isShortage(error)) throw error;
      return null;
    });
    if (found !== null) return true;
  }
  return false;
}

const LINE = /^\s*([\w.$]+)\s*=?\s*(?:'((?:[^'\\]|''|\\.)*)'|([^\s#]*))/;

/** The text of a configuration file without the lines that `refusalOf` refuses: ALTER SYSTEM or older software has written them. */
export async function withoutRefused(text: string, libraries: string | null): Promise<string> {
  const kept: string[] = [];
  for (const line of text.split('\n')) {
    const [, name, quoted, plain = ''] = LINE.exec(line) ?? [];
    const value = quoted === undefined ? plain : quoted.replaceAll("''", "'").replace(/\\(.)/g, '$1');
    if (name === undefined || (await refusalOf(name, value, libraries)) === null) kept.push(line);
  }
  return kept.join('\n');
}
