/**
 * The token by which whoever can read a node's data folder is a superuser at its admin port, from the node's machine.
 * It is new at every start.
 *
 *   secret, 64 hexadecimal digits | _ | port | _ | the address that the port is bound to
 *
 * The port tells callers on its machine where the file is, and any process could tell them the same. So a token names
 * the port that it is for, and `folkmoot` sends it nowhere else.
 */
import { createHash, randomBytes, timingSafeEqual } from 'node:crypto';
import { readFile, rm, stat, writeFile } from 'node:fs/promises';
import { isIPv4 } from 'node:net';
import { basename, resolve } from 'node:path';

const TOKEN_FILE = 'admin-token';
const TOKEN_BYTES_MAX = 256;
/** A header of an answer that asks for a log-in: the path of the file, encoded as a part of a URI. */
export const TOKEN_FILE_HEADER = 'folkmoot-token-file';

export interface Endpoint {
  readonly address: string;
  readonly port: number;
}

export class AdminToken {
  readonly path: string;
  #digest: Buffer | null = null;

  constructor(dataFolder: string) {
    this.path = resolve(dataFolder, TOKEN_FILE);
  }

  async issue({ address, port }: Endpoint): Promise<void> {
    const token = `${randomBytes(32).toString('hex')}_${port}_${address}`;
    // A file that is there would keep its mode.
    await rm(this.path, { force: true });
    await writeFile(this.path, `${token}\n`, { mode: 0o600, flag: 'wx' });
    this.#digest = digestOf(token);
  }

  /** Leaves the file alone unless it is this one's: a second process on the folder stops, too. */
  async withdraw(): Promise<void> {
    if (this.#digest === null) return;
    this.#digest = null;
    await rm(this.path, { force: true });
  }

  matches(given: string): boolean {
    return this.#digest !== null && timingSafeEqual(digestOf(given), this.#digest);
  }
}

/** The token for a port of this machine, from the file that its header names. Null when there is none to be had. */
export async function findToken(header: string, { address, port }: Endpoint): Promise<string | null> {
  try {
    const path = decodeURIComponent(header);
    const found = await stat(path);
    if (basename(path) !== TOKEN_FILE || !found.isFile() || found.size > TOKEN_BYTES_MAX) return null;
    const token = (await readFile(path, 'latin1')).trim();
    const [, boundPort, bound] = token.split('_');
    const isThere = bound === address || bound === '::' || (bound === '0.0.0.0' && isIPv4(address));
    return isThere && boundPort === String(port) ? token : null;
  } catch {
    // It is another account's: the caller logs in as a user.
    return null;
  }
}

function digestOf(token: string): Buffer {
  return createHash('sha256').update(token).digest();
}
