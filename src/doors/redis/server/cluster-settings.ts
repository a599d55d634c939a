/**
 * The settings that are records of the catalog. They act on whichever node leads a key, while a client sets them on the
 * one node that it knows.
 */
import type { Catalog } from '../../../cluster/catalog/catalog.ts';
import { CLUSTER_SETTINGS, type Configuration, type SettingValues } from './configuration.ts';

export const SETTINGS_SECTION = 'redis-settings';

export class ClusterSettings {
  readonly #catalog: Catalog;
  readonly #configuration: Configuration;
  readonly #onChange: () => void;
  /** A restore may remove records. */
  readonly #defaults: SettingValues;
  #version = 0;

  constructor(catalog: Catalog, configuration: Configuration, onChange: () => void) {
    this.#catalog = catalog;
    this.#configuration = configuration;
    this.#onChange = onChange;
    this.#defaults = CLUSTER_SETTINGS.map((name) => [name, configuration.value(name)]);
    catalog.serve(SETTINGS_SECTION, (values, records) => {
      for (const [name, value] of values as SettingValues) records.put(name, value);
    });
    catalog.watch(SETTINGS_SECTION, () => this.#load());
    this.#load();
  }

  #load(): void {
    const { version, records } = this.#catalog.section(SETTINGS_SECTION);
    // A replica that is being rebuilt begins without records.
    if (version <= this.#version) return;
    this.#version = version;
    this.#configuration.apply(this.#defaults.map(([name, value]) => [name, String(records.get(name) ?? value)]));
    this.#onChange();
  }

  /** Resolves when all live nodes have them. */
  async set(values: SettingValues): Promise<void> {
    await this.#catalog.change(SETTINGS_SECTION, values);
  }
}
