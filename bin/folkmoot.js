#!/usr/bin/env node
import module from 'node:module';
import { fileURLToPath } from 'node:url';

// npm only warns about `engines`, and an older Node.js would fail later, without naming the cause.
if (Number.parseInt(process.versions.node, 10) < 26) {
  process.stderr.write(
    `folkmoot: ${process.execPath} is Node.js ${process.versions.node}. Install Node.js 26 or newer.\n`,
  );
  process.exit(1);
}

// Beside the code, since who can write to the cache can change what runs; a read-only package does without, and so does Deno.
module.enableCompileCache?.(fileURLToPath(new URL('../dist/compile-cache', import.meta.url)));
await import('../dist/esm/main.js');
