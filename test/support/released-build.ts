/** Earlier releases, built from this repository's history with the packages that are installed now. */

import { execFile } from 'node:child_process';
import { mkdir, readFile, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { hasCommit } from './probes.ts';

export const RELEASES = { '0.1': '6207b17', '0.2': '4986816' } as const;
export type Release = keyof typeof RELEASES;
const ROOT = fileURLToPath(new URL('../..', import.meta.url));
const run = promisify(execFile);

export const hasRelease = Object.values(RELEASES).every(hasCommit);
export const needsRelease = hasRelease ? '' : ' (skipped: git does not have the commits of the releases)';

/** Builds it in a new folder; resolves with the path of its `folkmoot` command. */
export async function buildRelease(folder: string, release: Release = '0.1'): Promise<string> {
  await mkdir(folder);
  const archive = join(folder, 'source.tar');
  await run('git', ['archive', `--output=${archive}`, RELEASES[release]], { cwd: ROOT });
  await run('tar', ['-xf', archive], { cwd: folder });
  await symlink(join(ROOT, 'node_modules'), join(folder, 'node_modules'));
  // No type check: the declarations of packages may have changed since.
  const compiler = 'node_modules/@typescript/native/bin/tsc';
  await run(process.execPath, [compiler, '-p', 'tsconfig.build.json', '--noCheck', '--declaration', 'false'], {
    cwd: folder,
  });
  // The command of 0.2 loads a bundle, which is left out here.
  const script = join(folder, 'bin', 'folkmoot.js');
  await writeFile(script, (await readFile(script, 'utf8')).replace('dist/esm/main.js', 'dist/cli/main.js'));
  return script;
}
