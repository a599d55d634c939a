#!/usr/bin/env node
import module from 'node:module';
import { fileURLToPath } from 'node:url';

// For the dependencies, from Node.js 22 on. Beside the code, since who can write to the cache can change what runs; a read-only
// package does without.
module.enableCompileCache?.(fileURLToPath(new URL('../dist/compile-cache', import.meta.url)));
await import('../dist/esm/main.js');
