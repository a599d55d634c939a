/**
 * Libraries of functions: records of the catalog by name, so that all nodes have them. Functions have names of their own, which no two
 * libraries share, in whichever case.
 */
import { type Catalog, type CatalogRecords, CatalogRefusal } from '../../../cluster/catalog/catalog.ts';

const FUNCTION_SECTION = 'redis-functions';
const LIBRARIES_BYTES_MAX = 16 * 1_048_576;

export interface FunctionRecord {
  readonly name: string;
  readonly description: string | null;
  readonly flags: readonly string[];
}

export interface LibraryRecord {
  readonly name: string;
  /** One char for each byte. */
  readonly code: string;
  readonly functions: readonly FunctionRecord[];
}

/** NEW: FUNCTION LOAD of a new one. The others are those of FUNCTION RESTORE; REPLACE is of both. */
export type LoadPolicy = 'NEW' | 'APPEND' | 'REPLACE' | 'FLUSH';

/** `mayBeDone`: a cluster client sends the request to every master, and the first has done it for all. */
type StoreRequest =
  | {
      readonly type: 'load';
      readonly libraries: readonly LibraryRecord[];
      readonly policy: LoadPolicy;
      readonly mayBeDone?: boolean;
    }
  | { readonly type: 'delete'; readonly name: string; readonly mayBeDone?: boolean }
  | { readonly type: 'flush' };

/** On the leader of the metadata group. */
function changeLibraries(request: unknown, records: CatalogRecords): null {
  const asked = request as StoreRequest;
  if (asked.type === 'delete') {
    if (records.get(asked.name) === undefined && !asked.mayBeDone) throw new CatalogRefusal('ERR Library not found');
    records.delete(asked.name);
    return null;
  }
  const libraries = new Map(records.entries() as [string, LibraryRecord][]);
  if (asked.type === 'flush' || asked.policy === 'FLUSH') {
    for (const name of libraries.keys()) records.delete(name);
    libraries.clear();
  }
  if (asked.type === 'flush') return null;
  for (const library of asked.libraries) {
    const { name } = library;
    if (asked.mayBeDone && libraries.get(name)?.code === library.code) continue;
    if (libraries.has(name) && asked.policy !== 'REPLACE') {
      const shown = asked.policy === 'NEW' ? `'${name}'` : name;
      throw new CatalogRefusal(`ERR Library ${shown} already exists`);
    }
    libraries.delete(name);
    const taken = new Set(
      [...libraries.values()].flatMap((other) => other.functions.map((each) => each.name.toLowerCase())),
    );
    const double = library.functions.find((each) => taken.has(each.name.toLowerCase()));
    if (double !== undefined) throw new CatalogRefusal(`ERR Function ${double.name} already exists`);
    libraries.set(name, library);
    records.put(name, library);
  }
  const bytes = [...libraries.values()].reduce((sum, { code }) => sum + code.length, 0);
  if (bytes > LIBRARIES_BYTES_MAX) {
    throw new CatalogRefusal(`ERR the cluster keeps libraries of ${LIBRARIES_BYTES_MAX} bytes in all`);
  }
  return null;
}

export class FunctionStore {
  readonly #catalog: Catalog;
  /** The records that the map was made of. */
  #records: ReadonlyMap<string, unknown> | undefined;
  #byFunction = new Map<string, LibraryRecord>();

  constructor(catalog: Catalog) {
    this.#catalog = catalog;
    catalog.serve(FUNCTION_SECTION, changeLibraries);
  }

  libraries(): LibraryRecord[] {
    return [...this.#catalog.section(FUNCTION_SECTION).records.values()] as LibraryRecord[];
  }

  /** The library that has a function of that name. */
  libraryOf(name: string): LibraryRecord | undefined {
    const { records } = this.#catalog.section(FUNCTION_SECTION);
    if (records !== this.#records) {
      this.#records = records;
      const all = this.libraries().flatMap((library) => library.functions.map((each) => [each.name, library] as const));
      // Libraries of 0.2 may have names that differ only in case: the exact one comes first.
      this.#byFunction = new Map([...all.map(([each, library]) => [each.toLowerCase(), library] as const), ...all]);
    }
    return this.#byFunction.get(name) ?? this.#byFunction.get(name.toLowerCase());
  }

  async load(libraries: readonly LibraryRecord[], policy: LoadPolicy, mayBeDone = false): Promise<void> {
    await this.#change({ type: 'load', libraries, policy, mayBeDone });
  }

  async delete(name: string, mayBeDone = false): Promise<void> {
    await this.#change({ type: 'delete', name, mayBeDone });
  }

  async flush(): Promise<void> {
    await this.#change({ type: 'flush' });
  }

  #change(request: StoreRequest): Promise<unknown> {
    return this.#catalog.change(FUNCTION_SECTION, request);
  }
}
