// Builds an earlier commit with the packages that are installed now, once for all tests and benchmarks.
import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { chmod, mkdir, mkdtemp, readFile, rename, rm, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';

/** The one release that may run beside this one. */
export const LAST_RELEASE = '1950b786';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));
const BUILDS = join(ROOT, '.dist-commits');
const run = promisify(execFile);

/**
 * @param {string} name What git knows the commit by.
 * @returns {Promise<string>} The folder of the package.
 */
export async function buildCommit(name) {
  const commit = (await run('git', ['rev-parse', '--verify', `${name}^{commit}`], { cwd: ROOT })).stdout.trim();
  const folder = join(BUILDS, commit);
  if (existsSync(folder)) return folder;
  await mkdir(BUILDS, { recursive: true });
  const cwd = await mkdtemp(`${folder}-`);
  try {
    await run('git', ['archive', `--output=${join(cwd, 'source.tar')}`, commit], { cwd: ROOT });
    await run('tar', ['-xf', 'source.tar'], { cwd });
    await symlink('../../node_modules', join(cwd, 'node_modules'));
    // The declarations of packages may have changed since.
    const config = JSON.parse(await readFile(join(cwd, 'tsconfig.build.json'), 'utf8'));
    config.compilerOptions.noCheck = true;
    await writeFile(join(cwd, 'tsconfig.build.json'), JSON.stringify(config));
    await run(process.execPath, ['scripts/build.js'], { cwd });
    await chmod(cwd, 0o755);
    await rename(cwd, folder).catch((error) => {
      // Unless another process has built it meanwhile.
      if (!existsSync(folder)) throw error;
    });
    return folder;
  } finally {
    await rm(cwd, { recursive: true, force: true });
  }
}
