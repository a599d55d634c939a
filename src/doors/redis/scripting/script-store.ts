/**
 * The scripts that clients have sent, by their hashes: records of the catalog, so that every node knows them and no failover forgets one. They are
 * bounded in number and size: the oldest that came with EVAL gives way to a new one.
 *
 * Records: `index`, and `s:` with the hash: the text, one char for each byte.
 */

import type { Clock } from '../../../base/clock.ts';
import { type Catalog, type CatalogRecords, CatalogRefusal, UNFENCED } from '../../../cluster/catalog/catalog.ts';
import { isReadOnly } from '../../../cluster/catalog/standby-record.ts';
import { DoorCache } from '../../common/door-cache.ts';

export const SCRIPT_SECTION = 'redis-scripts';
/** The same for scripts that were sent to a standby, whose other section is the primary's. */
const OWN_SECTION = 'standby-scripts';
export const SCRIPTS_MAX = 2_000;
export const SCRIPTS_BYTES_MAX = 16 * 1_048_576;
export const SCRIPT_BYTES_MAX = 1_048_576;
/** What programs that make a new text for each EVAL put on all nodes; beyond that only the node that ran it knows a script. */
export const SENT_PER_MINUTE_MAX = 500;
/** Scripts beyond that, on this node. */
const LOCAL_MAX = 500;
const MINUTE_MS = 60_000;

interface Entry {
  readonly sha: string;
  readonly bytes: number;
  /** By SCRIPT LOAD: it stays until SCRIPT FLUSH. */
  readonly isLoaded: boolean;
}

interface Index {
  readonly entries: readonly Entry[];
  readonly flushes: number;
}

interface NewScript {
  readonly sha: string;
  readonly text: string;
  readonly isLoaded: boolean;
}

type StoreRequest = { readonly type: 'add'; readonly scripts: readonly NewScript[] } | { readonly type: 'flush' };

const NO_INDEX: Index = { entries: [], flushes: 0 };

/** On the leader of the metadata group. */
function changeScripts(request: unknown, records: CatalogRecords): null {
  const index = (records.get('index') as Index | undefined) ?? NO_INDEX;
  const asked = request as StoreRequest;
  if (asked.type === 'flush') {
    for (const { sha } of index.entries) records.delete(`s:${sha}`);
    records.put('index', { entries: [], flushes: index.flushes + 1 });
    return null;
  }
  const entries = new Map(index.entries.map((entry) => [entry.sha, entry]));
  for (const { sha, text, isLoaded } of asked.scripts) {
    const known = entries.get(sha);
    if (known === undefined) records.put(`s:${sha}`, text);
    else if (known.isLoaded || !isLoaded) continue;
    entries.set(sha, { sha, bytes: text.length, isLoaded });
  }
  for (const sha of overflow([...entries.values()])) {
    entries.delete(sha);
    records.delete(`s:${sha}`);
  }
  records.put('index', { entries: [...entries.values()], flushes: index.flushes });
  return null;
}

/** Which have to go for the others to fit. */
function overflow(entries: readonly Entry[]): string[] {
  let count = entries.length;
  let bytes = entries.reduce((sum, entry) => sum + entry.bytes, 0);
  const gone: string[] = [];
  for (const { sha, bytes: size, isLoaded } of entries) {
    if (count <= SCRIPTS_MAX && bytes <= SCRIPTS_BYTES_MAX) break;
    if (isLoaded) continue;
    gone.push(sha);
    count -= 1;
    bytes -= size;
  }
  if (count > SCRIPTS_MAX || bytes > SCRIPTS_BYTES_MAX) {
    throw new CatalogRefusal(
      `the cluster keeps ${SCRIPTS_MAX} scripts of ${SCRIPTS_BYTES_MAX} bytes in all; SCRIPT FLUSH forgets them`,
    );
  }
  return gone;
}

export class ScriptStore {
  readonly #catalog: Catalog;
  readonly #clock: Clock;
  /** Those that this node has run, and the catalog has not (yet). */
  readonly #local = new DoorCache<string, string>({ entries_max: LOCAL_MAX });
  /** The texts of EVAL that are on their way to the catalog. */
  readonly #storing = new Map<string, Promise<void>>();
  #flushes = 0;
  /** The change that has not left yet. */
  #next: { readonly scripts: NewScript[]; readonly done: Promise<unknown> } | undefined;
  /** Settled when the last change has ended, however. */
  #last: Promise<unknown> = Promise.resolve();
  #minute = 0;
  #sentInMinute = 0;

