/**
 * Which physical database (databases.ts) each number stands for. SWAPDB changes this record of the catalog and moves no
 * key.
 *
 * A swap takes two changes: the first tells all live nodes the new map, the second retires the old one. Leaders refuse
 * commands that a retired map has routed to a database whose number has changed, so a node that was cut off meanwhile cannot write
 * to the wrong one.
 */
import { type Catalog, CatalogUnknown } from '../../../cluster/catalog/catalog.ts';
import { DATABASE_COUNT, databaseOf } from '../keys/databases.ts';

export const DATABASES_SECTION = 'redis-databases';
const RECORD = 'map';

interface MapRecord {
  /** By the number that clients select. */
  readonly physical: readonly number[];
  /** The number of swaps so far. */
  readonly epoch: number;
  /** Maps of earlier epochs are retired. */
  readonly epoch_min: number;
}

type MapChange = { readonly swap: readonly [number, number] } | { readonly epoch_min: number };

const UNSWAPPED: MapRecord = { physical: [...Array(DATABASE_COUNT).keys()], epoch: 0, epoch_min: 0 };

/** The first records of a cluster whose database 0 is on one tablet: as after SWAPDB 0 15, which makes 15 the spread one. */
export function keysTogether(): Record<string, Record<string, MapRecord>> {
  const swapped = changed(UNSWAPPED, { swap: [0, DATABASE_COUNT - 1] });
  return { [DATABASES_SECTION]: { [RECORD]: changed(swapped, { epoch_min: swapped.epoch }) } };
}

export class DatabaseMap {
  current = UNSWAPPED;
  onSwap: () => void = () => undefined;
  readonly #catalog: Catalog;
  #version = 0;
  /** By physical database: an epoch from which on it has had its number. */
  readonly #numberedSince = new Array<number>(DATABASE_COUNT).fill(0);

  constructor(catalog: Catalog) {
    this.#catalog = catalog;
    catalog.serve(DATABASES_SECTION, (change, records) => {
      const record = changed((records.get(RECORD) ?? UNSWAPPED) as MapRecord, change as MapChange);
      records.put(RECORD, record);
      return record.epoch;
    });
    catalog.watch(DATABASES_SECTION, () => this.#load());
    this.#load();
  }

  physicalOf(database: number): number {
    return this.current.physical[database] as number;
  }

  numberOf(physical: number): number {
    return this.current.physical.indexOf(physical);
  }

  /** Whether a command that the map of `epoch` has routed to `keySlot` may be in the wrong database. */
  isMisrouted(epoch: number, keySlot: number): boolean {
    return epoch < this.current.epoch_min && epoch < (this.#numberedSince[databaseOf(keySlot)] as number);
  }

  /** Rejects as the catalog does. */
  async swap(a: number, b: number): Promise<void> {
    if (a === b) return;
    const epoch = await this.#catalog.change(DATABASES_SECTION, { swap: [a, b] });
    await this.#catalog.change(DATABASES_SECTION, { epoch_min: epoch }).catch((cause: unknown) => {
      throw new CatalogUnknown('the databases are swapped, but a node may not know that yet', { cause });
    });
  }

  #load(): void {
    const { version, records } = this.#catalog.section(DATABASES_SECTION);
    const before = this.current;
    // A replica that is being rebuilt begins without records. The epoch cannot tell: a restore may lower it.
    if (version <= this.#version) return;
    this.#version = version;
    this.current = (records.get(RECORD) ?? UNSWAPPED) as MapRecord;
    if (this.current.epoch === before.epoch) return;
    for (const physical of renumbered(before, this.current)) this.#numberedSince[physical] = this.current.epoch;
    this.onSwap();
  }
}

/** The physical databases that may have had another number in between. All, unless the one map follows the other. */
function renumbered(before: MapRecord, after: MapRecord): readonly number[] {
  if (after.epoch !== before.epoch + 1) return after.physical;
  return after.physical.filter((physical, database) => physical !== before.physical[database]);
}

/** By number, from the records of the section. */
export function physicalDatabasesIn(records: Iterable<readonly [string, unknown]>): readonly number[] {
  return ((new Map(records).get(RECORD) ?? UNSWAPPED) as MapRecord).physical;
}

function changed(record: MapRecord, change: MapChange): MapRecord {
  if ('epoch_min' in change) return { ...record, epoch_min: Math.max(record.epoch_min, change.epoch_min) };
  const [a, b] = change.swap;
  const physical = [...record.physical];
  [physical[a], physical[b]] = [physical[b] as number, physical[a] as number];
  return { ...record, physical, epoch: record.epoch + 1 };
}
