// Brings dist/ up to date. Does nothing when no input has changed, and replaces dist/ only with a complete build.
import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

const INPUTS = /^(src|console)[/\\]|^scripts[/\\]build|^(package|tsconfig).*\.json$/;
const TESTS = /\.test(-support)?\.ts$/;
const STAMP = 'inputs.sha256';

process.chdir(fileURLToPath(new URL('..', import.meta.url)));
const digest = digestOfInputs();
if (!existsSync(`dist/${STAMP}`) || readFileSync(`dist/${STAMP}`, 'utf8') !== digest) process.exitCode = build();

function digestOfInputs() {
  const nested = ['src', 'console', 'scripts'].flatMap((folder) =>
    readdirSync(folder, { recursive: true }).map((name) => `${folder}/${name}`),
  );
  const hash = createHash('sha256');
  for (const path of [...readdirSync('.'), ...nested].sort()) {
    if (INPUTS.test(path) && !TESTS.test(path) && statSync(path).isFile())
      hash.update(`${path}\0`).update(readFileSync(path));
  }
  return hash.digest('hex');
}

function build() {
  // Beside dist/, so that the paths in source maps stay right.
  const [next, previous] = ['next', 'previous'].map((name) => `${process.cwd()}/.dist-${name}-${process.pid}`);
  // Ctrl-C ends the child, and this process then removes what it left.
  process.on('SIGINT', () => undefined);
  try {
    mkdirSync(next);
    const { status } = spawnSync(process.execPath, ['scripts/build-package.js', next], { stdio: 'inherit' });
    if (status !== 0) return status ?? 1;
    writeFileSync(`${next}/${STAMP}`, digest);
    if (existsSync('dist')) renameSync('dist', previous);
    renameSync(next, 'dist');
    return 0;
  } finally {
    for (const folder of [next, previous]) rmSync(folder, { recursive: true, force: true });
  }
}
