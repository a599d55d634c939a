/** What the block device under a folder has been given to write. A process's own counter counts whole folios, many times as much. */
import { execFileSync } from 'node:child_process';
import { readFileSync, statSync } from 'node:fs';

const SECTOR_BYTES = 512;
const WRITTEN_SECTORS_FIELD = 6;

/** Since the machine started, by all processes, after what waits in the cache has been written. NaN where no device says. */
export function deviceBytesWritten(folder: string): number {
  execFileSync('sync', ['--file-system', folder]);
  try {
    const fields = readFileSync(`/sys/dev/block/${deviceOf(folder)}/stat`, 'latin1')
      .trim()
      .split(/\s+/);
    return Number(fields[WRITTEN_SECTORS_FIELD]) * SECTOR_BYTES;
  } catch {
    return Number.NaN;
  }
}

/** As MAJOR:MINOR. */
export function deviceOf(folder: string): string {
  const { dev } = statSync(folder);
  return `${(dev >> 8) & 0xfff}:${(dev & 0xff) | ((dev >> 12) & 0xfff00)}`;
}
