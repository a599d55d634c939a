// Builds console/ into dist/web/: four files, compressed as the admin port sends them (src/admin/console-files.ts).
// An argument names another folder than dist/.
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { gzipSync } from 'node:zlib';
import { rolldown } from 'rolldown';

const BYTES_MAX = 300_000;
const source = fileURLToPath(new URL('../console', import.meta.url));
const target = join(process.argv[2] ?? fileURLToPath(new URL('../dist', import.meta.url)), 'web');
const read = (path) => readFileSync(join(source, path), 'utf8');

const built = await rolldown({
  input: join(source, 'main.tsx'),
  platform: 'browser',
  tsconfig: join(source, 'tsconfig.json'),
});
const { output } = await built.generate({ format: 'esm', minify: true });
await built.close();

const files = {
  'index.html': read('index.html'),
  'icon.svg': read('icon.svg'),
  'console.css': ['base', 'layout', 'pages'].map((name) => read(`styles/${name}.css`)).join(''),
  // Its licence asks to be passed on with the code.
  'console.js': `/*! Contains Preact.\n${read('../node_modules/preact/LICENSE')}*/\n${output[0].code}`,
};
mkdirSync(target, { recursive: true });
let bytes = 0;
for (const [name, text] of Object.entries(files)) {
  const packed = gzipSync(text, { level: 9 });
  writeFileSync(join(target, `${name}.gz`), packed);
  bytes += packed.length;
}
if (bytes > BYTES_MAX) throw new Error(`the console has ${bytes} bytes when compressed, and may have ${BYTES_MAX}`);
