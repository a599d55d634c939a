/** Relations become restrictions: their columns exist, their values have types, and their operators are such as Cassandra has. */

import { invalidRequest } from '../../errors.ts';
import type { Relation, Term } from '../../language/ast.ts';
import { printRelation } from '../../language/print-expression.ts';
import { OPERATORS } from '../../language/relation-operators.ts';
import type { Operator } from '../../rows/commands.ts';
import { columnOf, comparedType } from '../../schema/column-of.ts';
import type { Column, Table } from '../../schema/model.ts';
import { referencesDuration } from '../../schema/type-syntax.ts';
import { isMultiCell, listOf, Native, typeText } from '../../types/data-type.ts';
import type { Evaluable } from '../../types/value.ts';
import type { PrepareContext } from '../prepare-context.ts';
import { bracketList, bracketValues } from './brackets.ts';
import type { Restriction, WhereUse } from './restriction.ts';

export function restrictionsOf(
  relations: readonly Relation[],
  table: Table,
  context: PrepareContext,
  use: WhereUse,
): Restriction[] {
  const restrictions = relations.flatMap((relation) => {
    const text = printRelation(relation);
    return restrictionsOfOne(relation, table, context).map((restriction) => ({ ...restriction, text }));
  });
  for (const restriction of restrictions) checkOperator(restriction, use);
  return restrictions;
}

function restrictionsOfOne(relation: Relation, table: Table, context: PrepareContext): Omit<Restriction, 'text'>[] {
  const column = (name: string): Column => columnOf(table, name);
  const simple = { comparison: '=' as const, list: null, isTuple: false, key: null };
  switch (relation.kind) {
    case 'column': {
      const own = column(relation.column);
      const operator = OPERATORS[relation.operator];
      const value = context.valueFor(relation.value, table, nameFor(own, operator), comparedType(own, operator));
      return [{ ...simple, columns: [own], operator, values: [[value]] }];
    }
    case 'element': {
      const own = column(relation.column);
      if (own.type.kind === 'list')
        throw invalidRequest('Indexes on list entries (l[index] = value) are not currently supported.');
      if (own.type.kind !== 'map') throw invalidRequest(`Column ${own.name} cannot be used as a map`);
      if (relation.operator !== '=') throw invalidRequest('Only EQ relations are supported on map entries');
      if (own.type.frozen)
        throw invalidRequest(`Map-entry equality predicates on frozen map column ${own.name} are not supported`);
      const key = context.valueFor(relation.key, table, `key(${own.name})`, own.type.key);
      const value = context.valueFor(relation.value, table, `value(${own.name})`, own.type.value);
      return [{ ...simple, columns: [own], operator: relation.operator, values: [[value]], key }];
    }
    case 'in': {
      const own = column(relation.column);
      if (isMultiCell(own.type)) {
        throw invalidRequest(
          `Collection column '${own.name}' (${typeText(own.type)}) cannot be restricted by a 'IN' relation`,
        );
      }
      if ('kind' in relation.values) {
        const list = context.valueFor(relation.values, table, `in(${own.name})`, listOf(own.type, true));
        return [{ ...simple, columns: [own], operator: 'in', values: [], list }];
      }
      const values = relation.values.map((term) => [context.valueFor(term, table, own.name, own.type)]);
      return [{ ...simple, columns: [own], operator: inOrEqual(values), values }];
    }
    case 'between': {
      const own = column(relation.column);
      const bound = (term: Term, operator: '>=' | '<='): Omit<Restriction, 'text'> => ({
        ...simple,
        columns: [own],
        operator,
        values: [[context.valueFor(term, table, own.name, comparedType(own, operator))]],
      });
      return [bound(relation.low, '>='), bound(relation.high, '<=')];
    }
    case 'notNull':
      throw invalidRequest(`Unsupported restriction: ${relation.column} IS NOT NULL`);
    case 'token': {
      const names = table.partitionKey.map(({ name }) => name);
      if (relation.columns.length !== names.length || relation.columns.some((name, i) => names[i] !== name)) {
        const named = relation.columns.map(column);
        if (named.length !== names.length || named.some(({ kind }) => kind !== 'partition_key')) {
          throw invalidRequest('The token() function must be applied to all partition key components or none of them');
        }
        throw invalidRequest(`The token function arguments must be in the partition key order: ${names.join(', ')}`);
      }
      const value = context.valueFor(relation.value, table, 'partition key token', Native.bigint);
      return [
        { ...simple, columns: table.partitionKey, operator: 'token', comparison: relation.operator, values: [[value]] },
      ];
    }
    case 'tuple': {
      const columns = tupleColumns(relation, table);
      const values = [bracketValues(relation.value, columns, table, context)];
      return apart({ ...simple, columns, operator: relation.operator, values, isTuple: true });
    }
    case 'tupleIn': {
      const columns = tupleColumns(relation, table);
      if ('kind' in relation.values) {
        const list = bracketList(relation.values, columns, table, context);
        return [{ ...simple, columns, operator: 'in', values: [], list, isTuple: true }];
      }
      const values = relation.values.map((item) => bracketValues(item, columns, table, context));
      return apart({ ...simple, columns, operator: inOrEqual(values), values, isTuple: true });
    }
    case 'customIndex':
      throw invalidRequest(
        `Invalid index expression, index ${relation.index} not found for ${table.keyspace}.${table.name}`,
      );
  }
}

