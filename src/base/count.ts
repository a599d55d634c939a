/** 1234567 as 1,234,567. */
export function count(value: number): string {
  return value.toLocaleString('en-US');
}

/** 1 row, 1,234 rows. */
export function counted(value: number, noun: string): string {
  return `${count(value)} ${noun}${value === 1 ? '' : 's'}`;
}

/** 1536 as 1.5 KB. Units are powers of 1,024, as in options. */
export function bytesText(bytes: number): string {
  const power = Math.min(4, Math.floor(Math.log2(Math.max(1, bytes)) / 10));
  const value = bytes / 1_024 ** power;
  return `${value.toFixed(power > 0 && value < 10 ? 1 : 0)} ${['bytes', 'KB', 'MB', 'GB', 'TB'][power]}`;
}
