// A plugin for vitest, whose module runner reads an imported name through a getter at each use. V8 can inline no call across two files
// then. This reads each name once, as the package's bundles do (build-package.js). It relies on `npm run layers`, which allows no cycle.
import { readdirSync, readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

const SOURCES = ['src', 'sim'].map((folder) => fileURLToPath(new URL(`../${folder}/`, import.meta.url)));
/** As the TypeScript transform prints it: on one line, and without types. */
const OWN_IMPORT = /^import \{ (.+) \} from ("\..+");$/gm;

/** Tests may put something in the place of a module, and vitest reorders their imports for that. */
const isSource = (file) => file.endsWith('.ts') && !file.endsWith('.test.ts');

export function boundImports() {
  const variables = exportedVariables();
  return {
    name: 'bound-imports',
    configureVitest(context) {
      context.defineCacheKeyGenerator(() => [...variables].join());
    },
    transform(code, file) {
      if (!isSource(file) || !SOURCES.some((folder) => file.startsWith(folder))) return null;
      // No line moves, so the source map holds.
      return { code: bindImports(code, variables), map: null };
    },
  };
}

/** An import of one of the `variables` stays as it is, since their values change. */
export function bindImports(code, variables) {
  return code.replaceAll(OWN_IMPORT, (line, names, path, at) => {
    if (names.split(/\W+/).some((name) => variables.has(name))) return line;
    return `import * as module$${at} from ${path}; const { ${names.replaceAll(' as ', ': ')} } = module$${at};`;
  });
}

function exportedVariables() {
  const files = SOURCES.flatMap((folder) => readdirSync(folder, { recursive: true }).map((name) => folder + name));
  return new Set(
    files.filter(isSource).flatMap((file) => readFileSync(file, 'utf8').match(/(?<=^export let )\w+/gm) ?? []),
  );
}
