/** Which commit is being measured, and on which host. */
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { availableParallelism, cpus, hostname, release, totalmem } from 'node:os';
import type { Host } from './result.ts';

const MACHINE_ID = '/etc/machine-id';

export function commitOf(root: string): string {
  return git(root, 'rev-parse', 'HEAD').trim();
}

/** Lines of `git status`. The folder `except` is where the run itself writes. */
export function changesOf(root: string, except: string): string[] {
  return git(root, 'status', '--porcelain', '--', '.', `:(exclude)${except}`).split('\n').filter(Boolean);
}

export function thisHost(): Host {
  const names = [hostname(), existsSync(MACHINE_ID) ? readFileSync(MACHINE_ID, 'utf8') : ''];
  return {
    id: createHash('sha256').update(names.join()).digest('hex').slice(0, 12),
    processor: cpus()[0]?.model.trim() ?? 'unknown',
    cores: availableParallelism(),
    memory_gib: Math.round(totalmem() / 2 ** 30),
    kernel: release(),
    node: process.version,
  };
}

function git(root: string, ...words: readonly string[]): string {
  return execFileSync('git', ['-C', root, ...words], { encoding: 'utf8' });
}
