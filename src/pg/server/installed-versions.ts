/** The major versions of PostgreSQL on this machine. A server's data changes its version by an upgrade or a clone. */
import { join } from 'node:path';
import { isThere } from '../../base/absence.ts';
import {
  type Binaries,
  type BinaryWishes,
  findBinaries,
  POSTGRES_VERSION_MAX,
  POSTGRES_VERSION_MIN,
  versionOfData,
} from './binaries.ts';

export class InstalledVersions {
  readonly #first: Binaries;
  readonly #wishes: BinaryWishes;

  /** `first`: those that the node started with. */
  constructor(first: Binaries, wishes: BinaryWishes) {
    this.#first = first;
    this.#wishes = wishes;
  }

  /** Others are looked for each time, since they may be installed while the node runs. */
  async find(version: number): Promise<Binaries | null> {
    if (version === this.#first.majorVersion) return this.#first;
    const search = await findBinaries({ ...this.#wishes, version });
    return 'binaries' in search ? search.binaries : null;
  }

  async forData(dataFolder: string): Promise<Binaries | null> {
    const version = await versionOfData(dataFolder);
    return version === null ? null : this.find(version);
  }

  /** Why that data cannot be upgraded here; '' when it can. */
  async upgradeObstacle(dataFolder: string, version: number): Promise<string> {
    if (version > POSTGRES_VERSION_MAX)
      return `its Folkmoot supports PostgreSQL ${POSTGRES_VERSION_MIN} to ${POSTGRES_VERSION_MAX}, not ${version}`;
    const from = await this.forData(dataFolder);
    if (from !== null && from.majorVersion >= version) return `its data is of PostgreSQL ${from.majorVersion} already`;
    const to = await this.find(version);
    if (to === null)
      return `PostgreSQL ${version} was not found; install it, and add it to --postgres-bin if that is set`;
    return (await isThere(join(to.folder, 'pg_upgrade'))) ? '' : `${to.folder} has no pg_upgrade`;
  }
}
