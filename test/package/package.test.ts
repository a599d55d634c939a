/** What npm would publish, unpacked outside of the repository: it runs and has types for programs of either kind of module. */
import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { mkdir, mkdtemp, readdir, readFile, rm, stat, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, test } from 'vitest';

const run = promisify(execFile);
const root = fileURLToPath(new URL('../..', import.meta.url));
let folder: string;
let packed: { files: { path: string }[]; unpackedSize: number; filename: string };

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'folkmoot-package-'));
  const { stdout } = await run('npm', ['pack', '--json', '--ignore-scripts', `--pack-destination=${folder}`], {
    cwd: root,
  });
  const answer = JSON.parse(stdout);
  // npm 12 answers with an object by name, older ones with a list.
  packed = Object.values(answer)[0] as typeof packed;
  const target = join(folder, 'node_modules/folkmoot');
  await mkdir(target, { recursive: true });
  await run('tar', ['-xzf', join(folder, packed.filename), '-C', target, '--strip-components=1']);
  const { dependencies } = JSON.parse(await readFile(join(root, 'package.json'), 'utf8'));
  for (const name of [...Object.keys(dependencies), '@koromix', '@types/node', 'undici-types']) {
    const link = join(folder, 'node_modules', name);
    await mkdir(dirname(link), { recursive: true });
    await symlink(join(root, 'node_modules', name), link);
  }
});

afterAll(() => rm(folder, { recursive: true, force: true }));

test('has what its users need, and no more', () => {
  expect(packed.files.length).toBeLessThan(600);
  expect(packed.unpackedSize).toBeLessThan(9_000_000);
  const unwanted = /\.(json|map|ts|tgz|env|jar|class|pyc)$/;
  const wanted = /\.d\.ts$|^(examples\/)?package\.json$|^deploy\/(helm|monitoring)\/.*\.json$/;
  expect(packed.files.filter(({ path }) => unwanted.test(path) && !wanted.test(path))).toEqual([]);
});

test('nothing that it depends on has an install script, over which pnpm would fail', async () => {
  const { packages } = JSON.parse(await readFile(join(root, 'package-lock.json'), 'utf8'));
  const installed = Object.entries<{ dev?: true; hasInstallScript?: true }>(packages).filter(([, { dev }]) => !dev);
  expect(installed.filter(([, { hasInstallScript }]) => hasInstallScript).map(([path]) => path)).toEqual([]);
  const { optionalDependencies, devDependencies } = packages[''];
  expect(new Set(Object.values(optionalDependencies))).toEqual(new Set([devDependencies.koffi]));
});

test('its examples name the drivers that they import, in the versions that are tested', async () => {
  const read = (path: string) => readFile(join(folder, 'node_modules/folkmoot', path), 'utf8');
  const programs = packed.files.filter(({ path }) => /^examples\/.*\.js$/.test(path));
  const texts = await Promise.all(programs.map(({ path }) => read(path)));
  const { dependencies } = JSON.parse(await read('examples/package.json'));
  expect(new Set(Object.keys(dependencies))).toEqual(new Set(texts.join().match(/(?<= from ')[\w-]+(?=')/g)));
  expect(JSON.parse(await read('package.json')).devDependencies).toMatchObject(dependencies);
});

