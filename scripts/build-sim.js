// Bundles each program of the simulator, with the sources that it runs, into sim/dist/. `npm run types` checks the types.
import { isAbsolute } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build } from 'rolldown';

const cwd = fileURLToPath(new URL('../sim', import.meta.url));
await build({
  cwd,
  input: ['./main.ts', './mutations.ts', './seed-process.ts'],
  platform: 'node',
  external: (id) => !id.startsWith('.') && !isAbsolute(id),
  output: { dir: 'dist', cleanDir: true },
});
