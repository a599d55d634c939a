// Builds the contents of dist/ into the folder that build.js names:
// every module by the TypeScript compiler, for tests and tools of this repository, and what the package carries:
// the command and both libraries in few CommonJS files, entries for `import` that lead to them, and the types that they need.
import { spawnSync } from 'node:child_process';
import { chmodSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, isAbsolute, join, posix } from 'node:path';
import { fileURLToPath } from 'node:url';
import { rolldown } from 'rolldown';

/** Node.js has them as getters, which optimized code calls at each use. */
const GLOBALS = 'const { Buffer, performance } = globalThis;';
/** Declarations that the public ones only lead to. The package leaves their comments out. */
const INTERNAL_TYPES = /^(cluster\/(?!view\.)|console|doors|pg|raft|storage|tablet)/;
/** Packages that come only as ES modules, which Jest cannot require. They go into the bundles, with their licences. */
const INLINED = ['is-network-error', 'p-retry', 'strip-json-comments', 'tinyqueue'];

const root = fileURLToPath(new URL('..', import.meta.url));
const dist = process.argv[2];
const compiler = fileURLToPath(new URL('../node_modules/@typescript/native/bin/tsc', import.meta.url));
// `npm run types` checks the types, which would double the time of each build and of an install from git.
const result = spawnSync(process.execPath, [compiler, '-p', 'tsconfig.build.json', '--noCheck', '--outDir', dist], {
  cwd: root,
  stdio: 'inherit',
});
if (result.status !== 0) process.exit(result.status ?? 1);

const libraries = { index: join(dist, 'index.js'), testing: join(dist, 'testing/index.js') };
// Node.js needs half a second of processor to find and link the several hundred modules of a node, each time that one starts.
// CommonJS, since Jest needs it.
const chunks = await bundle({ main: join(dist, 'cli/main.js'), ...libraries }, 'cjs', 'cjs', 'cjs');
writeEsmEntry('main', "require('../cjs/main.cjs');");
for (const { name, exports } of chunks.filter(({ isEntry, name }) => isEntry && name in libraries)) {
  writeEsmEntry(name, `export const { ${exports.join(', ')} } = require('../cjs/${name}.cjs');`);
}
// In their places among the modules: they are found by their paths (src/node/worker-liveness.ts, open-store.ts, relay-threads.ts).
await bundle({ worker: join(dist, 'cluster/liveness/worker.js') }, 'cluster/liveness', 'esm', 'js');
await bundle({ 'relay-worker': join(dist, 'node/relay-worker.js') }, 'node', 'esm', 'js');
await bundle({ 'store-worker': join(dist, 'node/store-worker.js') }, 'node', 'esm', 'js');
// koffi has an install script, over which `pnpm add` fails. Its native parts are packages without one, so we depend on those alone.
await bundle({ koffi: createRequire(import.meta.url).resolve('koffi') }, 'cjs', 'cjs', 'cjs');
write(join(dist, 'cjs/LICENSES.txt'), [...INLINED, 'koffi'].map(licenceOf).join('\n'));
await import('./build-console.js');
copyTypes(['index.d.ts', 'testing/index.d.ts']);
chmodSync(join(root, 'bin/folkmoot.js'), 0o755);

/** Packages stay where they are, except those of `INLINED`. Modules that are loaded when they are needed stay apart. */
async function bundle(input, folder, format, extension) {
  const built = await rolldown({
    input,
    platform: 'node',
    external: (id) => !id.startsWith('.') && !isAbsolute(id) && !INLINED.includes(id),
  });
  const { output } = await built.write({
    dir: join(dist, folder),
    format,
    comments: false,
    intro: GLOBALS,
    // Jest refuses `import()`.
    ...(format === 'cjs' && { strict: true, dynamicImportInCjs: false }),
    entryFileNames: `[name].${extension}`,
    chunkFileNames: `part-[name].${extension}`,
  });
  await built.close();
  for (const { fileName, code } of output) {
    // The bundler indents with tabs. The sources do not, so no text in them begins a line with one.
    write(join(dist, folder, fileName), asAscii(withBoundImports(code, output).replaceAll(/^\t+/gm, '')));
  }
  return output;
}

/**
 * The bundler reads what another file exports through a getter at each use, which is slow on the way of a request. This reads it
 * once, unless it can change (`export let`).
 */
function withBoundImports(code, chunks) {
  let bound = code;
  for (const [line, holder, file] of code.matchAll(/^const (require_[\w$]+) = require\("\.\/(.+)"\);$/gm)) {
    const exporter = chunks.find(({ fileName }) => fileName === file);
    refuseCycle(exporter, chunks);
    const variables = new Set(exporter.code.match(/(?<=^let )\w+/gm));
    const names = new Set();
    bound = bound.replaceAll(new RegExp(`\\b${holder.replaceAll('$', '\\$')}\\.([\\w$]+)`, 'g'), (use, name) => {
      if (variables.has(name.split('$')[0])) return use;
      names.add(`${name}: ${holder}$${name}`);
      return `${holder}$${name}`;
    });
    bound = bound.replace(line, () => `${line}\nconst { ${[...names].join(', ')} } = ${holder};`);
  }
  return bound;
}

/**
 * V8 keeps the text of each file, and one character beyond Latin-1 doubles its memory. ASCII also needs no decoding. The escapes mean
 * the same in strings, templates, names and regular expressions, but not under `String.raw`.
 */
function asAscii(code) {
  if (/String\.raw`[^`]*[\u0080-\uffff]/.test(code)) throw new Error('a raw string has a character that is not ASCII');
  return code.replaceAll(/[\u0080-\uffff]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`);
}

/** In a cycle, exports would be read before they are set. */
function refuseCycle({ fileName, imports }, chunks) {
  const reached = new Set(imports);
  for (const file of reached) {
    for (const next of chunks.find((chunk) => chunk.fileName === file)?.imports ?? []) reached.add(next);
  }
  if (reached.has(fileName)) throw new Error(`${fileName} requires itself through other files`);
}

function licenceOf(name) {
  const folder = join(root, 'node_modules', name);
  const file = readdirSync(folder).find((each) => /^licen[cs]e/i.test(each));
  return `${name}\n\n${readFileSync(join(folder, file), 'utf8')}`;
}

function writeEsmEntry(name, statement) {
  const head = "import { createRequire } from 'node:module';\nconst require = createRequire(import.meta.url);";
  write(join(dist, 'esm', `${name}.js`), `${head}\n${statement}\n`);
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
