/**
 * What the salts of names that nobody has are made from. SCRAM shows a user's salt to whoever asks, so one that differed
 * from node to node, or after a restart, would tell that the user is made up.
 *
 * It has a section of its own, written when it is first missed, since clusters formed by version 0.1 have none.
 */

import { randomBytes } from 'node:crypto';
import type { Catalog } from '../catalog/catalog.ts';
import { UNFENCED } from '../catalog/catalog.ts';
import { isReadOnly } from '../catalog/standby-record.ts';

const SECTION = 'decoy';
const KEY = 'secret';

export class DecoySecret {
  readonly #catalog: Catalog;
  readonly #own = randomBytes(32).toString('hex');
  #isOffering = false;

  constructor(catalog: Catalog) {
    this.#catalog = catalog;
    catalog.serve(SECTION, (offered, records) => {
      if (records.get(KEY) === undefined) records.put(KEY, offered);
    });
  }

  /** This node's own while the cluster has none. */
  bytes(): Buffer {
    void this.agree();
    return Buffer.from(this.#agreed() ?? this.#own, 'hex');
  }

  /** Offers this node's secret unless the cluster has one. */
  async agree(): Promise<void> {
    if (this.#isOffering || this.#agreed() !== undefined || isReadOnly(this.#catalog)) return;
    this.#isOffering = true;
    // Without a leader, the next use tries again.
    await this.#catalog.change(SECTION, this.#own, UNFENCED).catch(() => undefined);
    this.#isOffering = false;
  }

  #agreed(): string | undefined {
    return this.#catalog.section(SECTION).records.get(KEY) as string | undefined;
  }
}
