/**
 * The search indexes of the cluster. Their definitions are records of the catalog; from these follow the parts that each tablet
 * should have (search/index-part.ts). The same section has a record for each alias, so that one change removes
 * an index with its aliases. An alias always names an index that exists. If an index has the name of an alias, the name means the index.
 */
import { type Catalog, type CatalogRecords, CatalogRefusal } from '../../../../cluster/catalog/catalog.ts';
import { type SlotSpan, sectionsOf, type TabletView } from '../../../../cluster/view.ts';
import type { Sight } from '../../acl/sight.ts';
import type { DatabaseMap } from '../../execution/database-map.ts';
import type { Topology } from '../../execution/topology.ts';
import { databaseSlotsIn, isDatabaseSlot, type SlotRange, slotOfDatabase } from '../../keys/databases.ts';
import { replyError } from '../../protocol/errors.ts';
import { quoted } from '../arguments.ts';
import type { PartHead } from '../index-part.ts';
import type { IndexDefinition, Schema } from '../schema.ts';
import { schemaOf } from '../tablet-parts.ts';

export const INDEXES_SECTION = 'redis-indexes';
export const INDEXES_MAX = 1_000;
export const ALIASES_MAX = 2_000;

interface Alias {
  readonly database: number;
  readonly alias: string;
  /** The name of the index. */
  readonly index: string;
}

export interface AliasChange extends Alias {
  readonly action: 'ADD' | 'UPDATE' | 'DEL';
}

interface CheckedAliasChange extends AliasChange {
  /** The index that the alias named when the user's rights were checked. If it names another, the refusal has that as its detail. */
  readonly before: string | undefined;
}

type IndexChange = { readonly create: IndexDefinition } | { readonly drop: readonly string[] } | CheckedAliasChange;

/** As acl/permissions.ts has it. */
interface Permissions {
  readonly sight: Sight | null;
  coversPrefix(prefix: string, right: 'read' | 'write'): boolean;
}

/** Null: everything. Undefined: there is no such user. */
type PermissionsOf = (user: string) => Permissions | null | undefined;

const recordKey = (database: number, name: string): string => `${database} ${name}`;
const ALIAS_PREFIX = 'alias ';
const aliasKey = (database: number, name: string): string => ALIAS_PREFIX + recordKey(database, name);

/** The keys and records of the section. */
type Entries = Iterable<readonly [string, unknown]>;

export function definitionsIn(entries: Entries): IndexDefinition[] {
  return [...entries].flatMap(([key, record]) => (key.startsWith(ALIAS_PREFIX) ? [] : (record as IndexDefinition)));
}

export function aliasesIn(entries: Entries, { database, args }: IndexDefinition): string[] {
  const prefix = aliasKey(database, '');
  const aliases = [...entries].flatMap(([key, record]) => (key.startsWith(prefix) ? (record as Alias) : []));
  return aliases.flatMap(({ alias, index }) => (index === args[0] ? alias : [])).sort();
}

const rangeOf = ({ slotFirst, slotLast }: SlotSpan): SlotRange => ({ first: slotFirst, last: slotLast });

export class SearchIndexes {
  readonly #catalog: Catalog;
  readonly #topology: Topology;
  readonly #databases: DatabaseMap;
  readonly #permissionsOf: PermissionsOf;

  constructor(catalog: Catalog, topology: Topology, databases: DatabaseMap, permissionsOf: PermissionsOf) {
    this.#databases = databases;
    this.#catalog = catalog;
    this.#topology = topology;
    this.#permissionsOf = permissionsOf;
    catalog.serve(INDEXES_SECTION, (change, records) => apply(change as IndexChange, records));
  }

  get version(): number {
    return this.#catalog.section(INDEXES_SECTION).version;
  }

