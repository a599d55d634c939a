/** Finds the commits in a run of PostgreSQL's log (its src/include/access/xlogrecord.h, xlog_internal.h and xact.h). */
import { FolkmootError } from '../../base/errors.ts';

const PAGE_BYTES = 8_192;
const PageHeader = { flagsAt: 2, addressAt: 8, shortBytes: 24, longBytes: 40 } as const;
const PageFlag = { continuesRecord: 1, isLong: 2 } as const;
const RecordHeader = { infoAt: 16, managerAt: 17, bytes: 24 } as const;
const TRANSACTIONS = 1;
const OPERATION_MASK = 0x70;
const Operation = { commit: 0x00, commitPrepared: 0x30 } as const;
/** By their first byte, the headers that may precede a commit's data: of its origin, its top transaction, and its length in two forms. */
const DATA_HEADER_BYTES: Readonly<Record<number, number>> = { 252: 5, 253: 3, 254: 5, 255: 2 };
const LENGTH_HEADER_MIN = 254;
/** Holds all headers of a commit, and its time. */
const HEAD_BYTES = 48;
const ALIGNMENT = 8;
/** PostgreSQL counts from the year 2000. */
const EPOCH_US = 946_684_800_000_000;

export interface Commit {
  /** Where its record begins. */
  readonly lsn: bigint;
  /** Since 1970, by the clock of the primary's machine. */
  readonly time_us: number;
}

/** `from`: where a record begins, and with it `log`. */
export async function* commitsIn(from: bigint, log: AsyncIterable<Buffer>): AsyncGenerator<Commit> {
  const reader = new PageReader();
  let start = Number(from % BigInt(PAGE_BYTES));
  let address = from - BigInt(start);
  let rest = Buffer.alloc(start);
  for await (const bytes of log) {
    for (rest = Buffer.concat([rest, bytes]); rest.length >= PAGE_BYTES; rest = rest.subarray(PAGE_BYTES)) {
      yield* reader.read(address, rest.subarray(0, PAGE_BYTES), start);
      [address, start] = [address + BigInt(PAGE_BYTES), 0];
    }
  }
  if (rest.length > PageHeader.shortBytes) yield* reader.read(address, rest, start);
}

class PageReader {
  /** The record that the last page has ended in. */
  #open: { readonly lsn: bigint; head: Buffer; missing: number } | undefined;

  /** `start`: 0, unless the log begins within this page. */
  read(address: bigint, page: Buffer, start: number): Commit[] {
    const commits: Commit[] = [];
    for (let at = start || this.#enter(address, page); at + ALIGNMENT <= page.length || this.#open !== undefined;) {
      const record = this.#open ?? { lsn: address + BigInt(at), head: Buffer.alloc(0), missing: page.readUInt32LE(at) };
      // A switch of segments leaves the rest of its segment empty.
      if (record.missing === 0) break;
      const part = page.subarray(at, at + record.missing);
      const wanted = HEAD_BYTES - record.head.length;
      if (wanted > 0) record.head = Buffer.concat([record.head, part.subarray(0, wanted)]);
      record.missing -= part.length;
      this.#open = record.missing > 0 ? record : undefined;
      if (this.#open !== undefined) break;
      const time_us = commitTime_us(record.head);
      if (time_us !== undefined) commits.push({ lsn: record.lsn, time_us });
      at = Math.ceil((at + part.length) / ALIGNMENT) * ALIGNMENT;
    }
    return commits;
  }

  /** Gives the length of the page's header. */
  #enter(address: bigint, page: Buffer): number {
    const flags = page.readUInt16LE(PageHeader.flagsAt);
    const isEmpty = page.readUInt16LE(0) === 0;
    if (!isEmpty && page.readBigUInt64LE(PageHeader.addressAt) !== address) {
      const text = "the pages of PostgreSQL's log are not where they should be, so no commit can be found in them";
      throw new FolkmootError('DATA_DAMAGED', text, 'Give --time the time of a restore point.');
    }
    // A record that a crash has cut short is not continued.
    if ((flags & PageFlag.continuesRecord) === 0) this.#open = undefined;
    return (flags & PageFlag.isLong) === 0 ? PageHeader.shortBytes : PageHeader.longBytes;
  }
}

/** Undefined for other records. */
function commitTime_us(head: Buffer): number | undefined {
  const operation = (head[RecordHeader.infoAt] as number) & OPERATION_MASK;
  const isCommit = operation === Operation.commit || operation === Operation.commitPrepared;
  if (head[RecordHeader.managerAt] !== TRANSACTIONS || !isCommit) return undefined;
  let at: number = RecordHeader.bytes;
  for (let id = 0; id < LENGTH_HEADER_MIN; at += DATA_HEADER_BYTES[id] as number) id = head.readUInt8(at);
  return Number(head.readBigInt64LE(at)) + EPOCH_US;
}
