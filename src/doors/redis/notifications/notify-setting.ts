/**
 * `notify-keyspace-events` is a record of the catalog, unlike other settings: events arise on whichever node leads a
 * key, and a client sets it on the one node that it knows.
 */
import type { Catalog } from '../../../cluster/catalog/catalog.ts';
import { expandClasses, NOTIFY_SETTING } from './event-classes.ts';

const SECTION = 'redis-settings';

export class NotifySetting {
  /** As CONFIG GET shows it. */
  text = '';
  /** One letter for each class that is on. */
  classes = '';
  readonly #catalog: Catalog;

  constructor(catalog: Catalog) {
    this.#catalog = catalog;
    catalog.serve(SECTION, (text, records) => records.put(NOTIFY_SETTING, String(text)));
    catalog.watch(SECTION, () => this.#load());
    this.#load();
  }

  #load(): void {
    this.text = String(this.#catalog.section(SECTION).records.get(NOTIFY_SETTING) ?? '');
    this.classes = expandClasses(this.text);
  }

  /** Resolves when all live nodes have it. */
  async set(text: string): Promise<void> {
    await this.#catalog.change(SECTION, text);
  }
}
