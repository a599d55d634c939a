import { expect, test } from 'vitest';
import { bindImports } from './bound-imports.js';

test('imports of our own files are read once, each on its line', () => {
  expect(bindImports('import { a, b as c } from "./x.ts";\na(c);', new Set())).toBe(
    'import * as module$0 from "./x.ts"; const { a, b: c } = module$0;\na(c);',
  );
});

test('packages, which tests spy on, and variables stay live', () => {
  const code = 'import { open } from "node:fs";\nimport { a, SIZE as size } from "../x.ts";';
  expect(bindImports(code, new Set(['SIZE']))).toBe(code);
});
