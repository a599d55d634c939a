/** Warnings of options that are accepted, so that schemas written for Cassandra load, although a user would miss their effect. */
import type { Properties, Statement } from '../language/ast.ts';
import { effectiveOptions, optionsOf } from './index-options.ts';
import type { Table } from './model.ts';

const NO_CDC = 'The option cdc has no effect: there is no change data capture for CQL tables';

/** `table`: the table or view as the statement has left it. */
export function unusedOptionsWarning(statement: Statement, table: Table): string | undefined {
  if (statement.kind !== 'createIndex')
    return propertiesOf(statement)?.has('cdc') && table.options['cdc'] === 'true' ? NO_CDC : undefined;
  const column = table.byName.get(statement.targets[0]?.column ?? '');
  if (column === undefined) return undefined;
  const options = optionsOf(statement.properties);
  const effective = effectiveOptions(statement.class, options, column.type);
  const unused = Object.keys(options).filter((name) => !effective.includes(name));
  if (unused.length === 0) return undefined;
  // A warning has at most 65,535 bytes.
  const names = unused.join(', ').slice(0, 1_000);
  return `These options have no effect on this index: ${names}. It takes ${effective.join(', ') || 'none'}`;
}

function propertiesOf(statement: Statement): Properties | undefined {
  const holder = statement.kind === 'alterTable' ? statement.action : statement;
  return 'properties' in holder ? holder.properties : undefined;
}
