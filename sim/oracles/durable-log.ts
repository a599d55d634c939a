/**
 * What the platter of one machine holds of its write-ahead log, read off each write at the moment at which it becomes durable. The
 * formats are the shipped ones; everything else (which write was torn, what replaces what) is worked out here, so that the
 * oracles need not believe what a node says of itself.
 */
import { crc32 } from 'node:zlib';
import {
  BATCH_HEADER_BYTES,
  CHECKPOINT_AT,
  eachRecord,
  getBatchHeader,
  getSegmentHeader,
  padded,
  RecordKind,
  type WalRecord,
} from '../../src/storage/wal/format.ts';
import type { DiskObserver } from '../world/sim-disk.ts';
import { Violation } from './violation.ts';

export interface DurableEntry {
  readonly term: number;
  readonly type: number;
  readonly hash: number;
  readonly data: Buffer;
}

export class DurableGroup {
  /** The log begins after it: everything up to it is in a snapshot. */
  base = 0;
  last = 0;
  term = 0;
  readonly entries = new Map<number, DurableEntry>();
  /** Whom this replica has ever voted for, by term. */
  readonly votes = new Map<number, number>();

  /** The entry at `index`; null when it is there only as part of a snapshot, undefined when it is not there. */
  at(index: number): DurableEntry | null | undefined {
    if (index > this.last) return undefined;
    const entry = this.entries.get(index);
    if (entry !== undefined) return entry;
    return index <= this.base ? null : undefined;
  }
}

export class DurableLog implements DiskObserver {
  /** A vote has become durable, for the first time in this life of the replica. Nobody has heard of it yet. */
  onVote: (tablet: number, term: number, candidate: number) => void = () => undefined;
  /** The log has dropped an entry, for another one or for a snapshot that ends before it. */
  onDrop: (tablet: number, index: number, entry: DurableEntry) => void = () => undefined;
  readonly #removed = new Map<number, DurableGroup>();
  readonly #groups = new Map<number, DurableGroup>();
  /** Salt of the segment in each file. */
  readonly #salts = new Map<string, number>();
  /** Entries that a disk lost when it was put back: its log cannot drop them. */
  readonly #takenAway = new WeakSet<DurableEntry>();
  /** Entries that the batch which is being read has cut off. */
  readonly #replaced: { tablet: number; group: DurableGroup; index: number; entry: DurableEntry }[] = [];
  readonly #folder: string;
  #sequence = 0;

  constructor(folder: string) {
    this.#folder = `${folder}/wal-`;
  }

  /** As it was when it was last removed. */
  removedGroup(tablet: number): DurableGroup | undefined {
    return this.#removed.get(tablet);
  }

  group(tablet: number): DurableGroup | undefined {
    return this.#groups.get(tablet);
  }

  /** Returns what takes the reading back to here, for a disk that is put back. What the groups held goes on counting. */
  bookmark(): () => void {
    const [sequence, salts] = [this.#sequence, [...this.#salts]];
    const held = new Set(this.#allEntries());
    return () => {
      for (const entry of this.#allEntries()) if (!held.has(entry)) this.#takenAway.add(entry);
      this.#sequence = sequence;
      for (const [path, salt] of salts) this.#salts.set(path, salt);
    };
  }

  written(path: string, position: number, data: Buffer): void {
    if (path.startsWith(this.#folder)) this.#take(path, position, data);
  }

  torn(path: string, position: number, length: number, contents: Buffer): void {
    // A copy: entries are kept, and the file is written again.
    this.written(path, position, Buffer.from(contents.subarray(position, position + length)));
  }

  #allEntries(): DurableEntry[] {
    return [...this.#groups.values()].flatMap(({ entries }) => [...entries.values()]);
  }

  #dropped(tablet: number, index: number, entry: DurableEntry): void {
    if (!this.#takenAway.has(entry)) this.onDrop(tablet, index, entry);
  }

  #take(path: string, position: number, data: Buffer): void {
    let at = 0;
    let salt = this.#salts.get(path);
    if (position === 0) {
      const header = getSegmentHeader(data);
      if (header === null) return;
      salt = header.salt;
      at = CHECKPOINT_AT + padded(header.checkpointLength);
      // The first write of a segment counts as a whole.
      const checkpoint = data.subarray(CHECKPOINT_AT, CHECKPOINT_AT + header.checkpointLength);
      if (crc32(checkpoint) !== header.checkpointCrc) return;
    }
    if (salt === undefined) return;
    const header = getBatchHeader(data, at, salt);
    // A batch that is not whole does not exist; one that the log has had already was written again after a restart.
    if (header === null || header.sequence <= this.#sequence) return;
    this.#salts.set(path, salt);
    this.#sequence = header.sequence;
    const from = at + BATCH_HEADER_BYTES;
    eachRecord(data.subarray(from, from + header.payloadLength), (record) => this.#record(record));
    // A batch is durable as a whole, and may write again what it has replaced.
    for (const { tablet, group, index, entry } of this.#replaced.splice(0)) {
      const now = group.entries.get(index);
      const isBack = now === undefined ? index <= group.base : now.term === entry.term && now.hash === entry.hash;
      if (!isBack) this.#dropped(tablet, index, entry);
    }
  }

  #record(record: WalRecord): void {
    const { kind, group: id, term, index } = record;
    if (kind === RecordKind.removeGroup) {
      const removed = this.#groups.get(id);
      if (removed !== undefined) this.#removed.set(id, removed);
      this.#groups.delete(id);
      return;
    }
    let group = this.#groups.get(id);
    if (group === undefined) {
      group = new DurableGroup();
      this.#groups.set(id, group);
    }
    if (kind === RecordKind.entry) {
      const { type, data } = record;
      const hash = crc32(data, type);
      for (let i = index; i <= group.last; i += 1) {
        const dropped = group.entries.get(i);
        if (dropped === undefined || (i === index && dropped.term === term && dropped.hash === hash)) continue;
        group.entries.delete(i);
        this.#replaced.push({ tablet: id, group, index: i, entry: dropped });
      }
      group.last = index;
      group.entries.set(index, { term, type, hash, data });
    } else if (kind === RecordKind.hardState) {
      group.term = term;
      const vote = record.data.readUInt32LE(4) * 0x1_0000_0000 + record.data.readUInt32LE(0);
      const before = group.votes.get(term);
      if (vote === 0 || vote === before) return;
      if (before !== undefined) {
        throw new Violation('two-votes', `tablet ${id}, term ${term}: one replica votes for ${before} and for ${vote}`);
      }
      group.votes.set(term, vote);
      this.onVote(id, term, vote);
    } else if (kind === RecordKind.snapshotBase) {
      for (const [i, dropped] of group.entries) if (i > index) this.#dropped(id, i, dropped);
      group.entries.clear();
      group.base = index;
      group.last = index;
    }
  }
}
