/**
 * A tablespace that came and went between two seals is in no base, but its creation is in the log, with a folder of the old machine.
 * That folder may be gone, or in use by a running server. With an empty location PostgreSQL replays it inside the data folder instead.
 *
 *   page     magic u16 | flags u16 | timeline u32 | address u64 | rest of the record before u32 | padding; 16 bytes more on a segment's first
 *   record   length u32 | xid u32 | previous u64 | info u8 | resource manager u8 | padding | CRC-32C u32 | small headers | data
 *   data     of CREATE TABLESPACE: oid u32 | location, ending with a zero
 */
const PAGE_BYTES = 8_192;
const PAGE_HEADER = { short: 24, long: 40, continues: 1, isLong: 2 };
const RECORD_HEADER_BYTES = 24;
const [INFO_AT, MANAGER_AT, CRC_AT] = [16, 17, 20];
const TABLESPACE_MANAGER = 5;
/** A location has up to 1,024 bytes. */
const RECORD_BYTES_MAX = 1_100;
/** By their first byte: origin, top-level transaction, and the length of the data as u32 or u8. */
const SMALL_HEADER_BYTES: Readonly<Record<number, number>> = { 253: 3, 252: 5, 254: 5, 255: 2 };

/** So much of the next segment may belong to the last record of a segment. */
export const OVERLAP_BYTES = PAGE_BYTES;

/** Changes the records that begin before `end`. `log` begins with a page. True if there was one. */
export function emptyTablespaceLocations(log: Buffer, end: number): boolean {
  let isChanged = false;
  for (let page = 0; page < end; page += PAGE_BYTES) {
    const rest = log.readUInt16LE(page + 2) & PAGE_HEADER.continues ? log.readUInt32LE(page + 16) : 0;
    for (let at = page + headerBytes(log, page) + aligned(rest); at < page + PAGE_BYTES;) {
      const length = log.readUInt32LE(at);
      if (length < RECORD_HEADER_BYTES) break;
      const inPage = Math.min(length, page + PAGE_BYTES - at);
      const mayBeOne = inPage <= MANAGER_AT || log[at + MANAGER_AT] === TABLESPACE_MANAGER;
      if (mayBeOne && length <= RECORD_BYTES_MAX && emptyLocation(log, at, length, inPage)) isChanged = true;
      at += aligned(length);
    }
  }
  return isChanged;
}

function emptyLocation(log: Buffer, at: number, length: number, inPage: number): boolean {
  const next = inPage === length ? 0 : at + inPage + headerBytes(log, at + inPage);
  const record = Buffer.concat([log.subarray(at, at + inPage), log.subarray(next, next + length - inPage)]);
  const isCreation = record[MANAGER_AT] === TABLESPACE_MANAGER && record.readUInt8(INFO_AT) >> 4 === 0;
  if (!isCreation || record.readUInt32LE(CRC_AT) !== checksumOf(record)) return false;
  let data = RECORD_HEADER_BYTES;
  for (let id = 0; id < 254; data += SMALL_HEADER_BYTES[id] ?? length) id = record[data] ?? 255;
  record[data + 4] = 0;
  record.writeUInt32LE(checksumOf(record), CRC_AT);
  record.copy(log, at, 0, inPage);
  record.copy(log, next, inPage);
  return true;
}

function headerBytes(log: Buffer, page: number): number {
  return log.readUInt16LE(page + 2) & PAGE_HEADER.isLong ? PAGE_HEADER.long : PAGE_HEADER.short;
}

function aligned(bytes: number): number {
  return Math.ceil(bytes / 8) * 8;
}

/** Over what follows the header, and then the header up to the checksum. */
function checksumOf(record: Buffer): number {
  let crc = ~0;
  for (const byte of [...record.subarray(RECORD_HEADER_BYTES), ...record.subarray(0, CRC_AT)]) {
    crc ^= byte;
    for (let bit = 0; bit < 8; bit += 1) crc = (crc >>> 1) ^ (crc & 1 ? 0x82f63b78 : 0);
  }
  return ~crc >>> 0;
}
