/**
 * Reads the tar archives of a base backup: files, folders and symbolic links. Whatever else is in one is an error: it would be a backup
 * that we do not understand.
 */
import type { EntryData } from 'tar/core';
import { lazyPackage } from '../../base/lazy-package.ts';

const tar = lazyPackage<typeof import('tar/core')>('tar/core');

const KINDS: Readonly<Record<string, TarEntry['kind']>> = {
  File: 'file',
  OldFile: 'file',
  Directory: 'folder',
  SymbolicLink: 'link',
};

export interface TarEntry {
  readonly kind: 'file' | 'folder' | 'link';
  /** Relative, without `.` and `..`. */
  readonly path: string;
  readonly bytes: number;
}

/** Gets the entries in order; the next call comes when the promise of the one before has resolved. */
export interface TarSink {
  begin(entry: TarEntry): Promise<void>;
  /** A piece of the file that was begun last. A view: not to be kept. */
  data(piece: Buffer): Promise<void>;
}

class TarError extends Error {
  override readonly name = 'TarError';
}

export class TarReader {
  readonly #sink: TarSink;
  readonly #parser = new (tar().Parser)({ strict: true });
  #bytes = 0;
  #isInEntry = false;
  #hasEnded = false;

  constructor(sink: TarSink) {
    this.#sink = sink;
  }

  async write(piece: Buffer): Promise<void> {
    const start = this.#bytes;
    this.#bytes += piece.length;
    this.#parser.push(piece);
    for (let event = this.#parser.next(); event !== undefined; event = this.#parser.next()) {
      this.#isInEntry = event.type === 'entry' || event.type === 'body';
      if (event.type === 'entry') await this.#sink.begin(entryOf(event.entry));
      else if (event.type === 'body') await this.#sink.data(event.data as Buffer);
      else if (event.type === 'end') this.#hasEnded = true;
    }
    // The parser stops at a block of zeros, so a header that was wiped would hide all files after it.
    if (this.#hasEnded && piece.subarray(Math.max(0, this.#parser.offset - start)).some((byte) => byte !== 0))
      throw new TarError('an entry after the end of the archive');
  }

  /** Throws when the archive was cut off. */
  close(): void {
    if (this.#isInEntry || (!this.#hasEnded && this.#parser.offset < this.#bytes))
      throw new TarError('the archive ends within an entry');
  }
}

function entryOf({ type, path, size }: EntryData): TarEntry {
  const kind = KINDS[type];
  if (kind === undefined) throw new TarError(`an entry of an unknown kind: ${path}`);
  return { kind, path: checkedPath(path), bytes: size };
}

/** No entry may leave the folder that the archive is unpacked in. */
function checkedPath(name: string): string {
  const parts = name.split('/').filter((part) => part !== '' && part !== '.');
  if (name.startsWith('/') || parts.includes('..')) throw new TarError(`an entry outside the archive: ${name}`);
  return parts.join('/');
}
