const ENCODING_BY_MARK = [
  [[0xef, 0xbb, 0xbf], 'utf-8'],
  [[0xff, 0xfe], 'utf-16le'],
  [[0xfe, 0xff], 'utf-16be'],
] as const;

/** The encoding that a byte order mark at the start of a file names. `TextDecoder` drops the mark, but does not choose by it. */
export function markedEncoding(bytes: Uint8Array): string | undefined {
  return ENCODING_BY_MARK.find(([mark]) => mark.every((byte, at) => bytes[at] === byte))?.[1];
}

/**
 * A small file that a person has saved, as text: editors put a byte order mark in front, and those of Windows may write UTF-16 or
 * a Western code page.
 */
export function decodeText(bytes: Uint8Array): string {
  const marked = markedEncoding(bytes);
  if (marked !== undefined && marked !== 'utf-8') return new TextDecoder(marked).decode(bytes);
  try {
    return new TextDecoder('utf-8', { fatal: true }).decode(bytes);
  } catch {
    return new TextDecoder('windows-1252').decode(bytes);
  }
}
