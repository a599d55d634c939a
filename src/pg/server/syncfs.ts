/** Whether one syncfs(2) may stand in for an fsync of every file: before Linux 5.8 it reports no write errors. */
import { release } from 'node:os';

export function trustsSyncfs(platform: NodeJS.Platform, kernel = release()): boolean {
  const [major = 0, minor = 0] = kernel.split('.').map((part) => Number.parseInt(part, 10));
  return platform === 'linux' && (major > 5 || (major === 5 && minor >= 8));
}
