/** The manual points only at things that exist. */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';

const root = fileURLToPath(new URL('../..', import.meta.url));

/** The paths that `pattern` captures in a page, outside of listings, and that are not in `folder`. */
function missing(page: string, pattern: RegExp, folder: string): string[] {
  const text = readFileSync(join(root, page), 'utf8').replace(/```.*?```/gs, '');
  const paths = [...text.matchAll(pattern)].map(([, path = '']) => path);
  return paths.filter((path) => !existsSync(join(root, folder, path))).map((path) => `${page}: ${path}`);
}

const PAGES = [
  'README.md',
  'CHANGELOG.md',
  'CONTRIBUTING.md',
  'examples/README.md',
  'bench/README.md',
  ...readdirSync(join(root, 'bench/results'))
    .filter((file) => file.endsWith('.md'))
    .map((file) => `bench/results/${file}`),
  ...readdirSync(join(root, 'docs'), { recursive: true, encoding: 'utf8' })
    .filter((file) => file.endsWith('.md'))
    .map((file) => `docs/${file}`),
];

test('links between pages lead to files', () => {
  expect(PAGES.flatMap((page) => missing(page, /\]\(([\w./-]+\.\w+)[#)]/g, dirname(page)))).toEqual([]);
});

function anchorsOf(page: string): string[] {
  const headings = readFileSync(join(root, page), 'utf8').matchAll(/^#+ (.*)$/gm);
  return [...headings].map(([, title = '']) =>
    title
      .toLowerCase()
      .replace(/[^\w -]/g, '')
      .replaceAll(' ', '-'),
  );
}

test('links to sections lead to headings', () => {
  const broken = PAGES.flatMap((page) =>
    [...readFileSync(join(root, page), 'utf8').matchAll(/\]\(([\w./-]*)#([\w-]+)\)/g)]
      .filter(([, file, anchor = '']) => !anchorsOf(file ? join(dirname(page), file) : page).includes(anchor))
      .map(([link]) => `${page}: ${link}`),
  );
  expect(broken).toEqual([]);
});

test('each step of the walks in the architecture page is a file', () => {
  expect(missing('docs/internals/architecture.md', /`(\w+\/[\w/-]+\.ts)`/g, 'src')).toEqual([]);
});
