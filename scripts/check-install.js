// Installs the package as users do, outside the checkout: from the git URL of the last commit, and from a tarball. Each
// must run its command and start a cluster under Jest. Run it before a release; it takes minutes and needs the registry.
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';

const TEST = `const { Node } = require('folkmoot');
const { createCluster } = require('folkmoot/testing');

test('a cluster starts', async () => {
  expect(typeof Node).toBe('function');
  const cluster = await createCluster({ nodes: 1, startTimeout_ms: 100_000 });
  expect((await cluster.leaderOf('key')).name).toBe('node-1');
  await cluster.close();
}, 120_000);
`;

const root = fileURLToPath(new URL('..', import.meta.url));
const folder = mkdtempSync(join(tmpdir(), 'folkmoot-install-'));
const run = (cwd, program, ...args) => execFileSync(program, args, { cwd, stdio: 'inherit' });

const sources = {
  tarball() {
    run(root, 'npm', 'pack', '--silent', '--ignore-scripts', `--pack-destination=${folder}`);
    const file = readdirSync(folder).find((name) => name.endsWith('.tgz'));
    return join(folder, file);
  },
  git() {
    const commit = execFileSync('git', ['rev-parse', 'HEAD'], { cwd: root, encoding: 'utf8' }).trim();
    return `git+${pathToFileURL(root)}#${commit}`;
  },
};

try {
  for (const name of process.argv.length > 2 ? process.argv.slice(2) : Object.keys(sources)) {
    if (!Object.hasOwn(sources, name)) throw new Error('usage: check-install.js [tarball] [git]');
    const project = join(folder, name);
    mkdirSync(project);
    writeFileSync(join(project, 'package.json'), '{ "private": true }\n');
    writeFileSync(join(project, 'cluster.test.js'), TEST);
    run(project, 'npm', 'install', '--no-audit', '--no-fund', '--prefer-offline', sources[name](), 'jest@29');
    run(project, 'node_modules/.bin/folkmoot', '--version');
    run(project, 'node_modules/.bin/jest');
    console.log(`${name}: ok`);
  }
} finally {
  rmSync(folder, { recursive: true, force: true });
}
