import { expect, test } from 'vitest';
import { commandsByName } from '../../src/doors/redis/acl/command-access.ts';
import { commandSpecs } from '../../src/doors/redis/commands/all.ts';
import { CommandTable } from '../../src/doors/redis/table/command-table.ts';
import { GREEDY_COMMANDS } from '../support/greedy-commands.ts';

/** They name channels, or change the definitions of indexes and functions. */
const WITHOUT_DATA = /^(s(un)?subscribe|spublish|function\||ft\.(create|alias|_list|cursor)|.*\|help$)/;

test('every command that touches data is taken to data that is larger than the memory', () => {
  const tried = new Set(GREEDY_COMMANDS.flatMap(([name, second]) => [name, `${name}|${second}`]));
  const missing = [...commandsByName(new CommandTable(commandSpecs).all())].filter(
    ([name, { spec, hasKeys, isWrite, isReadOnly }]) =>
      spec.refusal === undefined &&
      (hasKeys || isWrite || isReadOnly) &&
      !WITHOUT_DATA.test(name) &&
      !tried.has(name.toUpperCase()),
  );
  expect(missing.map(([name]) => name)).toEqual([]);
});
