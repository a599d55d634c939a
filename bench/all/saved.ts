/** The results of a run on disk, one file for each benchmark. */
import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Result } from './result.ts';

/** Both are below the package's root. Git ignores the second, so smoke results are not committed by accident. */
export const RUN_FOLDER = 'bench/results/run';
export const SMOKE_FOLDER = 'bench/dist/smoke';

export function readResults(folder: string): Result[] {
  const names = existsSync(folder) ? readdirSync(folder).filter((name) => name.endsWith('.json')) : [];
  return names.sort().map((name) => JSON.parse(readFileSync(join(folder, name), 'utf8')) as Result);
}

/** By a rename, so that an interruption leaves no half result, which would count as a finished benchmark. */
export function saveResult(folder: string, result: Result): void {
  const file = join(folder, `${result.benchmark}.json`);
  mkdirSync(folder, { recursive: true });
  writeFileSync(`${file}.new`, `${JSON.stringify(result, null, 1)}\n`);
  renameSync(`${file}.new`, file);
}

export function removeResults(folder: string): void {
  rmSync(folder, { recursive: true, force: true });
}