  get #records(): ReadonlyMap<string, unknown> {
    return this.#catalog.section(INDEXES_SECTION).records;
  }

  /** Of a physical database; left out: of all. */
  definitions(database?: number): IndexDefinition[] {
    const all = definitionsIn(this.#records);
    return database === undefined ? all : all.filter((each) => each.database === database);
  }

  /** By its name or by an alias. */
  find(database: number, name: string): IndexDefinition | undefined {
    const named = (index: string) => this.#records.get(recordKey(database, index)) as IndexDefinition | undefined;
    return named(name) ?? named(this.#aliased(database, name) ?? name);
  }

  /** False once the index has been dropped, even if another one has its name. */
  has({ database, args, id }: IndexDefinition): boolean {
    return this.find(database, args[0] as string)?.id === id;
  }

  /** The name of the index that the alias stands for. */
  #aliased(database: number, alias: string): string | undefined {
    return (this.#records.get(aliasKey(database, alias)) as Alias | undefined)?.index;
  }

  aliasesOf(definition: IndexDefinition): string[] {
    return aliasesIn(this.#records, definition);
  }

  /** Throws for an index that is not there, or whose keys the user may not read. `user` null: anybody. */
  open(database: number, name: string, user: string | null): Schema {
    const definition = this.find(database, name);
    // Clients look for one or another of these three phrases.
    if (definition === undefined)
      throw replyError(`ERR Unknown index name ${quoted(name)}: no such index (index not found)`);
    const schema = schemaOf(definition);
    this.requireRights(schema, user, 'read');
    return schema;
  }

  requireRights(schema: Schema, user: string | null, right: 'read' | 'write'): void {
    if (this.#hasRights(schema, user, right)) return;
    throw replyError(`NOPERM this user has no permissions to ${right} all keys with the prefixes of the index`);
  }

  /** Of the indexes of a physical database that the user may open. */
  names(database: number, user: string): string[] {
    const readable = this.definitions(database).filter((definition) =>
      this.#hasRights(schemaOf(definition), user, 'read'),
    );
    return readable.map(({ args }) => args[0] as string);
  }

  /** The database is looked at for a cursor, which can be read from any other. */
  #hasRights({ prefixes, definition }: Schema, user: string | null, right: 'read' | 'write'): boolean {
    const permissions = user === null ? null : this.#permissionsOf(user);
    if (permissions === null) return true;
    if (permissions?.sight?.seesDatabase(this.#databases.numberOf(definition.database)) === false) return false;
    return prefixes.every((prefix) => permissions?.coversPrefix(prefix, right));
  }

  /** These reject as the catalog does. */
  async create(definition: IndexDefinition): Promise<void> {
    await this.#catalog.change(INDEXES_SECTION, { create: definition });
  }

  async drop(definitions: readonly IndexDefinition[]): Promise<void> {
    await this.#catalog.change(INDEXES_SECTION, { drop: definitions.map(({ id }) => id) });
  }

  /** The user must be allowed to read the index that loses the alias. */
  async changeAlias(change: AliasChange, user: string): Promise<void> {
    for (let before = this.#aliased(change.database, change.alias); ;) {
      if (before !== undefined) this.open(change.database, before, user);
      try {
        await this.#catalog.change(INDEXES_SECTION, { ...change, before } satisfies CheckedAliasChange);
        return;
      } catch (error) {
        if (!(error instanceof CatalogRefusal) || typeof error.detail !== 'string') throw error;
        before = error.detail;
      }
    }
  }

  /** The range, cut where sections begin. Each result has a part of its own. */
  sectionsIn({ first, last }: SlotRange): SlotRange[] {
    if (isDatabaseSlot(first)) return [{ first, last }];
    const starts = this.#topology.view().tablets.flatMap((tablet) => [tablet.slotFirst, ...(tablet.sections ?? [])]);
    const cuts = [first, ...starts.filter((slot) => first < slot && slot <= last)];
    return cuts.map((slot, at) => ({ first: slot, last: (cuts[at + 1] ?? last + 1) - 1 }));
  }

  /** The part of a range that has been divided since is no longer kept up, even if the halves are in one tablet again. */
  isSection({ first, last }: SlotRange): boolean {
    const tablet = this.#topology.tabletOf(first);
    if (isDatabaseSlot(first) || tablet === undefined) return isDatabaseSlot(first);
    return sectionsOf(tablet).some(({ slotFirst, slotLast }) => slotFirst === first && slotLast === last);
  }

  /** `cut`: where a section is about to be divided. */
  partsFor(tablet: TabletView, cut?: number): PartHead[] {
    const definitions = this.definitions();
    if (definitions.length === 0) return [];
    const sections = sectionsOf(tablet).map(rangeOf);
    const halves = sections.flatMap(({ first, last }) =>
      cut === undefined || cut <= first || cut > last
        ? []
        : [
            { first, last: cut - 1 },
            { first: cut, last },
          ],
    );
    const databaseSlots = databaseSlotsIn(tablet.slotFirst, tablet.slotLast);
    const { version } = this;
    return definitions.flatMap((definition) => {
      const slot = slotOfDatabase(definition.database);
      const alone = databaseSlots.includes(slot) ? [{ first: slot, last: slot }] : [];
      const ranges = definition.database === 0 ? [...sections, ...halves] : alone;
      return ranges.map((range) => ({ ...range, definition, version }));
    });
  }
}

function apply(change: IndexChange, records: CatalogRecords): void {
  if ('create' in change) applyCreate(change.create, records);
  else if ('drop' in change) applyDrop(change.drop, records);
  else applyAlias(change, records);
}

function applyCreate(definition: IndexDefinition, records: CatalogRecords): void {
  const [database, name] = [definition.database, definition.args[0] as string];
  // A new index of that name would take the searches that go to the alias.
  if ((records.get(recordKey(database, name)) ?? records.get(aliasKey(database, name))) !== undefined)
    throw new CatalogRefusal('Index already exists');
  if (definitionsIn(records.entries()).length >= INDEXES_MAX)
    throw new CatalogRefusal(`a cluster has at most ${INDEXES_MAX} search indexes`);
  records.put(recordKey(database, name), definition);
}

function applyDrop(ids: readonly string[], records: CatalogRecords): void {
  const dropped = definitionsIn(records.entries()).filter(({ id }) => ids.includes(id));
  const keys = new Set(dropped.map(({ database, args }) => recordKey(database, args[0] as string)));
  for (const [key, { database, index }] of records.entries(ALIAS_PREFIX) as [string, Alias][])
    if (keys.has(recordKey(database, index))) records.delete(key);
  for (const key of keys) records.delete(key);
}

function applyAlias({ action, database, alias, index, before }: CheckedAliasChange, records: CatalogRecords): void {
  const key = aliasKey(database, alias);
  const current = (records.get(key) as Alias | undefined)?.index;
  const exists = current !== undefined;
  if (exists && current !== before) throw new CatalogRefusal('the alias has moved', current);
  if (action === 'DEL') {
    if (!exists) throw new CatalogRefusal('Alias does not exist');
    records.delete(key);
    return;
  }
  if (records.get(recordKey(database, index)) === undefined)
    throw new CatalogRefusal('Unknown index name (or name is an alias itself)');
  if (exists && action === 'ADD') throw new CatalogRefusal('Alias already exists');
  if (!exists && records.entries(ALIAS_PREFIX).length >= ALIASES_MAX)
    throw new CatalogRefusal(`a cluster has at most ${ALIASES_MAX} aliases of search indexes`);
  records.put(key, { database, alias, index } satisfies Alias);
}
