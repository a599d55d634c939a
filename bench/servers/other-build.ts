/** Another commit of this repository, built with its own dependencies. */
import { execFileSync } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';

/** Returns the folder of the package, which is inside `folder`. */
export function buildCommit(repository: string, commit: string, folder: string): string {
  const root = join(folder, 'other-build');
  const archive = join(folder, 'other-build.tar');
  mkdirSync(root, { recursive: true });
  execFileSync('git', ['archive', `--output=${archive}`, '--end-of-options', commit], { cwd: repository });
  execFileSync('tar', ['-xf', archive, '-C', root]);
  // Installing builds it.
  execFileSync('npm', ['ci', '--silent', '--no-audit'], { cwd: root, stdio: ['ignore', 'ignore', 'inherit'] });
  return root;
}
