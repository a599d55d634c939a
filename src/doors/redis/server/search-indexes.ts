/**
 * The search indexes of the cluster. Their definitions are records of the catalog; from these follow the parts that each tablet
 * should have (search/index-part.ts).
 */
import { type Catalog, type CatalogRecords, CatalogRefusal } from '../../../cluster/catalog/catalog.ts';
import { ClusterVersion, hasVersion } from '../../../cluster/cluster-version.ts';
import { type SlotSpan, sectionsOf, type TabletView } from '../../../cluster/view.ts';
import type { Topology } from '../execution/topology.ts';
import { databaseSlotsIn, isDatabaseSlot, type SlotRange, slotOfDatabase } from '../keys/databases.ts';
import { replyError } from '../protocol/errors.ts';
import { quoted } from '../search/arguments.ts';
import type { PartFormat, PartHead } from '../search/index-part.ts';
import type { IndexDefinition, Schema } from '../search/schema.ts';
import { schemaOf } from '../search/tablet-parts.ts';

export const INDEXES_SECTION = 'redis-indexes';
export const INDEXES_MAX = 1_000;

type IndexChange = { readonly create: IndexDefinition } | { readonly drop: readonly string[] };

/** As acl/permissions.ts has it. */
interface Permissions {
  coversPrefix(prefix: string, right: 'read' | 'write'): boolean;
}

/** Null: everything. Undefined: there is no such user. */
type PermissionsOf = (user: string) => Permissions | null | undefined;

const recordKey = (database: number, name: string): string => `${database} ${name}`;

const rangeOf = ({ slotFirst, slotLast }: SlotSpan): SlotRange => ({ first: slotFirst, last: slotLast });

export class SearchIndexes {
  readonly #catalog: Catalog;
  readonly #topology: Topology;
  readonly #permissionsOf: PermissionsOf;

  constructor(catalog: Catalog, topology: Topology, permissionsOf: PermissionsOf) {
    this.#catalog = catalog;
    this.#topology = topology;
    this.#permissionsOf = permissionsOf;
    catalog.serve(INDEXES_SECTION, (change, records) => apply(change as IndexChange, records));
  }

  get version(): number {
    return this.#catalog.section(INDEXES_SECTION).version;
  }

  /** Of a physical database; left out: of all. */
  definitions(database?: number): IndexDefinition[] {
    const all = [...this.#catalog.section(INDEXES_SECTION).records.values()] as IndexDefinition[];
    return database === undefined ? all : all.filter((each) => each.database === database);
  }

  /** Throws for an index that is not there, or whose keys the user may not read. `user` null: anybody. */
  open(database: number, name: string, user: string | null): Schema {
    const definition = this.#catalog.section(INDEXES_SECTION).records.get(recordKey(database, name));
    // Clients look for one or the other of these phrases.
    if (definition === undefined) throw replyError(`ERR Unknown index name ${quoted(name)}: no such index`);
    const schema = schemaOf(definition as IndexDefinition);
    this.requireRights(schema, user, 'read');
    return schema;
  }

  requireRights({ prefixes }: Schema, user: string | null, right: 'read' | 'write'): void {
    const permissions = user === null ? null : this.#permissionsOf(user);
    if (permissions === null || prefixes.every((prefix) => permissions?.coversPrefix(prefix, right))) return;
    throw replyError(`NOPERM this user has no permissions to ${right} all keys with the prefixes of the index`);
  }

  /** These reject as the catalog does. */
  async create(definition: IndexDefinition): Promise<void> {
    await this.#catalog.change(INDEXES_SECTION, { create: definition });
  }

  async drop(definitions: readonly IndexDefinition[]): Promise<void> {
    await this.#catalog.change(INDEXES_SECTION, { drop: definitions.map(({ id }) => id) });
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

  /** That of new parts. */
  get format(): PartFormat {
    return hasVersion(this.#topology.view(), ClusterVersion.v0_5) ? 2 : 1;
  }

  /** `cut`: where a section is about to be divided. */
  partsFor(tablet: TabletView, cut?: number): PartHead[] {
    const definitions = this.definitions();
    if (definitions.length === 0 || !hasVersion(this.#topology.view(), ClusterVersion.v0_4)) return [];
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
    const { version, format } = this;
    return definitions.flatMap((definition) => {
      const slot = slotOfDatabase(definition.database);
      const alone = databaseSlots.includes(slot) ? [{ first: slot, last: slot }] : [];
      const ranges = definition.database === 0 ? [...sections, ...halves] : alone;
      return ranges.map((range) => ({ ...range, definition, version, format }));
    });
  }
}

function apply(change: IndexChange, records: CatalogRecords): void {
  const entries = records.entries() as [string, IndexDefinition][];
  if ('drop' in change) {
    for (const [key, { id }] of entries) if (change.drop.includes(id)) records.delete(key);
    return;
  }
  const { database, args } = change.create;
  const key = recordKey(database, args[0] as string);
  if (records.get(key) !== undefined) throw new CatalogRefusal('Index already exists');
  if (entries.length >= INDEXES_MAX) throw new CatalogRefusal(`a cluster has at most ${INDEXES_MAX} search indexes`);
  records.put(key, change.create);
}
