/**
 * What must hold on a standby, judged by the committed logs of both clusters and not by the backup's stream:
 *
 *   1. a read of a section finds a state that the primary's section had after some log entry;
 *   2. that state is not beyond the staged restore point, and on a leader not before the one that was applied when the read began;
 *   3. the staged restore point never goes back, so a promotion includes it;
 *   4. between steps, all sections and the followed catalog are those of the applied restore point;
 *   5. when it takes writes, every tablet is in a term above those of that restore point;
 *   6. once a copy has replaced the tablets, a node that does not know of the copy has no lease.
 */
import type { Seal } from '../../src/backup/repository/types.ts';
import { tabletsPartOf } from '../../src/backup/tablets-part.ts';
import { placeOfKey } from '../../src/cluster/catalog/catalog-store.ts';
import {
  isFollowedSection,
  phaseOf,
  readStandbyRecord,
  type StandbyRecord,
} from '../../src/cluster/catalog/standby-record.ts';
import {
  METADATA_SPACE,
  METADATA_TABLET,
  readMetadata,
  type TabletRecord,
} from '../../src/cluster/metadata/metadata.ts';
import { isOwnKeyOfTablet } from '../../src/cluster/routing/key-spaces.ts';
import { FIRST_PRIMARY } from '../../src/cluster/standby/transitions.ts';
import type { SlotSpan } from '../../src/cluster/view.ts';
import type { ByteKey } from '../../src/storage/ordered-store.ts';
import type { Transaction } from '../../src/tablet/operation.ts';
import type { SimWorld } from '../cluster/sim-world.ts';
import type { RaftOracle } from './raft-oracle.ts';
import { hashOf, TabletModel } from './tablet-model.ts';

type Entries = Iterable<readonly [ByteKey, Buffer]>;

/** Of a section, from a log entry on. */
interface State {
  readonly tablet: number;
  readonly index: number;
  readonly hash: number;
}

export class StandbyOracle {
  /** The primary's last ones, each of which has always been within one tablet. The catalog counts as one more behind them. */
  readonly sections: readonly SlotSpan[];
  readonly #world: SimWorld;
  readonly #seals: readonly Seal[];
  readonly #states: State[][];
  #staged = -1;
  #checked = '';

