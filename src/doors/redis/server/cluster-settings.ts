/**
 * The settings that are records of the catalog, so that they hold on all nodes, through restarts, and in backups. A record
 * outweighs the node's option of the same meaning.
 */
import { FolkmootError } from '../../../base/errors.ts';
import { type Catalog, CatalogRefusal } from '../../../cluster/catalog/catalog.ts';
import { ClusterVersion, versionObstacle } from '../../../cluster/cluster-version.ts';
import type { Router } from '../../../cluster/view.ts';
import type { PhaseWatch } from '../../common/phase-watch.ts';
import { type Configuration, canonicalName, failed, type SettingValues } from './configuration.ts';
import { CLUSTER_SETTINGS, DATABASE_SETTINGS, EFFECTIVE_SETTINGS } from './setting-names.ts';

export const SETTINGS_SECTION = 'redis-settings';

const STORED: readonly string[] = [...CLUSTER_SETTINGS, ...DATABASE_SETTINGS, ...EFFECTIVE_SETTINGS];

/** Null removes the record, from cluster version 7 on. */
type Changes = readonly (readonly [name: string, value: string | null])[];

export interface SettingsHost {
  readonly catalog: Catalog;
  readonly router: Pick<Router, 'view'>;
  readonly phase: Pick<PhaseWatch, 'isReadOnly'>;
  readonly configuration: Configuration;
  onChange(): void;
}

export class ClusterSettings {
  readonly #host: SettingsHost;
  readonly #defaults: ReadonlyMap<string, string>;
  #records: ReadonlyMap<string, string> = new Map();
  /** Set on this node alone, since they could not be stored then. */
  readonly #unstored = new Set<string>();
  #version = 0;

  constructor(host: SettingsHost) {
    this.#host = host;
    this.#defaults = new Map(STORED.map((name) => [name, host.configuration.value(name)]));
    host.catalog.serve(SETTINGS_SECTION, (changes, records) => {
      for (const [name, value] of changes as Changes) {
        if (value === null) records.delete(name);
        else records.put(name, value);
      }
    });
    host.catalog.watch(SETTINGS_SECTION, () => this.#load());
    this.#load();
  }

  /** By name. */
  get stored(): Record<string, string> {
    return Object.fromEntries(this.#records);
  }

  /** Why only the settings of release 0.6 can be stored; null when all can. */
  get obstacle(): string | null {
    return versionObstacle(this.#host.router.view(), ClusterVersion.v0_7, 'this');
  }

  /** All or none of them. The promise, if one is stored, resolves when all live nodes have it. Throws the error of CONFIG SET. */
  set(checked: SettingValues): Promise<void> | undefined {
    const { configuration, phase } = this.#host;
    const { obstacle } = this;
    const values = checked.map(([name, value]) => [canonicalName(name), value] as const);
    const limit = values.find(([name]) => DATABASE_SETTINGS.includes(name));
    if (limit !== undefined && obstacle !== null) throw failed(limit[0], obstacle);
    // A standby's records are those of its primary.
    const storesAll = obstacle === null && !phase.isReadOnly;
    const stored = values.filter(([name]) => STORED.includes(name) && (storesAll || !isEffective(name)));
    const own = values.filter((pair) => !stored.includes(pair));
    const applyOwn = (): void => {
      configuration.apply(own);
      for (const [name] of own) if (isEffective(name)) this.#unstored.add(name);
    };
    if (stored.length > 0) return this.#change(stored).then(applyOwn);
    applyOwn();
    return undefined;
  }

  /** CONFIG REWRITE: stores what was set on this node while that was not possible. */
  rewrite(): Promise<void> | undefined {
    const values = [...this.#unstored].map((name) => [name, this.#host.configuration.value(name)] as const);
    return values.length === 0 ? undefined : this.#change(values);
  }

  /** For the admin port: each node returns to its option, or to the default. Rejects with `FolkmootError`. */
  async reset(given: string): Promise<void> {
    const name = canonicalName(given.toLowerCase());
    if (!STORED.includes(name)) {
      const text = `the cluster stores no Redis setting "${given}"`;
      throw new FolkmootError('NOT_FOUND', text, 'Run "folkmoot redis settings" to list those that are stored.');
    }
    const { obstacle } = this;
    if (obstacle !== null)
      throw new FolkmootError('CONFLICT', obstacle, 'Until then, a restart resets the settings of a node.');
    await this.#change([[name, null]]).catch((cause: Error) => {
      if (cause instanceof CatalogRefusal)
        throw new FolkmootError('CONFLICT', cause.message, 'Reset it on the primary cluster.', { cause });
      throw new FolkmootError('UNAVAILABLE', cause.message, 'Check "folkmoot status", and try again.', { cause });
    });
  }

  async #change(changes: Changes): Promise<void> {
    await this.#host.catalog.change(SETTINGS_SECTION, changes);
    // A record that has stayed as it was must still replace this node's own value.
    this.#apply(changes.map(([name]) => name));
  }

  #load(): void {
    const { version, records } = this.#host.catalog.section(SETTINGS_SECTION);
    // A replica that is being rebuilt begins without records.
    if (version <= this.#version) return;
    this.#version = version;
    const before = this.#records;
    this.#records = new Map(STORED.flatMap((name) => (records.has(name) ? [[name, String(records.get(name))]] : [])));
    this.#apply(STORED.filter((name) => before.get(name) !== this.#records.get(name)));
  }

  #apply(names: readonly string[]): void {
    for (const name of names) this.#unstored.delete(name);
    this.#host.configuration.apply(
      names.map((name) => [name, this.#records.get(name) ?? (this.#defaults.get(name) as string)]),
    );
    this.#host.onChange();
  }
}

function isEffective(name: string): boolean {
  return EFFECTIVE_SETTINGS.includes(name);
}
