/** WHERE of a materialized view: which rows of its base it has. It finds no rows, so any relation on the key will do. */

import { assert } from '../../../base/assert.ts';
import { invalidRequest } from '../errors.ts';
import type { Relation, Term, TupleValue } from '../language/ast.ts';
import { parse } from '../language/parse.ts';
import { printRelation, printTerm, printWhere } from '../language/print-expression.ts';
import { OPERATORS } from '../language/relation-operators.ts';
import { columnOf, comparedType } from './column-of.ts';
import { constantOf } from './constant-term.ts';
import type { Table, ViewDefinition, ViewRestriction } from './model.ts';
import type { FindsType } from './type-syntax.ts';

export function columnsOfRelation(relation: Relation): readonly string[] {
  if ('columns' in relation) return relation.columns;
  return 'column' in relation ? [relation.column] : [];
}

export function viewFilter(where: readonly Relation[], base: Table, find: FindsType): ViewRestriction<string>[] {
  for (const name of where.flatMap(columnsOfRelation)) columnOf(base, name);
  const written = where.flatMap(restrictionsOf);
  const others = written.flatMap(({ columns }) => columns).filter((name) => columnOf(base, name).id >= 0);
  if (others.length > 0) {
    throw invalidRequest(
      `Non-primary key columns can only be restricted with 'IS NOT NULL' (got: ${others.join(',')} restricted illegally)`,
    );
  }
  return written.map(({ columns, operator, values }) => {
    const constant = (term: Term, at: number): string => {
      const column = columnOf(base, columns[at] as string);
      const { name } = column;
      const value = constantOf(
        term,
        { keyspace: base.keyspace, table: base.name, name, type: comparedType(column, operator) },
        find,
      );
      if (value === null) throw invalidRequest(`Invalid null value in condition for column ${name}`);
      return value.toString('hex');
    };
    return { columns, operator, values: values.map((tuple) => tuple.map(constant)) };
  });
}

function restrictionsOf(relation: Relation): ViewRestriction<Term>[] {
  const columns = columnsOfRelation(relation);
  const itemsOf = (tuple: TupleValue): readonly Term[] => {
    if (tuple.kind !== 'marker' && tuple.items.length === columns.length) return tuple.items;
    throw invalidRequest(`Expected ${columns.length} elements in value tuple, but got ${printTerm(tuple)}`);
  };
  switch (relation.kind) {
    case 'notNull':
      return [];
    case 'column':
    case 'tuple': {
      const operator = OPERATORS[relation.operator];
      if (operator === '!=' || operator === 'like')
        throw invalidRequest(`Unsupported "${relation.operator}" relation: ${printRelation(relation)}`);
      return [{ columns, operator, values: [relation.kind === 'tuple' ? itemsOf(relation.value) : [relation.value]] }];
    }
    case 'between':
      return [
        { columns, operator: '>=', values: [[relation.low]] },
        { columns, operator: '<=', values: [[relation.high]] },
      ];
    case 'in':
      if ('kind' in relation.values) break;
      return [{ columns, operator: 'in', values: relation.values.map((term) => [term]) }];
    case 'tupleIn':
      if ('kind' in relation.values) break;
      return [{ columns, operator: 'in', values: relation.values.map(itemsOf) }];
    case 'token':
      throw invalidRequest('Cannot use token relation when defining a materialized view');
    default:
  }
  throw invalidRequest(`Cannot use ${printRelation(relation)} when defining a materialized view`);
}

function relationsOf({ where }: ViewDefinition<string>): readonly Relation[] {
  const { statement } = parse(`SELECT * FROM base WHERE ${where}`);
  assert(statement.kind === 'select', 'the WHERE of a view is read as it was printed');
  return statement.where;
}

/** The definition in a keyspace of another name. A cast, at any depth of a term, may name a type with its keyspace. */
export function withKeyspace(view: ViewDefinition<string>, from: string, to: string): ViewDefinition<string> {
  const renamed = JSON.stringify(relationsOf(view), (key, value) =>
    key === 'keyspace' && value === from ? to : value,
  );
  return { ...view, where: printWhere(JSON.parse(renamed) as Relation[]) };
}

/** The definition after a column of the base has been renamed. */
export function withRenamed(view: ViewDefinition<string>, nameOf: (name: string) => string): ViewDefinition<string> {
  const where = relationsOf(view).map((relation) => {
    if ('columns' in relation) return { ...relation, columns: relation.columns.map(nameOf) };
    return 'column' in relation ? { ...relation, column: nameOf(relation.column) } : relation;
  });
  const filter = view.filter.map((restriction) => ({ ...restriction, columns: restriction.columns.map(nameOf) }));
  return { ...view, where: printWhere(where), filter };
}