/** IN with one value is `=`, and may do all that `=` may. */
function inOrEqual(values: readonly unknown[]): 'in' | '=' {
  return values.length === 1 ? '=' : 'in';
}

/** `(a, b) = (1, 2)` is `a = 1 AND b = 2`. */
function apart(restriction: Omit<Restriction, 'text'>): Omit<Restriction, 'text'>[] {
  const { columns, operator, values } = restriction;
  if (operator !== '=') return [restriction];
  return columns.map((column, i) => ({ ...restriction, columns: [column], values: [[values[0]?.[i] as Evaluable]] }));
}

function nameFor(column: Column, operator: Operator): string {
  if (operator === 'contains') return `value(${column.name})`;
  return operator === 'containsKey' ? `key(${column.name})` : column.name;
}

function tupleColumns(relation: Extract<Relation, { kind: 'tuple' | 'tupleIn' }>, table: Table): Column[] {
  const names = relation.columns;
  return names.map((name, i) => {
    const column = columnOf(table, name);
    if (column.kind !== 'clustering')
      throw invalidRequest(
        `Multi-column relations can only be applied to clustering columns but was applied to: ${name}`,
      );
    if (names.indexOf(name) < i)
      throw invalidRequest(`Column "${name}" appeared twice in a relation: ${printRelation(relation)}`);
    const before = i === 0 ? undefined : columnOf(table, names[i - 1] as string);
    if (before !== undefined && column.position !== before.position + 1) {
      throw invalidRequest(
        `Clustering columns must appear in the PRIMARY KEY order in multi-column relations: ${printRelation(relation)}`,
      );
    }
    return column;
  });
}

function checkOperator({ columns, operator, comparison, isTuple, text }: Restriction, use: WhereUse): void {
  const [column] = columns;
  if (operator === '!=' || comparison === '!=') throw invalidRequest(`Unsupported "!=" relation: ${text}`);
  if (operator === 'token' && use.kind !== 'select') {
    throw invalidRequest('The token function cannot be used in WHERE clauses for UPDATE and DELETE statements');
  }
  if (use.kind !== 'select' && (operator === 'contains' || operator === 'containsKey'))
    throw invalidRequest(`Cannot use ${use.kind.toUpperCase()} with CONTAINS`);
  if (use.kind === 'update' && operator !== '=' && operator !== 'in' && column?.kind === 'clustering') {
    throw invalidRequest(`Slice restrictions are not supported on the clustering columns in UPDATE statements`);
  }
  if (isTuple || column === undefined) return;
  if (/^[<>]/.test(operator) && referencesDuration(column.type)) {
    const { kind } = column.type;
    const holders = kind === 'udt' ? 'UDTs' : kind === 'tuple' ? 'tuples' : 'collections';
    throw invalidRequest(
      `Slice restrictions are not supported on ${kind === 'native' ? 'duration columns' : `${holders} containing durations`}`,
    );
  }
}
