import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { commandsByName } from './acl/command-access.ts';
import { commandSpecs } from './commands/all.ts';
import { redisDocumentation } from './documentation.ts';
import { type Argument, parseArguments } from './table/command-arguments.ts';
import { syntaxOf } from './table/command-syntax.ts';
import { CommandTable } from './table/command-table.ts';

const page = new URL('../../../docs/reference/redis-commands.md', import.meta.url);
const table = new CommandTable(commandSpecs);

test('docs/reference/redis-commands.md is what the table of commands says (scripts/generate-redis-docs.js writes it)', () => {
  const text = redisDocumentation(commandSpecs);
  if (process.env['FOLKMOOT_WRITE_DOCS'] === '1') {
    mkdirSync(new URL('.', page), { recursive: true });
    writeFileSync(page, text);
  }
  expect(readFileSync(page, 'utf8')).toBe(text);
});

test('every command of Valkey 9.1 works, or is refused with a reason', () => {
  const lines = readFileSync(new URL('./table/valkey-commands.tsv', import.meta.url), 'utf8')
    .trim()
    .split('\n');
  const names = lines.slice(1).map((line) => line.split('\t')[1] as string);
  const isRefused = (name: string) => table.byName(name.replace(/\|.*/, ''))?.spec.refusal !== undefined;
  expect(names.filter((name) => table.byName(name) === undefined && !isRefused(name))).toEqual([]);
});

function leastWords({ type, token, flags, children }: Argument): number {
  if (flags.includes('optional')) return 0;
  const parts = children?.map(leastWords) ?? [type === 'pure-token' ? 0 : 1];
  return (token === undefined ? 0 : 1) + (type === 'oneof' ? Math.min(...parts) : parts.reduce((a, b) => a + b));
}

test('the syntax of every command fits its arity', () => {
  const misfits = [...commandsByName(table.all())].filter(([name, { spec, arity }]) => {
    const least = parseArguments(syntaxOf(name)).reduce((sum, each) => sum + leastWords(each), name.split('|').length);
    const isMissing = arity < 0 && syntaxOf(name) === '' && !['quit', 'command', 'debug|reload'].includes(name);
    return spec.refusal === undefined && (isMissing || least !== Math.abs(arity));
  });
  expect(misfits.map(([name]) => name)).toEqual([]);
});
