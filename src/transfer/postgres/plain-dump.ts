/** psql takes the end of a file for the end of its work, also in the middle of a table's rows. So a script is read once before. */
import { createReadStream } from 'node:fs';
import { FolkmootError } from '../../base/errors.ts';

/** The comments with which pg_dump and pg_dumpall begin and end. All three lines, since a row may read like the middle one. */
const MARK = /--\r?\n-- PostgreSQL database (?:cluster )?dump( complete)?\r?\n--/g;
const MARK_CHARS_MAX = 52;
const OPENINGS = ['--\n-- PostgreSQL database dump\n--', '--\n-- PostgreSQL database cluster dump\n--'];
/** By the first bytes: the program that unpacks it. */
const PACKED: Readonly<Record<string, string>> = {
  '\x1f\x8b': 'gunzip',
  '\x28\xb5\x2f\xfd': 'unzstd',
  '\x04\x22\x4d\x18': 'unlz4',
  '\xfd7zXZ': 'unxz',
  BZh: 'bunzip2',
  'PK\x03\x04': 'unzip',
};

/** Throws for a file that is empty, compressed, or a dump without its end. Of other scripts nothing tells where they end. */
export async function checkPlainDump(path: string): Promise<void> {
  let head = '';
  let tail = '';
  let isBlank = true;
  let unfinished = 0;
  for await (const chunk of createReadStream(path, 'latin1') as AsyncIterable<string>) {
    if (head === '') {
      head = chunk;
      refusePacked(path, head);
    }
    isBlank &&= chunk.trim() === '';
    const text = tail + chunk;
    for (const { 0: mark, 1: complete, index } of text.matchAll(MARK)) {
      // One that ends within the tail was counted with the chunk before.
      if (index + mark.length > tail.length) unfinished += complete === undefined ? 1 : -1;
    }
    tail = text.slice(-MARK_CHARS_MAX);
  }
  const cure = 'Copy or export it again; nothing was imported.';
  if (isBlank) throw new FolkmootError('BAD_REQUEST', `${path} is empty`, cure);
  if (unfinished > 0 || OPENINGS.some((opening) => opening.startsWith(head.replaceAll('\r', '')))) {
    throw new FolkmootError(
      'BAD_REQUEST',
      `${path} is cut off: it lacks the closing comment of pg_dump`,
      `${cure} If it was shortened on purpose, delete its opening comment too.`,
    );
  }
}

function refusePacked(path: string, head: string): void {
  const program = Object.entries(PACKED).find(([magic]) => head.startsWith(magic))?.[1];
  if (program !== undefined)
    throw new FolkmootError('BAD_REQUEST', `${path} is compressed`, `Unpack it with ${program} first.`);
}
