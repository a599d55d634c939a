/** When dist/ is replaced, in a project of one file whose compiler copies it. */
import { spawnSync } from 'node:child_process';
import {
  copyFileSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';

const COMPILER = `import { cpSync, readFileSync } from 'node:fs';
cpSync('src/main.js', process.argv[2] + '/esm/main.js');
if (readFileSync('src/main.js', 'utf8').includes('interrupted')) process.kill(process.pid, 'SIGKILL');`;

let cwd: string;
const edit = (text: string) => writeFileSync(join(cwd, 'src/main.js'), `console.log('${text}');`);
const built = () => readFileSync(join(cwd, 'dist/esm/main.js'), 'utf8');
const build = () => spawnSync(process.execPath, ['scripts/build.js'], { cwd }).status;

beforeEach(() => {
  cwd = mkdtempSync(join(tmpdir(), 'folkmoot-build-'));
  for (const folder of ['bin', 'src', 'console', 'scripts', 'node_modules/rolldown'])
    mkdirSync(join(cwd, folder), { recursive: true });
  for (const file of ['bin/folkmoot.js', 'scripts/build.js', 'scripts/prepare.js']) copyFileSync(file, join(cwd, file));
  const { name, version, type, bin, scripts } = JSON.parse(readFileSync('package.json', 'utf8'));
  writeFileSync(join(cwd, 'package.json'), JSON.stringify({ name, version, type, bin, scripts }));
  writeFileSync(join(cwd, 'scripts/build-package.js'), COMPILER);
  edit('first');
  expect(build()).toBe(0);
});

afterEach(() => rmSync(cwd, { recursive: true, force: true }));

test('only a change is built', () => {
  const { ino } = statSync(join(cwd, 'dist'));
  expect([build(), statSync(join(cwd, 'dist')).ino]).toEqual([0, ino]);
  edit('second');
  expect([build(), built()]).toEqual([0, "console.log('second');"]);
});

test('an interrupted build leaves the last one', () => {
  edit('interrupted');
  expect([build(), built()]).toEqual([1, "console.log('first');"]);
  expect(readdirSync(cwd).filter((name) => name.startsWith('.dist'))).toEqual([]);
});

test('npx runs what is built, which running nodes may still load parts of', () => {
  edit('second');
  const flags = ['--offline', `--cache=${join(cwd, 'cache')}`];
  expect(spawnSync('npx', [...flags, 'folkmoot'], { cwd, encoding: 'utf8' }).stdout).toBe('first\n');
});

test('a global install from git gets the files that npm has lost while it linked the clone', () => {
  mkdirSync(join(cwd, 'package'));
  writeFileSync(join(cwd, 'package/package.json'), '{ "name": "part", "version": "1.0.0" }');
  writeFileSync(join(cwd, 'package/lost.js'), 'whole');
  spawnSync('tar', ['-czf', 'part.tgz', 'package'], { cwd });
  const own = JSON.parse(readFileSync(join(cwd, 'package.json'), 'utf8'));
  writeFileSync(join(cwd, 'package.json'), JSON.stringify({ ...own, dependencies: { part: `file:${cwd}/part.tgz` } }));
  const modules = join(cwd, 'prefix/lib/node_modules');
  mkdirSync(join(modules, '.folkmoot-12345678/node_modules/part'), { recursive: true });
  symlinkSync(cwd, join(modules, 'folkmoot'));
  const env = { ...process.env, _PACOTE_NO_PREPARE_: 'url', npm_config_prefix: join(cwd, 'prefix') };
  spawnSync('npm', ['run', 'prepare', '--offline', `--cache=${join(cwd, 'cache')}`], { cwd, env });
  expect(readFileSync(join(modules, 'folkmoot/node_modules/part/lost.js'), 'utf8')).toBe('whole');
}, 60_000);
