import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { commandsByName } from '../acl/command-access.ts';
import { commandSpecs } from '../commands/all.ts';
import { type Argument, parseArguments } from './command-arguments.ts';
import { syntaxOf } from './command-syntax.ts';
import { CommandTable } from './command-table.ts';

const table = new CommandTable(commandSpecs);

test('every command of Valkey 9.1 works, or is refused with a reason', () => {
  const lines = readFileSync(new URL('./valkey-commands.tsv', import.meta.url), 'utf8')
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
