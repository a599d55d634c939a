/** The manual points only at things that exist. */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';

const root = fileURLToPath(new URL('../../..', import.meta.url));

/** The paths that `pattern` captures in a page, outside of listings, and that are not in `folder`. */
function missing(page: string, pattern: RegExp, folder: string): string[] {
  const text = readFileSync(join(root, page), 'utf8').replace(/```.*?```/gs, '');
  const paths = [...text.matchAll(pattern)].map(([, path = '']) => path);
  return paths.filter((path) => !existsSync(join(root, folder, path))).map((path) => `${page}: ${path}`);
}

test('links between pages lead to files', () => {
  const docs = readdirSync(join(root, 'docs'), { recursive: true, encoding: 'utf8' }).map((file) => `docs/${file}`);
  const pages = ['README.md', 'CONTRIBUTING.md', 'examples/README.md', ...docs.filter((file) => file.endsWith('.md'))];
  expect(pages.flatMap((page) => missing(page, /\]\(([\w./-]+\.\w+)[#)]/g, dirname(page)))).toEqual([]);
});

test('each step of the walks in ARCHITECTURE is a file', () => {
  expect(missing('docs/ARCHITECTURE.md', /`(\w+\/[\w/-]+\.ts)`/g, 'src')).toEqual([]);
});
