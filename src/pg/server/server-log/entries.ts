/**
 * Splits PostgreSQL's log into entries. An entry is a message and further parts, such as DETAIL and STATEMENT. Each part begins
 * with the line prefix and a label, and PostgreSQL puts a tab after every newline in it (elog.c, send_message_to_server_log).
 */

/** PostgreSQL does not escape the names, which may imitate a line. Padded to their greatest length, they end at a known byte. */
export const LINE_PREFIX = '%m [%p] %e %q(%-63u@%-63d) ';
const HEADER = /([\d-]{10} [\d:.]{12} \S{1,16}) \[(\d{1,10})\] (\w{5}) (?:\((.{63})@(.{63})\) )?([A-Z]{3,9}): {2}/sy;
const HEADER_BYTES_MAX = 256;
const PART_END = /\n(?!\t)/g;
const FURTHER_PARTS = new Set(['DETAIL', 'HINT', 'QUERY', 'CONTEXT', 'LOCATION', 'BACKTRACE', 'STATEMENT']);
const ENTRIES_MAX = 128;

export interface Origin {
  readonly severity: string;
  readonly sqlstate: string;
  readonly at: string;
  readonly process: number;
  readonly user?: string;
  readonly database?: string;
}

export interface Entry {
  /** Null for a line that something wrote directly to stderr. */
  readonly origin: Origin | null;
  /** The `message`, and further parts under their labels in lower case. */
  readonly parts: Record<string, string>;
  readonly isTruncated: boolean;
}

/** A piece of the file. */
export interface Window {
  /** It is decoded as Latin-1, so that each character is one byte. */
  readonly text: string;
  readonly startsLine: boolean;
  /** `full`: more follows that did not fit. `growing`: the last entry may be half written. `settled`: it is whole. */
  readonly end: 'full' | 'growing' | 'settled';
}

/** Returns the first entries and how many bytes are done with. The rest of an entry whose beginning is missing is skipped. */
export function parseEntries({ text, startsLine, end }: Window): { entries: Entry[]; consumed: number } {
  const entries: Entry[] = [];
  const limit = end === 'settled' ? text.length : text.length - HEADER_BYTES_MAX;
  let at = startsLine && !text.startsWith('\t') ? 0 : endOfPart(text, 0);
  let lastStart = 0;
  while (at < limit) {
    HEADER.lastIndex = at;
    const header = HEADER.exec(text);
    const from = at + (header?.[0].length ?? 0);
    const to = endOfPart(text, from);
    const body = decode(text.slice(from, to)).replaceAll('\n\t', '\n');
    const label = header?.[6] ?? '';
    if (FURTHER_PARTS.has(label)) {
      const entry = entries.at(-1);
      if (entry?.origin) entry.parts[label.toLowerCase()] = body;
    } else {
      if (entries.length === ENTRIES_MAX) return { entries, consumed: at };
      entries.push({ origin: header && originOf(header), parts: { message: body }, isTruncated: false });
      lastStart = at;
    }
    at = to;
  }
  const unfinished = end === 'settled' ? undefined : entries.pop();
  if (unfinished === undefined) return { entries, consumed: at };
  if (end === 'full' && lastStart === 0) return { entries: [{ ...unfinished, isTruncated: true }], consumed: at };
  return { entries, consumed: lastStart };
}

function endOfPart(text: string, from: number): number {
  PART_END.lastIndex = from;
  return PART_END.test(text) ? PART_END.lastIndex : text.length;
}

function originOf([, at = '', pid, sqlstate = '', user, database = '', severity = '']: RegExpExecArray): Origin {
  const process = Number(pid);
  if (user === undefined) return { severity, sqlstate, at, process };
  return { severity, sqlstate, at, process, user: decode(user), database: decode(database) };
}

function decode(bytes: string): string {
  return (/[\x80-\xff]/.test(bytes) ? Buffer.from(bytes, 'latin1').toString() : bytes).trimEnd();
}
