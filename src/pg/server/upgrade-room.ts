/** Whether the disks have room for the second copy of the data that a major upgrade makes. */
import { readdir, realpath, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { freeSpace } from '../../storage/free-space.ts';
import { logBytes, type ServerFolders, treeBytes } from './folders.ts';

const MIB = 1_024 * 1_024;
/** For the new server's first log segments, and so that the disk does not count as full afterwards. */
const SPARE_BYTES = 128 * MIB;

/** What is missing, and where; '' when there is room. The old log is not copied, and each tablespace is copied in place. */
export async function lackOfRoom(folders: ServerFolders): Promise<string> {
  const data_bytes = (await treeBytes(folders.data)) - (await logBytes(folders));
  if (data_bytes <= 0) return '';
  const needs = [{ folder: folders.root, bytes: data_bytes + SPARE_BYTES }];
  const links = join(folders.data, 'pg_tblspc');
  for (const name of await readdir(links).catch(() => [])) {
    const folder = await realpath(join(links, name)).catch(() => null);
    if (folder !== null) needs.push({ folder, bytes: await treeBytes(folder) });
  }
  const byDevice = new Map<number | undefined, number>();
  for (const { folder, bytes } of needs) {
    const device = (await stat(folder).catch(() => null))?.dev;
    const needed = (byDevice.get(device) ?? 0) + bytes;
    byDevice.set(device, needed);
    const free = await freeSpace(folder);
    // File systems that copy on write may compress, so sizes say little there.
    if (needed <= free.bytes || free.copiesOnWrite) continue;
    return `a second copy of the data needs ${Math.ceil(needed / MIB)} MiB in ${folder}, and ${Math.floor(free.bytes / MIB)} MiB are free; make room there`;
  }
  return '';
}