  /** `changed`: some script may be gone. */
  constructor(catalog: Catalog, clock: Clock, changed: () => void) {
    this.#catalog = catalog;
    this.#clock = clock;
    const sectionChanged = (): void => {
      const flushes = this.#index(SCRIPT_SECTION).flushes + this.#index(OWN_SECTION).flushes;
      if (flushes !== this.#flushes) {
        this.#local.clear();
        this.#storing.clear();
      }
      this.#flushes = flushes;
      changed();
    };
    for (const section of [SCRIPT_SECTION, OWN_SECTION]) {
      catalog.serve(section, changeScripts);
      catalog.watch(section, sectionChanged);
    }
  }

  get #writableSection(): string {
    return isReadOnly(this.#catalog) ? OWN_SECTION : SCRIPT_SECTION;
  }

  #textIn(section: string, sha: string): string | undefined {
    return this.#catalog.section(section).records.get(`s:${sha}`) as string | undefined;
  }

  #index(section: string): Index {
    return (this.#catalog.section(section).records.get('index') as Index | undefined) ?? NO_INDEX;
  }

  /** Its text, one char for each byte; undefined when nobody has sent it. */
  text(sha: string): string | undefined {
    return this.#textIn(SCRIPT_SECTION, sha) ?? this.#textIn(OWN_SECTION, sha) ?? this.#local.get(sha);
  }

  /** This node runs it: EVALSHA finds it here from now on. */
  remember(sha: string, text: string): void {
    if (this.text(sha) === undefined) this.#local.set(sha, text, text.length);
  }

  isShared(sha: string): boolean {
    return (this.#textIn(SCRIPT_SECTION, sha) ?? this.#textIn(this.#writableSection, sha)) !== undefined;
  }

  /** EVAL has brought a new one. Undefined when there is nothing to wait for; else it resolves when all nodes know it, or cannot be told. */
  tellAll(sha: string, text: string): Promise<void> | undefined {
    if (text.length > SCRIPT_BYTES_MAX) return undefined;
    if (this.#storing.has(sha)) return this.#storing.get(sha);
    const minute = Math.floor(this.#clock.monotonic_ms() / MINUTE_MS);
    if (minute !== this.#minute) this.#sentInMinute = 0;
    this.#minute = minute;
    if (this.#sentInMinute >= SENT_PER_MINUTE_MAX) return undefined;
    this.#sentInMinute += 1;
    const stored = this.load(sha, text, false)
      .catch(() => {
        // It is a script of this node until its next EVAL tries again.
        if (minute === this.#minute) this.#sentInMinute -= 1;
      })
      .finally(() => this.#storing.delete(sha));
    this.#storing.set(sha, stored);
    return stored;
  }

  /** Resolves when all nodes know it. What comes while a change is under way goes together into the next one. */
  load(sha: string, text: string, isLoaded = true): Promise<void> {
    if (text.length > SCRIPT_BYTES_MAX) {
      return Promise.reject(new CatalogRefusal(`a script has at most ${SCRIPT_BYTES_MAX} bytes`));
    }
    let batch = this.#next;
    if (batch === undefined) {
      const scripts: NewScript[] = [];
      const done = this.#last.then(() => {
        this.#next = undefined;
        const request: StoreRequest = { type: 'add', scripts };
        return this.#catalog.change(this.#writableSection, request, UNFENCED);
      });
      batch = { scripts, done };
      this.#next = batch;
      this.#last = done.catch(() => undefined);
    }
    batch.scripts.push({ sha, text, isLoaded });
    return batch.done as Promise<void>;
  }

  async flush(): Promise<void> {
    const request: StoreRequest = { type: 'flush' };
    await this.#catalog.change(this.#writableSection, request);
    if (this.#index(OWN_SECTION).entries.length > 0) await this.#catalog.change(OWN_SECTION, request);
  }

  /** Resolves when this node knows what the cluster knew at the time of the call, or cannot ask. */
  async catchUp(): Promise<void> {
    await this.#catalog.catchUp(this.#writableSection);
  }
}
