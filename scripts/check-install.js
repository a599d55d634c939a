// Installs the package as users do, outside the checkout: from a tarball into a project with Jest, and globally from the git URL
// of the last commit. Each must run its command and start a cluster. It needs the registry.
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';

const TEST = `const { Node } = require('folkmoot');
const { createCluster } = require('folkmoot/testing');

test('a cluster starts', async () => {
  expect(typeof Node).toBe('function');
  const cluster = await createCluster({ nodes: 1, tls: true, startTimeout_ms: 100_000 });
  expect((await cluster.leaderOf('key')).name).toBe('node-1');
  await cluster.close();
}, 120_000);
`;

const root = fileURLToPath(new URL('..', import.meta.url));
const folder = mkdtempSync(join(tmpdir(), 'folkmoot-install-'));
const run = (cwd, program, ...args) => execFileSync(program, args, { cwd, stdio: 'inherit' });

const QUIET = ['--no-audit', '--no-fund', '--prefer-offline'];

const checks = {
  tarball(project) {
    run(root, 'npm', 'pack', '--silent', '--ignore-scripts', `--pack-destination=${project}`);
    const file = readdirSync(project).find((name) => name.endsWith('.tgz'));
    writeFileSync(join(project, 'package.json'), '{ "private": true }\n');
    writeFileSync(join(project, 'cluster.test.js'), TEST);
    run(project, 'npm', 'install', ...QUIET, `./${file}`, 'jest@30');
    run(project, 'node_modules/.bin/folkmoot', '--version');
    run(project, 'node_modules/.bin/jest');
  },
  git(prefix) {
    const commit = execFileSync('git', ['rev-parse', 'HEAD'], { cwd: root, encoding: 'utf8' }).trim();
    const url = `git+${pathToFileURL(root)}#${commit}`;
    run(prefix, 'npm', 'install', ...QUIET, '--global', '--allow-git=root', `--prefix=${prefix}`, url);
    run(prefix, 'bin/folkmoot', '--version');
    const program = "require('folkmoot/testing').createCluster({ nodes: 1 }).then((cluster) => cluster.close())";
    run(join(prefix, 'lib'), process.execPath, '--eval', program);
  },
};

try {
  for (const name of process.argv.length > 2 ? process.argv.slice(2) : Object.keys(checks)) {
    if (!Object.hasOwn(checks, name)) throw new Error('usage: check-install.js [tarball] [git]');
    mkdirSync(join(folder, name));
    checks[name](join(folder, name));
    console.log(`${name}: ok`);
  }
} finally {
  rmSync(folder, { recursive: true, force: true });
}
