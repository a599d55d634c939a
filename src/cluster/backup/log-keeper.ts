/**
 * Keeps in memory the log that backups have yet to read, on every replica, so that it outlives a leader. A claim on a tablet also
 * holds for its successors, and its log outlives its replica. A backup that falls silent or too far behind loses its claim, and
 * copies the affected tablets again. Writes never wait for it.
 */

import type { Timer } from '../../base/clock.ts';
import { count, dictionaryOf, listOf, type TypeOf, tupleOf } from '../../base/shape.ts';
import type { Raft } from '../../raft/raft.ts';
import type { Entry } from '../../raft/types.ts';
import type { Tablet } from '../../tablet/tablet.ts';
import type { TabletId } from '../view.ts';
import { type Handover, handoversIn } from './handover.ts';
import type { BackupNode, Requests } from './requests.ts';

const CLAIM_MS = 120_000;
const CHECK_MS = 1_000;
const ENTRY_OVERHEAD_BYTES = 200;

/** By a name that the backup chooses: the index after which each log is needed. An empty list ends the claim. */
const logClaims = dictionaryOf(listOf(tupleOf(count, count)));
export type LogClaims = TypeOf<typeof logClaims>;

export type ReadableLog = Pick<Raft, 'firstIndex' | 'lastIndex' | 'appliedIndex' | 'entryAt' | 'termAt'>;

interface Claim {
  readonly after: ReadonlyMap<TabletId, number>;
  readonly until_ms: number;
}

export class LogKeeper {
  readonly #node: BackupNode;
  readonly #bytes_max: number;
  readonly #claims = new Map<string, Claim>();
  /** The claimed replicas as of the last review; the host may have dropped them since. */
  readonly #replicas = new Map<TabletId, Tablet>();
  /** What is claimed of replicas that the host has dropped. */
  readonly #leftLogs = new Map<TabletId, ReadableLog>();
  /** Of claimed tablets, by source. */
  readonly #handovers = new Map<TabletId, Handover>();
  #timer: Timer | null = null;

  constructor(requests: Requests, bytes_max: number) {
    this.#node = requests.node;
    this.#bytes_max = bytes_max;
    requests.serve('keep-here', logClaims, (claims) => ({ result: this.#claim(claims) }));
    requests.serve('keep', logClaims, (claims) => {
      // A node that misses it hears the next one.
      void Promise.allSettled(this.#node.view().nodes.map(({ id }) => requests.ask('keep-here', claims, { node: id })));
      return { result: null };
    });
  }

  /** To be called when the metadata or this node's replicas have changed. */
  review(): void {
    if (this.#claims.size > 0) this.#enforce();
  }

  /** Of this node's replica, or of the one that it had. */
  logOf(id: TabletId): ReadableLog | undefined {
    const tablet = this.#node.host?.get(id) ?? this.#replicas.get(id);
    if (tablet === undefined) return this.#leftLogs.get(id);
    return tablet.installing ? undefined : tablet.raft;
  }

  handoverOf(source: TabletId): Handover | undefined {
    return this.#handovers.get(source) ?? handoversIn(this.#node.metadata).get(source);
  }

  stop(): void {
    this.#claims.clear();
    this.#timer?.cancel();
  }

  #claim(claims: LogClaims): void {
    const until_ms = this.#node.clock.monotonic_ms() + CLAIM_MS;
    for (const [name, after] of Object.entries(claims)) {
      if (after.length === 0) this.#claims.delete(name);
      else this.#claims.set(name, { after: new Map(after), until_ms });
    }
    this.#enforce();
  }

  #enforce(): void {
    const { clock, metadata } = this.#node;
    for (const [source, handover] of handoversIn(metadata)) this.#handovers.set(source, handover);
    const needed = new Map<TabletId, number>();
    for (const [name, claim] of this.#claims) {
      const after = this.#withSuccessors(claim.after);
      if (claim.until_ms < clock.monotonic_ms() || this.#bytesOf(after) > this.#bytes_max) this.#claims.delete(name);
      else for (const [id, index] of after) needed.set(id, Math.min(index, needed.get(id) ?? index));
    }
    this.#keep(needed);
    this.#timer?.cancel();
    if (this.#claims.size > 0) this.#timer = clock.after(CHECK_MS, () => this.#enforce());
  }

  #withSuccessors(claimed: ReadonlyMap<TabletId, number>): Map<TabletId, number> {
    const after = new Map(claimed);
    // The loop also visits what it adds.
    for (const id of after.keys()) {
      for (const { start } of this.#handovers.get(id)?.successors ?? []) after.set(start.tablet, start.index);
    }
    return after;
  }

  /** Keeps the logs after these indexes, and nothing else. */
  #keep(needed: ReadonlyMap<TabletId, number>): void {
    const { host } = this.#node;
    for (const [id, tablet] of this.#replicas) {
      const after = needed.get(id);
      if (after === undefined || host?.get(id) === tablet || tablet.installing) continue;
      this.#leftLogs.set(id, appliedPart(tablet.raft, after));
    }
    this.#replicas.clear();
    for (const tablet of host?.all() ?? []) {
      tablet.backup.keepLogAfter = needed.get(tablet.id) ?? Number.POSITIVE_INFINITY;
      if (needed.has(tablet.id)) this.#replicas.set(tablet.id, tablet);
    }
    for (const [id, log] of this.#leftLogs) {
      const after = needed.get(id);
      // A replica that has moved away is of no use once the backup has passed its end.
      if (after === undefined || after > log.lastIndex || this.#replicas.has(id)) this.#leftLogs.delete(id);
    }
    for (const id of this.#handovers.keys()) if (!needed.has(id)) this.#handovers.delete(id);
  }

  #bytesOf(claimed: ReadonlyMap<TabletId, number>): number {
    let bytes = 0;
    for (const [id, after] of claimed) {
      const log = this.logOf(id);
      if (log === undefined) continue;
      for (let index = Math.max(after + 1, log.firstIndex); index <= log.lastIndex; index += 1)
        bytes += log.entryAt(index).data.length + ENTRY_OVERHEAD_BYTES;
    }
    return bytes;
  }
}

/** The applied entries that follow `after`, without the replica and all that it holds. */
function appliedPart(log: ReadableLog, after: number): ReadableLog {
  const lastIndex = log.appliedIndex;
  const firstIndex = Math.max(log.firstIndex, Math.min(after, lastIndex) + 1);
  const entries: Entry[] = [];
  for (let index = firstIndex; index <= lastIndex; index += 1) entries.push(log.entryAt(index));
  const baseTerm = log.termAt(firstIndex - 1);
  const entryAt = (index: number): Entry => entries[index - firstIndex] as Entry;
  const termAt = (index: number): number => (index < firstIndex ? baseTerm : (entries[index - firstIndex]?.term ?? -1));
  return { firstIndex, lastIndex, appliedIndex: lastIndex, entryAt, termAt };
}
