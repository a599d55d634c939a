// Builds the contents of dist/ into the folder that build.js names:
// every module by the TypeScript compiler, for tests and tools of this repository, and what the package carries:
// the command and both libraries in few files, the latter for `import` and for `require`, with the types that they need.
import { spawnSync } from 'node:child_process';
import { chmodSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, isAbsolute, join, posix } from 'node:path';
import { fileURLToPath } from 'node:url';
import { rolldown } from 'rolldown';
import { parseAst } from 'rolldown/parseAst';

const MINIFY = {
  compress: { keepNames: { function: true, class: true } },
  mangle: { toplevel: true, keepNames: true },
  codegen: { removeWhitespace: true },
};
/** Node.js has them as getters, which optimized code calls at each use. */
const GLOBALS = 'const { Buffer, performance } = globalThis;';
/** Declarations that the public ones only lead to. The package leaves their comments out. */
const INTERNAL_TYPES = /^(cluster\/(?!view\.)|console|doors|pg|raft|storage|tablet)/;

const root = fileURLToPath(new URL('..', import.meta.url));
const dist = process.argv[2];
const compiler = fileURLToPath(new URL('../node_modules/@typescript/native/bin/tsc', import.meta.url));
const result = spawnSync(process.execPath, [compiler, '-p', 'tsconfig.build.json', '--outDir', dist], {
  cwd: root,
  stdio: 'inherit',
});
if (result.status !== 0) process.exit(result.status ?? 1);

const libraries = { index: join(dist, 'index.js'), testing: join(dist, 'testing/index.js') };
// Node.js needs half a second of processor to find and link the several hundred modules of a node, each time that one starts.
await bundle({ main: join(dist, 'cli/main.js'), ...libraries }, 'esm', 'esm', 'js');
// Jest, and programs that say `require`.
await bundle(libraries, 'cjs', 'cjs', 'cjs');
// In their places among the modules: they are found by their paths (src/node/worker-liveness.ts, open-store.ts).
await bundle({ worker: join(dist, 'cluster/liveness/worker.js') }, 'cluster/liveness', 'esm', 'js');
await bundle({ 'lmdb-worker': join(dist, 'storage/lmdb-worker.js') }, 'storage', 'esm', 'js');
await import('./build-console.js');
copyTypes(['index.d.ts', 'testing/index.d.ts']);
chmodSync(join(root, 'bin/folkmoot.js'), 0o755);

/** Only our own modules are put together; packages stay where they are. Modules that are loaded when they are needed stay apart. */
async function bundle(input, folder, format, extension) {
  const built = await rolldown({
    input,
    platform: 'node',
    external: (id) => !id.startsWith('.') && !isAbsolute(id),
  });
  const { output } = await built.write({
    dir: join(dist, folder),
    format,
    // The package carries the code twice and stays below 8 MB. Nodes run from the ESM copy, which keeps its lines for
    // stack traces; the other copy keeps only the names of its functions and classes.
    comments: false,
    ...(format === 'cjs' ? { minify: MINIFY } : { intro: GLOBALS }),
    entryFileNames: `[name].${extension}`,
    chunkFileNames: `part-[name].${extension}`,
  });
  await built.close();
  for (const { fileName, code } of output) {
    // The bundler indents with tabs. The sources do not, so no text in them begins a line with one.
    write(join(dist, folder, fileName), format === 'cjs' ? inLines(code) : code.replaceAll(/^\t+/gm, ''));
  }
}

/** One line for each declaration: Node.js prints the whole source line of an uncaught error. */
function inLines(code) {
  return parseAst(code)
    .body.map(({ start, end }) => `${code.slice(start, end)}\n`)
    .join('');
}

/** The declarations that `entries` lead to, as CommonJS, which both kinds of module can import. */
function copyTypes(entries) {
  for (const file of entries) {
    const target = posix.relative(posix.dirname(`types/${file}`), `types-cjs/${file.replace(/\.d\.ts$/, '.cjs')}`);
    write(join(dist, 'types', file), `export * from '${target}';\n`);
  }
  const found = new Set(entries);
  for (const file of found) {
    const text = readFileSync(join(dist, file), 'utf8');
    for (const [, path] of text.matchAll(/(?:from |import\()['"](\.[^'"]+)\.[jt]s['"]/g)) {
      found.add(join(dirname(file), `${path}.d.ts`));
    }
    const lines = text.replace(/\n\/\/# sourceMappingURL=.*/, '').replaceAll(/^ +/gm, '');
    const kept = INTERNAL_TYPES.test(file) ? lines.replaceAll(/^\/\*\*[\s\S]*?\*\/\n?/gm, '') : lines;
    const required = file.replace(/\.d\.ts$/, '.d.cts');
    write(join(dist, 'types-cjs', required), kept.replace(/(['"]\.[^'"]+)\.[jt]s(['"])/g, '$1.cjs$2'));
  }
}

function write(path, text) {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, text);
}