test('its pages link only to files that it has, and it has the deployment files and examples that they name', async () => {
  const installed = join(folder, 'node_modules/folkmoot');
  const missing: string[] = [];
  for (const { path: page } of packed.files.filter(({ path }) => path.endsWith('.md'))) {
    const text = await readFile(join(installed, page), 'utf8');
    const prose = text.replace(/```.*?```|`[^`\n]*`/gs, '');
    const linked = [...prose.matchAll(/(?:\]\(|\b(?:src|srcset|href)="|^\[[^\]]+\]: )(?!\w+:)([^\s)"#]+)/gm)];
    const named = text.match(/(?<![\w./-])(?:deploy|examples)\/[\w./-]*\w/g) ?? [];
    const paths = [
      ...linked.map(([, path = '']) => join(dirname(page), path)),
      // A page may also name a file that its reader makes.
      ...named.filter((path) => existsSync(join(root, path)) && !/\.(env|tgz)$/.test(path)),
    ];
    missing.push(...paths.filter((path) => !existsSync(join(installed, path))).map((path) => `${page}: ${path}`));
  }
  expect(missing).toEqual([]);
});

const PROGRAM = `
(async () => {
  const cluster = await createCluster({ nodes: 1 });
  const [node] = cluster.nodes;
  console.log(node.name, new Node(completeNodeOptions({ dataFolder: 'data' })).ready());
  await cluster.close();
  process.exit(0);
})();
`;

test.each([
  [
    'program.mjs',
    "import { completeNodeOptions, Node } from 'folkmoot';\nimport { createCluster } from 'folkmoot/testing';\n",
  ],
  [
    'program.cjs',
    "const { completeNodeOptions, Node } = require('folkmoot');\nconst { createCluster } = require('folkmoot/testing');\n",
  ],
])('%s starts a cluster', async (name, imports) => {
  await writeFile(join(folder, name), imports + PROGRAM);
  // Without it newer lines of Node.js would load a module of the other kind, which Jest does not.
  const { stdout } = await run(process.execPath, ['--no-experimental-require-module', name], { cwd: folder });
  expect(stdout).toBe('node-1 false\n');
});

test('a node leaves its bytecode, which the next one accepts', async () => {
  await writeFile(
    join(folder, 'cached.mjs'),
    `import { createCluster } from 'folkmoot/testing';\nawait (await createCluster({ nodes: 1 })).close();`,
  );
  const cache = join(folder, 'node_modules/folkmoot/dist/compile-cache');
  // What earlier tests have left may have come from other flags.
  await rm(cache, { recursive: true, force: true });
  const inodesAfterStart = async (): Promise<number[]> => {
    await run(process.execPath, ['cached.mjs'], { cwd: folder });
    const files = await Promise.all((await readdir(cache, { recursive: true })).map((name) => stat(join(cache, name))));
    return files.filter((file) => file.isFile()).map(({ ino }) => ino);
  };
  const first = await inodesAfterStart();
  expect(first).not.toEqual([]);
  expect(await inodesAfterStart()).toEqual(expect.arrayContaining(first));
});

test.each([
  ['.mts', 'nodenext', 'nodenext'],
  ['.cts', 'node16', 'node16'],
  ['.ts', 'preserve', 'bundler'],
  ['.ts', 'commonjs', 'node10'],
])('a %s file has types with module %s and resolution %s', async (extension, module, resolution) => {
  const file = `typed-${resolution}${extension}`;
  await writeFile(
    join(folder, file),
    `import { completeNodeOptions, type NodeApi, Node } from 'folkmoot';
import { createCluster } from 'folkmoot/testing';
export const node: NodeApi = new Node(completeNodeOptions({ dataFolder: 'data' }));
export const names: Promise<string[]> = createCluster({ nodes: 1 }).then(({ nodes }) => nodes.map(({ name }) => name));
// @ts-expect-error: it is no number
export const wrong: number = completeNodeOptions({ dataFolder: 'data' }).host;
`,
  );
  // The older compiler still knows how modules were looked for before there were `exports`.
  const isOld = resolution === 'node10';
  const compiler = join(root, 'node_modules', isOld ? 'typescript/bin/tsc6' : '@typescript/native/bin/tsc');
  const flags = ['--noEmit', '--strict', '--target', 'es2025', '--types', 'node'];
  if (isOld) flags.push('--ignoreDeprecations', '6.0', '--skipLibCheck');
  const told = run(process.execPath, [compiler, ...flags, '--module', module, '--moduleResolution', resolution, file], {
    cwd: folder,
  }).then(
    () => '',
    ({ stdout, stderr }: { stdout: string; stderr: string }) => stdout + stderr,
  );
  expect(await told).toBe('');
});
