/** What a door knows of the cluster's part in a pair of regions. The record changes with every step of a standby, and this only with the phase. */
import { BACKUP_SECTION, COPIED_KEY } from '../../cluster/backup/records.ts';
import type { Catalog } from '../../cluster/catalog/catalog.ts';
import { isReadOnly, STANDBY_SECTION, standbyRecordOf } from '../../cluster/catalog/standby-record.ts';

export class PhaseWatch {
  /** A field, since every write asks. */
  isReadOnly = false;
  readonly #catalog: Catalog;
  readonly #listeners: ((isDemoted: boolean) => void)[] = [];
  #version = -1;
  #state = '';
  #restoreVersion = -1;
  #lastCopy: unknown;

  constructor(catalog: Catalog) {
    this.#catalog = catalog;
    catalog.watch(STANDBY_SECTION, () => this.#load());
    catalog.watch(BACKUP_SECTION, () => this.#loadRestore());
    this.#load();
    this.#loadRestore();
  }

  /**
   * Calls `listener` when the phase has changed or a whole restore has ended, also if this node has missed what was in between. The
   * tablets may hold another history by then, in which ids and stamps repeat, so the listener forgets what it remembers of their keys.
   * `isDemoted`: the cluster has taken writes until now, and no longer does.
   */
  watch(listener: (isDemoted: boolean) => void): void {
    this.#listeners.push(listener);
  }

  #loadRestore(): void {
    const { version, records } = this.#catalog.section(BACKUP_SECTION);
    if (version <= this.#restoreVersion) return;
    this.#restoreVersion = version;
    if (records.get(COPIED_KEY) === this.#lastCopy) return;
    this.#lastCopy = records.get(COPIED_KEY);
    for (const listener of this.#listeners) listener(false);
  }

  #load(): void {
    const { version } = this.#catalog.section(STANDBY_SECTION);
    // A replica that is being rebuilt begins without records.
    if (version <= this.#version) return;
    this.#version = version;
    const { phase = 'primary', generation = 0, point } = standbyRecordOf(this.#catalog) ?? {};
    const state = `${phase} ${generation} ${point?.clusterId}`;
    if (state === this.#state) return;
    this.#state = state;
    const wasReadOnly = this.isReadOnly;
    this.isReadOnly = isReadOnly(this.#catalog);
    for (const listener of this.#listeners) listener(this.isReadOnly && !wasReadOnly);
  }
}
