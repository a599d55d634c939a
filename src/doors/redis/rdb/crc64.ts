/** CRC-64 with the polynomial of Jones, as RDB files and DUMP use it: reflected, starting from 0. */

/** The polynomial 0xad93d23594c935a9 with its bits turned round. */
const POLYNOMIAL = 0x95ac9329ac4bc9b5n;

/** At 256 × n + byte: the sum of that byte with n zeros behind it. So four bytes are taken at a time. */
const highs = new Int32Array(4 * 256);
const lows = new Int32Array(4 * 256);
for (let byte = 0; byte < 256; byte += 1) {
  let crc = BigInt(byte);
  for (let bit = 0; bit < 8; bit += 1) crc = (crc & 1n) === 1n ? (crc >> 1n) ^ POLYNOMIAL : crc >> 1n;
  highs[byte] = Number(crc >> 32n);
  lows[byte] = Number(crc & 0xffff_ffffn);
}
for (let at = 256; at < lows.length; at += 1) {
  const [high, low] = [highs[at - 256] as number, lows[at - 256] as number];
  lows[at] = ((low >>> 8) | (high << 24)) ^ (lows[low & 0xff] as number);
  highs[at] = (high >>> 8) ^ (highs[low & 0xff] as number);
}

/** The low and the high half of the sum that is being made: bigints would take ten times as long. */
const sum = new Int32Array(2);

function add(bytes: Uint8Array, end: number): void {
  let low = sum[0] as number;
  let high = sum[1] as number;
  let at = 0;
  for (; at + 4 <= end; at += 4) {
    const a = 768 + ((low ^ (bytes[at] as number)) & 0xff);
    const b = 512 + (((low >>> 8) ^ (bytes[at + 1] as number)) & 0xff);
    const c = 256 + (((low >>> 16) ^ (bytes[at + 2] as number)) & 0xff);
    const d = (low >>> 24) ^ (bytes[at + 3] as number);
    low = high ^ (lows[a] as number) ^ (lows[b] as number) ^ (lows[c] as number) ^ (lows[d] as number);
    high = (highs[a] as number) ^ (highs[b] as number) ^ (highs[c] as number) ^ (highs[d] as number);
  }
  for (; at < end; at += 1) {
    const index = (low ^ (bytes[at] as number)) & 0xff;
    low = ((low >>> 8) | (high << 24)) ^ (lows[index] as number);
    high = (high >>> 8) ^ (highs[index] as number);
  }
  sum[0] = low;
  sum[1] = high;
}

function begin(low: number, high: number): void {
  sum[0] = low;
  sum[1] = high;
}

/** `before`: that of the preceding bytes. */
export function crc64(bytes: Uint8Array, before = 0n): bigint {
  begin(Number(before & 0xffff_ffffn), Number(before >> 32n));
  add(bytes, bytes.length);
  return (BigInt((sum[1] as number) >>> 0) << 32n) | BigInt((sum[0] as number) >>> 0);
}

/** Writes the sum of the bytes before `end` behind them. */
export function appendCrc64(bytes: Buffer, end: number): void {
  begin(0, 0);
  add(bytes, end);
  bytes.writeInt32LE(sum[0] as number, end);
  bytes.writeInt32LE(sum[1] as number, end + 4);
}

/** Whether the last eight bytes are the sum of the others. */
export function endsWithCrc64(bytes: Buffer): boolean {
  const end = bytes.length - 8;
  begin(0, 0);
  add(bytes, end);
  return bytes.readInt32LE(end) === sum[0] && bytes.readInt32LE(end + 4) === sum[1];
}
