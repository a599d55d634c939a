/**
 * The state of all tablets at a seal, rebuilt in a local store. So every object has been read and checked before a restore
 * touches the cluster, and keys can be read in the order that the new tablets need.
 */
import { FolkmootError } from '../base/errors.ts';
import type { SectionContent } from '../cluster/backup/restore-steps.ts';
import { type TabletSpan, writeBatchesOf } from '../cluster/backup/stream.ts';
import { sectionNames, TransactionRecords } from '../cluster/catalog/catalog-store.ts';
import type { SealedState } from '../doors/cql/restore/open-work.ts';
import { openLsmStore } from '../node/open-lsm-store.ts';
import type { OrderedStore } from '../storage/ordered-store.ts';
import { Overlay } from '../storage/overlay/overlay.ts';
import type { Transaction } from '../tablet/operation.ts';
import { LeaderTransaction } from '../tablet/tablet-transaction.ts';
import { keyFilter } from './key-filter.ts';
import { Progress, type Report } from './progress.ts';
import type { ObjectRef, Repository, Seal } from './repository/types.ts';
import { takeScratch } from './scratch.ts';
import { bytesOfObjects, objectsOfTablets, tabletsPartOf } from './tablets-part.ts';

/** How many pieces the store has. Above the keys of all tablets. */
const PIECES_KEY = '\xff\xff\xff\xffpieces';
const FLUSH_BYTES = 64 * 1_048_576;
const READ_AHEAD = 4;

export interface StageOptions {
  readonly repository: Repository;
  /** A folder in which the copy outlasts an interruption. Without it a temporary one is used. */
  readonly scratch?: string | undefined;
  /** With a pattern, only Redis keys that match it and the catalog are unpacked. */
  readonly selection?: { readonly kind: string; readonly pattern?: string };
  readonly report: Report;
  readonly signal?: AbortSignal | undefined;
}

/** Runs `use` on the state at the last of these seals. */
export async function withStage<T>(
  options: StageOptions,
  lineage: readonly Seal[],
  use: (stage: Stage) => Promise<T>,
): Promise<T> {
  const pieces = objectsOfTablets(lineage);
  const content = JSON.stringify(pieces) + (options.selection?.pattern ?? '');
  const scratch = await takeScratch(options.scratch, content).catch(refuseScratch);
  let isDone = false;
  let store: OrderedStore | undefined;
  try {
    store = await openLsmStore(scratch.path).catch(refuseScratch);
    const overlay = await replay(options, store, pieces);
    const bytes = await store.estimateBytes([{ lo: '', hi: PIECES_KEY }]);
    const result = await use(new Stage(overlay, lineage.at(-1) as Seal, bytes));
    isDone = true;
    return result;
  } finally {
    await store?.close();
    await scratch.release(isDone);
  }
}

/** What is written to it stays in memory. */
export class Stage implements SealedState {
  readonly tablets: readonly TabletSpan[];
  /** Of all keys and values. */
  readonly estimatedBytes: number;
  readonly #transaction: LeaderTransaction;

  constructor(overlay: Overlay, seal: Seal, estimatedBytes: number) {
    this.estimatedBytes = estimatedBytes;
    this.tablets = tabletsPartOf(seal).detail.tablets;
    this.#transaction = new LeaderTransaction(overlay, { wall_ms: () => seal.time_ms });
    this.#transaction.beginTerm(Number.MAX_SAFE_INTEGER);
  }

  begin(): Transaction {
    this.#transaction.begin();
    return this.#transaction;
  }

  sectionNames(): string[] {
    return sectionNames(this.begin());
  }

  section(name: string): SectionContent {
    return new TransactionRecords(this.begin(), name).entries();
  }
}

/** Pieces say what keys become. The store counts those that it has, so after an interruption only the others are read. */
async function replay(
  { repository, selection, report, signal }: StageOptions,
  store: OrderedStore,
  pieces: readonly ObjectRef[],
): Promise<Overlay> {
  const overlay = new Overlay(store);
  const filter = selection?.pattern === undefined ? undefined : keyFilter(selection.pattern);
  const progress = new Progress(report, 'reading the backup', bytesOfObjects(pieces));
  let done = Number(store.get(PIECES_KEY)?.toString() ?? 0);
  progress.skip(bytesOfObjects(pieces.slice(0, done)));
  // A value in the overlay keeps its whole piece in memory.
  let heldBytes = 0;
  const flush = async (): Promise<void> => {
    const set = overlay.beginFlush();
    if (set === null) return;
    await store.write(set.ranges, set.entries(), [[PIECES_KEY, Buffer.from(String(done))]]).catch(refuseScratch);
    overlay.endFlush(set);
    heldBytes = 0;
  };
  while (done < pieces.length) {
    signal?.throwIfAborted();
    for (const piece of await Promise.all(pieces.slice(done, done + READ_AHEAD).map((each) => repository.get(each)))) {
      for (const batch of writeBatchesOf(piece, overlay)) {
        // Also within a piece, whose slices may unpack to gigabytes. After an interruption it is applied again from its start.
        if (overlay.bytes > FLUSH_BYTES) await flush();
        overlay.applyEncoded(filter?.(batch) ?? batch, overlay.appliedIndex + 1);
      }
      done += 1;
      heldBytes += piece.length;
      progress.add(piece.length);
      if (done === pieces.length || heldBytes > FLUSH_BYTES) await flush();
    }
  }
  return overlay;
}

function refuseScratch(cause: Error): never {
  throw new FolkmootError(
    'FOLDER_UNUSABLE',
    `cannot unpack the backup on this machine: ${cause.message}`,
    'Set --scratch to an empty folder with room for one copy of the Redis and CQL data.',
    { cause },
  );
}
