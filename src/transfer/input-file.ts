/**
 * The file of an import, in a form that can be read twice: once to check it, and once to load it. A pipe gives its bytes only once,
 * so it is copied to a temporary file, and so is the content of a gzip file.
 */
import { type FileHandle, mkdtemp, open, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { createGunzip } from 'node:zlib';
import { errnoOf, FolkmootError } from '../base/errors.ts';

const CHUNK_BYTES = 65_536;
const MARK_BYTES_MAX = 10;
const GZIP_MARK = '1f8b';
/** Node.js cannot open /dev/stdin when that is a socket, as it is in a child of Node.js. */
const STANDARD_INPUT = new Set(['-', '/dev/stdin']);
/** By the first bytes, in hexadecimal. */
const OTHER_PACKINGS = [
  [/^1f8b/, 'Unpack it with gunzip first; it is packed twice.'],
  [/^28b52ffd/, 'Unpack it with unzstd first.'],
  [/^04224d18/, 'Unpack it with unlz4 first.'],
  [/^fd377a585a/, 'Unpack it with unxz first.'],
  [/^425a683.(314159265359|177245385090)/, 'Unpack it with bunzip2 first.'],
  [/^504b0304/, 'Unpack it with unzip first. If it is a workbook, save it as CSV.'],
] as const;

export interface InputFile {
  /** As the user gave it. */
  readonly name: string;
  /** Read it by position only: its offset stays at the start, for a program that gets it as its input. */
  readonly handle: FileHandle;
  /** The bytes are not those that `name` would give. */
  readonly isCopy: boolean;
}

/** Errors of the system about `name` pass unchanged. */
export async function withInputFile<Result>(name: string, work: (file: InputFile) => Promise<Result>): Promise<Result> {
  const original = STANDARD_INPUT.has(name) ? undefined : await open(name);
  let handle = original;
  try {
    if (handle === undefined) handle = await copyOf(process.stdin);
    else if (!(await handle.stat()).isFile()) handle = await copyOf(chunksOf(handle, null));
    if ((await headOf(handle, MARK_BYTES_MAX)).toString('hex').startsWith(GZIP_MARK)) {
      const packed = handle;
      handle = await copyOf(unpacked(name, packed));
      await packed.close();
    }
    const head = (await headOf(handle, MARK_BYTES_MAX)).toString('hex');
    const cure = OTHER_PACKINGS.find(([mark]) => mark.test(head))?.[1];
    if (cure !== undefined) throw new FolkmootError('BAD_REQUEST', `${name} is compressed`, cure);
    return await work({ name, handle, isCopy: handle !== original });
  } finally {
    await handle?.close();
    await original?.close();
  }
}

/** The name that tells the kind of a file. */
export function unpackedName(name: string): string {
  return name.replace(/\.gz$/i, '');
}

/** The first `size` bytes, or all of a shorter file. */
export async function headOf(handle: FileHandle, size: number): Promise<Buffer> {
  const { buffer, bytesRead } = await handle.read(Buffer.allocUnsafe(size), 0, size, 0);
  return buffer.subarray(0, bytesRead);
}

/** `start`: null for a pipe, which has no positions. */
export async function* chunksOf(handle: FileHandle, start: 0 | null = 0): AsyncGenerator<Buffer> {
  for (let done = 0; ;) {
    const position = start === null ? null : done;
    const { buffer, bytesRead } = await handle.read(Buffer.allocUnsafe(CHUNK_BYTES), 0, CHUNK_BYTES, position);
    if (bytesRead === 0) return;
    done += bytesRead;
    yield buffer.subarray(0, bytesRead);
  }
}

async function* unpacked(name: string, packed: FileHandle): AsyncGenerator<Buffer> {
  const gunzip = createGunzip({ chunkSize: CHUNK_BYTES });
  // An error of either stream also ends the reading of `gunzip`.
  pipeline(chunksOf(packed), gunzip).catch(() => undefined);
  try {
    yield* gunzip;
  } catch (cause) {
    if (!errnoOf(cause)?.startsWith('Z_')) throw cause;
    const text = `${name} cannot be unpacked: ${(cause as Error).message}`;
    throw new FolkmootError('BAD_REQUEST', text, 'Copy or export it again; nothing was imported.', { cause });
  }
}

async function copyOf(chunks: AsyncIterable<Buffer>): Promise<FileHandle> {
  const copy = await namelessFile().catch(explainTemporary);
  try {
    let size = 0;
    for await (const chunk of chunks) {
      for (const start = size; size < start + chunk.length;)
        size += (await copy.write(chunk, size - start, null, size).catch(explainTemporary)).bytesWritten;
    }
    return copy;
  } catch (error) {
    await copy.close();
    throw error;
  }
}

/** Nothing of it is left behind, however the process ends. */
export async function namelessFile(): Promise<FileHandle> {
  const folder = await mkdtemp(join(tmpdir(), 'folkmoot-import-'));
  return open(join(folder, 'input'), 'w+').finally(() => rm(folder, { recursive: true }));
}

/** Throws what an import tells when it cannot write a temporary file. */
export function explainTemporary(cause: unknown): never {
  const text = `A temporary file in ${tmpdir()} cannot be written: ${(cause as Error).message}.`;
  throw new FolkmootError('FOLDER_UNUSABLE', text, 'Set TMPDIR to a writable folder with enough room.', { cause });
}
