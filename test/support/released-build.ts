/** The last release, built from this repository's history with the packages that are installed now. */
import { execFile, spawnSync } from 'node:child_process';
import { mkdir, symlink } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';

const RELEASE = '6207b17';
const ROOT = fileURLToPath(new URL('../..', import.meta.url));
const run = promisify(execFile);

export const hasRelease = spawnSync('git', ['cat-file', '-e', `${RELEASE}^{commit}`], { cwd: ROOT }).status === 0;
export const needsRelease = hasRelease ? '' : ` (skipped: git does not have commit ${RELEASE})`;

/** Builds it in a new folder; resolves with the path of its `folkmoot` command. */
export async function buildRelease(folder: string): Promise<string> {
  await mkdir(folder);
  const archive = join(folder, 'source.tar');
  await run('git', ['archive', `--output=${archive}`, RELEASE], { cwd: ROOT });
  await run('tar', ['-xf', archive], { cwd: folder });
  await symlink(join(ROOT, 'node_modules'), join(folder, 'node_modules'));
  // No type check: the declarations of packages may have changed since.
  const compiler = 'node_modules/@typescript/native/bin/tsc';
  await run(process.execPath, [compiler, '-p', 'tsconfig.build.json', '--noCheck', '--declaration', 'false'], {
    cwd: folder,
  });
  return join(folder, 'bin', 'folkmoot.js');
}
