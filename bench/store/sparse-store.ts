/** Gives a stopped node without Redis keys the layout of a large store. Its files are real, and nearly empty. */
import { closeSync, openSync, readFileSync, writeFileSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { metaKey } from '#built/doors/redis/keys/key-layout';
import { saltOf, sealBlock } from '#built/storage/lsm/block';
import { FileBuilder } from '#built/storage/lsm/file-builder';
import { IndexBuilder } from '#built/storage/lsm/index-builder';
import { KeyBytes } from '#built/storage/lsm/key-bytes';
import { filesOf, type Run, runOf, type StoredFile, stripeOf } from '#built/storage/lsm/layout';
import { STORE_SIZES } from '#built/storage/lsm/lsm-store';
import { decodeManifest, MANIFEST_NAME, ManifestEncoder } from '#built/storage/lsm/manifest';
import type { KeyRange } from '#built/storage/ordered-store';
import { keyText } from '../load/keys.ts';
import { SLOT_COUNT } from '../load/slots.ts';

const { fileBytes, blockBytes } = STORE_SIZES;
/** Where the keys of Redis end, and their other spaces begin. */
const KEYS_END = '\0\0\0\x01';
const VALUE = Buffer.alloc(200, 'v');
const ENTRY_BYTES = 225;
/** So many stripes share the file of a newer run, as after a small merge. */
const SHARING_STRIPES = 256;

export interface SparseShape {
  readonly stripes: number;
  readonly runsMin: number;
  readonly runsMax: number;
  /** Those of the load, which spread evenly over the stripes. */
  readonly keys: number;
}

export function addSparseStripes(folder: string, { stripes: count, runsMin, runsMax, keys }: SparseShape): void {
  const read = (name: string): Buffer => readFileSync(join(folder, name));
  const old = decodeManifest(read(MANIFEST_NAME), 0, read);
  const boundOf = (at: number): string => {
    const place = (at * SLOT_COUNT) / count;
    return at === count ? KEYS_END : metaKey(Math.floor(place), keyText(Math.floor((place % 1) * keys)));
  };
  const ranges = Array.from({ length: count }, (_, at) => ({ lo: boundOf(at), hi: boundOf(at + 1) }));
  const runs = ranges.map((range, at): Run[] => {
    const file = writeSparseFile(folder, `${old.nextJob}-${at}.run`, range);
    return [runOf(range, file, amountOf(fileBytes), 0)];
  });
  const runsOf = (at: number): number => runsMin + (at % (runsMax - runsMin + 1));
  for (let layer = 1; layer < runsMax; layer += 1) {
    for (let first = 0; first < count; first += SHARING_STRIPES) {
      const sharing = ranges.slice(first, first + SHARING_STRIPES);
      const file = writeSharedFile(folder, `${old.nextJob + layer}-${first}.run`, sharing);
      for (const [at, range] of sharing.entries())
        if (layer < runsOf(first + at)) runs[first + at]?.unshift(runOf(range, file, amountOf(blockBytes), 0));
    }
  }
  const stripes = [
    ...ranges.map(({ lo, hi }, at) =>
      stripeOf({ lo: at === 0 ? '' : lo, hi }, { runs: runs[at] ?? [], written_ms: 0 }),
    ),
    ...old.stripes.map((stripe, at) => (at === 0 ? stripeOf({ lo: KEYS_END, hi: stripe.hi }, stripe) : stripe)),
  ];
  const manifest = { ...old, nextJob: old.nextJob + runsMax, stripes };
  writeFileSync(join(folder, MANIFEST_NAME), new ManifestEncoder().encode(manifest, [...filesOf(stripes).keys()]));
}

function amountOf(bytes: number) {
  return { bytes, rawBytes: bytes, entries: Math.floor(bytes / ENTRY_BYTES) };
}

/** The load never names it. */
function keyIn({ lo }: KeyRange): string {
  return `${lo}x`;
}

/** One value, a hole, and the index. */
function writeSparseFile(folder: string, name: string, range: KeyRange): StoredFile {
  const descriptor = openSync(join(folder, name), 'wx');
  let end = 0;
  const append = (contents: Buffer): number => {
    const position = end;
    const block = Buffer.concat(sealBlock(contents, saltOf(name), position, false));
    end += writeSync(descriptor, block, 0, block.length, position);
    return position;
  };
  const key = keyIn(range);
  const index = new IndexBuilder();
  append(VALUE);
  index.addBlock(key, key, { bytes: end, rawBytes: ENTRY_BYTES, entries: 1, tombstones: 0 });
  const { hash, prefixHash } = new KeyBytes().of(key).hashed();
  index.hashes.push(hash, prefixHash);
  end = fileBytes;
  const rootAt = append(index.finish([], append));
  closeSync(descriptor);
  return { name, bytes: end, indexAt: fileBytes, rootAt, largestBytes: blockBytes, extents: [range] };
}

function writeSharedFile(folder: string, name: string, ranges: readonly KeyRange[]): StoredFile {
  const builder = new FileBuilder(name, blockBytes);
  for (const range of ranges) builder.add(keyIn(range), VALUE);
  const { file, pieces } = builder.finish([]);
  writeFileSync(join(folder, name), Buffer.concat(pieces));
  return file;
}
