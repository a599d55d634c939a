/** Which files make up an append-only file. Since Redis 7.0 it is a folder with a manifest, a base and increments. */
import { readdir, readFile, stat } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { decodeText } from '../../base/decode-text.ts';
import { RdbError } from '../../doors/redis/rdb/rdb-error.ts';
import { unpackedName } from '../input-file.ts';

const MANIFEST = '.manifest';

/** In the order in which they are replayed. `path`: a single file, a manifest, or its folder. */
export async function aofParts(path: string): Promise<string[]> {
  if (await isFolder(path)) {
    const names = (await readdir(path)).filter((name) => name.endsWith(MANIFEST) && !name.startsWith('temp-'));
    if (names.length !== 1) throw new RdbError(`the folder has ${names.length} manifests instead of one`);
    return partsInManifest(join(path, names[0] as string));
  }
  if (unpackedName(path).endsWith('.incr.aof')) throw new RdbError('it is only one part of the AOF in its folder');
  return path.endsWith(MANIFEST) ? partsInManifest(path) : [path];
}

/** What cannot be looked at is none: the error comes when it is opened. */
async function isFolder(path: string): Promise<boolean> {
  return (await stat(path).catch(() => undefined))?.isDirectory() === true;
}

async function partsInManifest(path: string): Promise<string[]> {
  const parts: string[] = [];
  for (const [index, line] of decodeText(await readFile(path))
    .split('\n')
    .entries()) {
    if (/^\s*(#|$)/.test(line)) continue;
    const pairs = [...line.matchAll(/(\S+)\s+(?:"((?:\\.|[^"\\])*)"|(\S+))/g)];
    const { file, type } = Object.fromEntries(
      pairs.map(([, name, quoted = '', bare]) => [name, bare ?? unquote(quoted)]),
    );
    if (file === undefined || basename(file) !== file || !/^[bih]$/.test(type)) {
      throw new RdbError(`line ${index + 1} of the manifest is damaged`);
    }
    // Base and increments; the third type is history, which a rewrite has replaced.
    if (type === 'b') parts.unshift(join(dirname(path), file));
    if (type === 'i') parts.push(join(dirname(path), file));
  }
  if (parts.length === 0) throw new RdbError('the manifest names no files');
  return parts;
}

function unquote(text: string): string {
  return text.replace(
    /(?:\\x[\da-f]{2})+|\\(.)/g,
    (escapes, char) => char ?? Buffer.from(escapes.replaceAll('\\x', ''), 'hex').toString(),
  );
}
