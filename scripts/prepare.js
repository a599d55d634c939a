// npm runs this after `npm ci`, before `npm pack`, in the clone that it makes of a git URL, and at every `npx folkmoot` in a clone.
import { execFileSync } from 'node:child_process';
import {
  cpSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  unlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

const { npm_command: command, npm_execpath: npm, npm_config_global_prefix: prefix = '' } = process.env;

// A running node loads parts of dist/ when it first needs them, so `npx folkmoot status` must not replace it.
if (command === 'exec' && existsSync('dist/esm/main.js')) process.exit(0);

// npm sets this variable for the `npm install` that it runs in its temporary clone.
const disturbed = process.env._PACOTE_NO_PREPARE_ === undefined ? undefined : undoGlobalLink();
if (!existsSync('node_modules/rolldown')) runNpm('.', 'ci', '--include=dev');
await import('./build.js');
if (disturbed !== undefined) completeDependencies(disturbed);

function runNpm(cwd, ...words) {
  const here = ['--global=false', '--location=project', '--prefix=.', '--ignore-scripts', '--no-audit', '--no-fund'];
  execFileSync(process.execPath, [npm, ...words, ...here], { cwd, stdio: 'inherit' });
}

/**
 * `npm install --global GIT_URL` passes --global on to the install in its clone. That one then fetches no packages. Instead it
 * sets aside the folder that the outer install is filling, and links the clone in its place, which is deleted a moment later.
 * Returns that folder, if this has happened.
 */
function undoGlobalLink() {
  const modules = join(prefix, process.platform === 'win32' ? '' : 'lib', 'node_modules');
  const target = join(modules, 'folkmoot');
  if (!existsSync(target) || realpathSync(target) !== realpathSync('.')) return;
  const setAside = readdirSync(modules).find((name) => /^\.folkmoot-[^-]{8}$/.test(name));
  if (setAside === undefined) return;
  unlinkSync(target);
  renameSync(join(modules, setAside), target);
  return target;
}

/** The outer install loses the files that it unpacks while its folder is away, and still succeeds. Like it, this goes by no lockfile. */
function completeDependencies(target) {
  const { dependencies, optionalDependencies } = JSON.parse(readFileSync('package.json', 'utf8'));
  const scratch = mkdtempSync(join(tmpdir(), 'folkmoot-dependencies-'));
  try {
    writeFileSync(join(scratch, 'package.json'), JSON.stringify({ dependencies, optionalDependencies }));
    // The outer install has just filled the cache, so the same versions are chosen.
    runNpm(scratch, 'install', '--prefer-offline', '--no-bin-links');
    rmSync(join(scratch, 'node_modules/.package-lock.json'), { force: true });
    cpSync(join(scratch, 'node_modules'), join(target, 'node_modules'), { recursive: true });
  } finally {
    rmSync(scratch, { recursive: true, force: true });
  }
}