  constructor(world: SimWorld, primary: RaftOracle, seals: readonly Seal[]) {
    this.#world = world;
    this.#seals = seals;
    this.sections = tabletsPartOf(seals.at(-1) as Seal).detail.tablets;
    this.#states = this.#hashes([]).map((hash) => [{ tablet: -1, index: 0, hash }]);
    const model = new TabletModel(() => undefined);
    // Successors have higher ids than their sources.
    for (const [tablet, { committed }] of [...primary.tablets].sort(([a], [b]) => a - b)) {
      committed.forEach((entry, index) => {
        model.apply(index, entry);
        for (const [section, hash] of this.#hashes(model.values).entries())
          if (this.#states[section]?.at(-1)?.hash !== hash) this.#states[section]?.push({ tablet, index, hash });
      });
    }
  }

  /** As it is committed. */
  get record(): StandbyRecord {
    return readStandbyRecord(this.#metadata()) ?? FIRST_PRIMARY;
  }

  /** `applied`: the seal that the read must include, if any. */
  checkRead(section: number, found: Entries, applied: string | undefined): void {
    this.check();
    const hash = this.#hashes(found)[section];
    const places = (this.#states[section] as State[]).flatMap((state, at) => (state.hash === hash ? at : []));
    const least = applied === undefined ? 0 : this.#placeAt(section, Number(applied));
    const most = this.#placeAt(section, this.#staged);
    if (places.some((at) => least <= at && at <= most)) return;
    const text = `a read at slot ${this.sections[section]?.slotFirst} finds the states [${places}], not one of ${least} to ${most}`;
    this.#world.fail(places.length === 0 ? 'standby-torn-read' : 'standby-read', text);
  }

  check(): void {
    const world = this.#world;
    const { phase, point, step } = this.record;
    if (phase === 'copying' && step !== null && step.tablets === undefined) this.#checkClosed();
    const staged = Number((step?.isStaged ? step.to : point)?.seal ?? -1);
    if (staged < this.#staged) world.fail('standby-goes-back', `from seal ${this.#staged} to ${staged}`);
    this.#staged = staged;
    if (point === null || step?.isStaged || this.#checked === `${phase} ${staged}`) return;
    const tablets = [...readMetadata(this.#metadata()).tablets.values()];
    // No node has applied a split or merge yet.
    if (tablets.some(({ id }) => !world.raft.tablets.has(id))) return;
    this.#checked = `${phase} ${staged}`;
    if (phase !== 'primary') {
      this.#checkState([METADATA_TABLET, ...tablets.map(({ id }) => id)], staged);
      return;
    }
    this.#checkTerms(tablets, staged);
  }

  /** Of a whole restore that is about to open the doors. It has not taken the users yet, so the catalog is left out. */
  checkRestored(seal: number): void {
    const tablets = [...readMetadata(this.#metadata()).tablets.values()];
    const ids = tablets.map(({ id }) => id);
    this.#checkState(ids, seal, this.sections.length);
    this.#checkTerms(tablets, seal);
  }

  #checkTerms(tablets: readonly TabletRecord[], seal: number): void {
    const world = this.#world;
    const term = Math.max(...this.#detailOf(seal).positions.map(({ log }) => log.term));
    const old = tablets.find(
      ({ id, origin }) => Math.max(origin?.term ?? 0, ...world.raft.record(id).leaders.keys()) <= term,
    );
    if (old !== undefined) world.fail('standby-term', `tablet ${old.id} takes writes in a term of the primary`);
  }

  #checkClosed(): void {
    for (const { process, nodeId } of this.#world.machines) {
      if (!process?.alive || process.cluster.host === null) continue;
      const { catalog } = process.cluster;
      if (phaseOf(catalog) !== 'copying' && catalog.lease.state === 'held')
        this.#world.fail('standby-serves-discarded', `node ${nodeId} may serve tablets that are replaced`);
    }
  }

  #checkState(tablets: readonly number[], seal: number, count = this.#states.length): void {
    const hashes = this.#hashes(tablets.flatMap((id) => [...this.#world.raft.record(id).model.values]));
    const wrong = hashes
      .slice(0, count)
      .findIndex((hash, section) => hash !== this.#states[section]?.[this.#placeAt(section, seal)]?.hash);
    if (wrong >= 0)
      this.#world.fail(
        'standby-state',
        `section ${this.sections[wrong]?.slotFirst ?? 'of the catalog'} is not that of seal ${seal}`,
      );
  }

  /** Which of its states a section has at a seal. */
  #placeAt(section: number, seal: number): number {
    const { tablets, positions } = this.#detailOf(seal);
    const slot = this.sections[section]?.slotFirst ?? -1;
    const id = tablets.findLast(({ slotFirst }) => slotFirst <= slot)?.id ?? METADATA_TABLET;
    const cut = positions.find(({ log }) => log.tablet === id)?.log.index ?? 0;
    return (this.#states[section] as State[]).findLastIndex(
      ({ tablet, index }) => tablet < id || (tablet === id && index <= cut),
    );
  }

  #detailOf(seal: number): ReturnType<typeof tabletsPartOf>['detail'] {
    return tabletsPartOf(this.#seals[seal] as Seal).detail;
  }

  /** By section. */
  #hashes(entries: Entries): number[] {
    const hashes = new Array<number>(this.sections.length + 1).fill(0);
    for (const [key, value] of entries) {
      if (!isFollowedKey(key)) continue;
      const slot = (key.charCodeAt(4) << 8) | key.charCodeAt(5);
      const section =
        key >= METADATA_SPACE ? this.sections.length : this.sections.findIndex(({ slotLast }) => slot <= slotLast);
      hashes[section] = (hashes[section] as number) + hashOf(key, value);
    }
    return hashes;
  }

  #metadata(): Transaction {
    const { values } = this.#world.raft.record(METADATA_TABLET).model;
    const reads: Pick<Transaction, 'get' | 'scan'> = {
      get: (key) => values.get(key),
      scan: (lo, hi, _reverse, visit) =>
        void [...values.keys()].sort().every((key) => key < lo || key >= hi || visit(key, values.get(key) as Buffer)),
    };
    return reads as Transaction;
  }
}

/** A section's version, and the note of what that version has changed, are each cluster's own. */
function isFollowedKey(key: ByteKey): boolean {
  if (key < METADATA_SPACE) return !isOwnKeyOfTablet(key);
  const place = placeOfKey(key);
  return place !== undefined && isFollowedSection(place.section) && place.kind !== 'v' && place.kind !== 'c';
}
