/** What a restore takes from a backup: everything, one keyspace, or the Redis keys that match a pattern. */
import { entriesIn, type Item } from '../cluster/backup/items.ts';
import { AS_STORED } from '../cluster/backup/loading.ts';
import type { RestoreRecord } from '../cluster/backup/records.ts';
import type { Sections } from '../cluster/backup/restore-steps.ts';
import type { TabletSpan } from '../cluster/backup/stream.ts';
import { isOwnKeyOfTablet, slotRanges } from '../cluster/routing/key-spaces.ts';
import { keysOf } from '../cluster/standby/chunks.ts';
import { finishOpenWork } from '../doors/cql/restore/open-work.ts';
import { RowItems } from '../doors/cql/restore/row-items.ts';
import { oneKeyspace, type Spaces, tablesIn } from '../doors/cql/restore/schema-restorer.ts';
import { CQL_SECTION } from '../doors/cql/schema/records.ts';
import { DATABASES_SECTION } from '../doors/redis/execution/database-map.ts';
import { type DatabaseMove, IN_PLACE, keyItems } from '../doors/redis/restore/key-items.ts';
import type { Stage } from './stage.ts';

export type Selection =
  { readonly kind: 'whole' } | { readonly kind: 'keyspace'; readonly name: string; readonly as: string } | KeySelection;

export interface KeySelection {
  readonly kind: 'keys';
  readonly pattern: string;
  readonly replaces: boolean;
  /** The number of a database at the seal. Left out: all, unless keys of several would be replaced. */
  readonly from?: number | 'all' | undefined;
  /** Left out: the same number. */
  readonly to?: number | undefined;
}

/** Gives the same items in the same order whenever it is asked. */
export interface Source {
  readonly door: string;
  readonly replaces: boolean;
  items(tablet: TabletSpan): Iterable<Item>;
}

/** Users come last and by themselves; the other sections describe the old cluster's machines. */
const COPIED_SECTIONS = /^(redis-.*|decoy)$/;

export function describeSelection(selection: Selection): string {
  if (selection.kind === 'whole') return 'everything';
  if (selection.kind === 'keys') {
    const { pattern, from, to, replaces } = selection;
    const databases = `${typeof from === 'number' ? ` of database ${from}` : ''}${to === undefined ? '' : ` into ${to}`}`;
    return `keys "${pattern}"${databases}${replaces ? ' (replacing)' : ''}`;
  }
  return `keyspace ${selection.name}${selection.as === selection.name ? '' : ` as ${selection.as}`}`;
}

/** Those that a whole restore publishes. */
export function wholeSections(catalog: Pick<Stage, 'sectionNames' | 'section'>): Sections {
  // The numbers of databases are replaced also by a backup that has never seen SWAPDB.
  const names = [
    CQL_SECTION,
    DATABASES_SECTION,
    ...catalog.sectionNames().filter((name) => COPIED_SECTIONS.test(name)),
  ];
  return Object.fromEntries(names.map((name) => [name, catalog.section(name)]));
}

/** All keys as they are stored, but those that are about a tablet itself. */
export function storedKeys(stage: Stage): Source {
  function* items({ slotFirst, slotLast }: TabletSpan): Generator<Item> {
    for (const { lo, hi } of slotRanges(slotFirst, slotLast, keysOf(stage.begin()))) {
      if (isOwnKeyOfTablet(lo)) continue;
      for (const [key, value] of entriesIn(stage.begin(), lo, hi)) yield { slot: slotFirst, key, value };
    }
  }
  return { door: AS_STORED, replaces: true, items };
}

export class Selected {
  readonly sections: Sections = {};
  readonly #stage: Stage;
  readonly #selection: Selection;
  readonly #moves: readonly DatabaseMove[];

  constructor(stage: Stage, selection: Selection, moves = IN_PLACE) {
    this.#moves = moves;
    this.#stage = stage;
    this.#selection = selection;
    if (selection.kind === 'keys') return;
    const schema = stage.section(CQL_SECTION);
    finishOpenWork(stage, schema);
    this.sections =
      selection.kind === 'whole'
        ? wholeSections(stage)
        : { [CQL_SECTION]: oneKeyspace(schema, selection.name, selection.as) };
  }

  get tableCount(): number {
    return tablesIn(this.sections[CQL_SECTION] ?? []).length;
  }

  /** What is loaded before the sections are published, and after. Without a record the items are good for measuring only. */
  sources(record?: RestoreRecord): { before: Source[]; after: Source[] } {
    const stage = this.#stage;
    const selection = this.#selection;
    const rows = new RowItems(
      stage,
      tablesIn(this.sections[CQL_SECTION] ?? []),
      (record?.reserved[CQL_SECTION] ?? {}) as Spaces,
    );
    const before: Source[] = [{ door: 'cql', replaces: true, items: (tablet) => rows.rows(tablet) }];
    if (selection.kind !== 'keyspace') {
      const { pattern, replaces } = selection.kind === 'keys' ? selection : { pattern: '*', replaces: true };
      const salt = `${record?.number} ${record?.plan.seal}`;
      before.push({
        door: 'redis',
        replaces,
        items: (tablet) => keyItems(stage.begin(), tablet, pattern, salt, this.#moves),
      });
    }
    return { before, after: [{ door: 'cql', replaces: true, items: (tablet) => rows.chores(tablet) }] };
  }
}
