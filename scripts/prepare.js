// npm runs this after `npm ci`, before `npm pack`, in the clone that it makes of a git URL, and at every `npx folkmoot` in a clone.
import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, readdirSync, realpathSync, renameSync, unlinkSync } from 'node:fs';
import { join } from 'node:path';

const { npm_command: command, npm_execpath: npm, npm_config_global_prefix: prefix = '' } = process.env;

// A running node loads parts of dist/ when it first needs them, so `npx folkmoot status` must not replace it.
if (command === 'exec' && existsSync('dist/esm/main.js')) process.exit(0);

// npm sets this variable for the `npm install` that it runs in its temporary clone.
if (process.env._PACOTE_NO_PREPARE_ !== undefined) undoGlobalLink();
if (!existsSync('node_modules/rolldown')) {
  const here = ['--global=false', '--location=project', '--prefix=.', '--include=dev'];
  execFileSync(process.execPath, [npm, 'ci', ...here, '--ignore-scripts', '--no-audit', '--no-fund'], {
    stdio: 'inherit',
  });
}
await import('./build.js');

/**
 * `npm install --global GIT_URL` passes --global on to the install in its clone. That one then fetches no packages. Instead it
 * sets aside the folder that the outer install is filling, and links the clone in its place, which is deleted a moment later.
 */
function undoGlobalLink() {
  const modules = join(prefix, process.platform === 'win32' ? '' : 'lib', 'node_modules');
  const target = join(modules, 'folkmoot');
  if (!existsSync(target) || realpathSync(target) !== realpathSync('.')) return;
  const setAside = readdirSync(modules).find((name) => /^\.folkmoot-[^-]{8}$/.test(name));
  if (setAside === undefined) return;
  unlinkSync(target);
  renameSync(join(modules, setAside), target);
  // What the outer install has unpacked through the link meanwhile.
  if (existsSync('node_modules')) cpSync('node_modules', join(target, 'node_modules'), { recursive: true });
}
