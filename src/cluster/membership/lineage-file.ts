/** `lineage.json` in the data folder: this node's incarnations, and what it remembers of its peers' (lineage.ts). */
import { crc32 } from 'node:zlib';
import type { Disk } from '../../base/disk.ts';
import { errnoOf } from '../../base/errors.ts';
import { count, parseJson, recordOf, type TypeOf } from '../../base/shape.ts';
import { lineage, peerLineages } from './lineage.ts';

export const LINEAGE_FILE = 'lineage.json';

const stored = recordOf({
  own: lineage,
  peers: peerLineages,
  /** The generation of the metadata replica that was last found to be rolled back; 0 for none. */
  rolledBack: count,
});
export type StoredLineage = TypeOf<typeof stored>;

const file = recordOf({ checksum: count, contents: stored });
const NOTHING: StoredLineage = { own: { generation: 0, batch: 0, incarnations: [] }, peers: [], rolledBack: 0 };

/** Without a sound file nothing is known, as in a folder of an earlier release. A wrong one would accuse sound nodes. */
export async function readLineage(disk: Disk, folder: string): Promise<StoredLineage> {
  const bytes = await disk.readFile(`${folder}/${LINEAGE_FILE}`).catch((error: unknown) => {
    if (errnoOf(error) === 'ENOENT') return Buffer.alloc(0);
    throw error;
  });
  const value = parseJson(bytes);
  return file(value) && value.checksum === crc32(JSON.stringify(value.contents)) ? value.contents : NOTHING;
}

export function saveLineage(disk: Disk, folder: string, contents: StoredLineage): Promise<void> {
  const text = JSON.stringify({ checksum: crc32(JSON.stringify(contents)), contents });
  return disk.replaceFile(`${folder}/${LINEAGE_FILE}`, Buffer.from(`${text}\n`, 'utf8'));
}
