/**
 * The part of one tablet's log that has left memory and that some replica still lacks: files of a few megabytes, read back for a
 * follower that returns. Nothing rests on them. A file that is missing or damaged costs a snapshot, and a start removes them all.
 *
 * File: CRC-32 u32 of the rest | a Raft frame with one append (raft-frame.ts).
 *
 * Invariant: the chunks follow each other without a gap, and hold applied entries only.
 */
import { crc32 } from 'node:zlib';
import { assert } from '../../base/assert.ts';
import { piecesOf } from '../../base/insertions.ts';
import { newMessage } from '../../raft/messages.ts';
import { entryBytes } from '../../raft/raft-log.ts';
import { type Entry, type LogIndex, type LogPart, MessageType } from '../../raft/types.ts';
import { RaftFrameWriter, readRaftFrame } from '../peers/raft-frame.ts';

const CRC_BYTES = 4;

export interface Chunk {
  readonly path: string;
  readonly first: LogIndex;
  readonly last: LogIndex;
  readonly bytes: number;
}

export class Backlog {
  /** On disk. */
  bytes = 0;
  #chunks: Chunk[] = [];

  get isEmpty(): boolean {
    return this.#chunks.length === 0;
  }

  add(chunk: Chunk): void {
    const newest = this.#chunks.at(-1);
    assert(newest === undefined || newest.last + 1 === chunk.first, 'a backlog has no gap');
    this.#chunks.push(chunk);
    this.bytes += chunk.bytes;
  }

  chunkWith(index: LogIndex): Chunk | undefined {
    let low = 0;
    let high = this.#chunks.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#chunks[middle] as Chunk).last < index) low = middle + 1;
      else high = middle;
    }
    const chunk = this.#chunks[low];
    return chunk !== undefined && chunk.first <= index ? chunk : undefined;
  }

  /** Takes out the chunks that hold nothing after `index`. */
  dropThrough(index: LogIndex): Chunk[] {
    const kept = this.#chunks.findIndex(({ last }) => last > index);
    const dropped = this.#chunks.splice(0, kept < 0 ? this.#chunks.length : kept);
    for (const { bytes } of dropped) this.bytes -= bytes;
    return dropped;
  }
}

export function encodeChunk(tablet: number, { previousTerm, entries }: LogPart): Buffer {
  const message = newMessage(MessageType.append, 0, 0, 0);
  message.index = (entries[0] as Entry).index - 1;
  message.logTerm = previousTerm;
  message.entries = entries;
  const frame = new RaftFrameWriter();
  frame.add(tablet, message);
  const bytes = frame.bytes();
  const file = Buffer.concat([Buffer.alloc(CRC_BYTES), ...piecesOf(bytes, 0, bytes.length, frame.insertions)]);
  file.writeUInt32LE(crc32(file.subarray(CRC_BYTES)), 0);
  return file;
}

/** Null when `file` is not what was written for this chunk. */
export function decodeChunk(tablet: number, { first, last }: Chunk, file: Buffer): LogPart | null {
  const frame = file.subarray(CRC_BYTES);
  if (frame.length === 0 || crc32(frame) !== file.readUInt32LE(0)) return null;
  let part: LogPart | null = null;
  readRaftFrame(frame, (group, { index, logTerm, entries }) => {
    if (group === tablet && index + 1 === first && index + entries.length === last)
      part = { previousTerm: logTerm, entries };
  });
  return part;
}

/** From `from` on: at least one entry, and at most `maxBytes` otherwise. */
export function slicePart({ previousTerm, entries }: LogPart, from: LogIndex, maxBytes: number): LogPart {
  const start = from - (entries[0] as Entry).index;
  let end = start + 1;
  for (let bytes = entryBytes(entries[start] as Entry); end < entries.length; end++) {
    bytes += entryBytes(entries[end] as Entry);
    if (bytes > maxBytes) break;
  }
  return { previousTerm: entries[start - 1]?.term ?? previousTerm, entries: entries.slice(start, end) };
}
