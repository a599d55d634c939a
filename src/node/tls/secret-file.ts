/** The secret that nodes without certificates share, as a file in the data folder that only the node's user can read. */

import { randomBytes } from 'node:crypto';
import { chmod, open, readFile, rename, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { unlessAbsent } from '../../base/absence.ts';
import { decodeText } from '../../base/decode-text.ts';
import { errnoOf, FolkmootError } from '../../base/errors.ts';
import type { SecretSource } from '../../cluster/membership/secret-watch.ts';
import { SECRET_LENGTH_MIN } from '../../cluster/transport/cluster-secret.ts';

export const SECRET_FILE = 'peer-secret';
const PRIVATE = 0o600;
const OF_OTHERS = 0o077;

export class SecretFile implements SecretSource {
  readonly path: string;
  #hasMade = false;

  constructor(dataFolder: string) {
    this.path = join(dataFolder, SECRET_FILE);
  }

  /** Null when there is none. Rejects when it cannot be used. */
  async read(): Promise<string | null> {
    try {
      const found = await unlessAbsent(this.path, () => stat(this.path));
      if (found === null) return null;
      if ((found.mode & OF_OTHERS) !== 0) await chmod(this.path, PRIVATE);
      return checkedSecret(decodeText(await readFile(this.path)), this.path);
    } catch (error) {
      if (errnoOf(error) !== 'EACCES' && errnoOf(error) !== 'EPERM') throw error;
      throw new FolkmootError(
        'FOLDER_UNUSABLE',
        `${this.path} belongs to another user`,
        "Make it the node's own: chown, then chmod 600.",
        { cause: error },
      );
    }
  }

  /** Durable before anybody is refused for not knowing it. */
  async make(): Promise<string> {
    const secret = randomBytes(SECRET_LENGTH_MIN).toString('hex');
    const file = await open(`${this.path}.new`, 'w', PRIVATE);
    try {
      await file.writeFile(`${secret}\n`);
      await file.sync();
    } finally {
      await file.close();
    }
    await rename(`${this.path}.new`, this.path);
    const folder = await open(dirname(this.path), 'r');
    await folder.sync().finally(() => folder.close());
    this.#hasMade = true;
    return secret;
  }

  /** Nobody else has it yet. */
  get hasMade(): boolean {
    return this.#hasMade;
  }
}

/** Without white space around it, which a file and a variable made from one differ in. Throws OPTION_INVALID for one that could be guessed. */
export function checkedSecret(given: string, where: string): string {
  const secret = given.trim();
  if (secret.length >= SECRET_LENGTH_MIN) return secret;
  throw new FolkmootError(
    'OPTION_INVALID',
    `the secret of the cluster in ${where} is shorter than ${SECRET_LENGTH_MIN} characters`,
    'Copy that of another node, or make a new one for all: openssl rand -hex 32.',
  );
}
