/** The certificates of one side's servers. `folkmoot cert` makes those of the peers too, so all have the same kind of key. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

const PROGRAM = fileURLToPath(new URL('../../../bin/folkmoot.js', import.meta.url));

export interface HostFiles {
  readonly folder: string;
  readonly certificate: string;
  readonly key: string;
}

export class Certificates {
  readonly #folder: string;
  readonly ca: string;
  /** For `Endpoint.certificates`. */
  readonly client: string;

  /** Makes them in a new folder inside `parent`. */
  constructor(parent: string, hosts: readonly string[]) {
    mkdirSync(parent, { recursive: true });
    // Never the name of an earlier round, since the loads remember certificates by their folder.
    this.#folder = mkdtempSync(join(parent, 'certs-'));
    this.ca = join(this.#folder, 'ca.crt');
    this.client = join(this.#folder, 'client');
    execFileSync(process.execPath, [PROGRAM, 'cert', `--dir=${this.#folder}`, `--hosts=${[...new Set(hosts)]}`]);
  }

  of(host: string): HostFiles {
    const folder = join(this.#folder, host);
    return { folder, certificate: join(folder, 'node.crt'), key: join(folder, 'node.key') };
  }
}
