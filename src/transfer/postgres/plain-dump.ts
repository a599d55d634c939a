/** psql takes the end of a file for the end of its work, also in the middle of a table's rows. So a script is read once before. */
import { FolkmootError } from '../../base/errors.ts';
import { chunksOf, type InputFile } from '../input-file.ts';

/** The comments with which pg_dump and pg_dumpall begin and end. All three lines, since a row may read like the middle one. */
const MARK = /--\r?\n-- PostgreSQL database (?:cluster )?dump( complete)?\r?\n--/g;
const MARK_CHARS_MAX = 52;
const OPENINGS = ['--\n-- PostgreSQL database dump\n--', '--\n-- PostgreSQL database cluster dump\n--'];

/** Throws for a file that is empty, or a dump without its end. Of other scripts nothing tells where they end. */
export async function checkPlainDump({ name: path, handle }: InputFile): Promise<void> {
  let head = '';
  let tail = '';
  let isBlank = true;
  let unfinished = 0;
  for await (const bytes of chunksOf(handle)) {
    const chunk = bytes.toString('latin1');
    head ||= chunk;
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
