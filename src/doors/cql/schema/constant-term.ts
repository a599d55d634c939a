/** Terms in statements on the schema: their values are worked out once, and kept. */

import { invalidRequest } from '../errors.ts';
import type { Term } from '../language/ast.ts';
import { printTerm } from '../language/print-expression.ts';
import type { Cell } from '../types/composite.ts';
import type { Expression } from '../types/expressions/expression.ts';
import { makeExpression } from '../types/expressions/make-expression.ts';
import { findFunctions } from '../types/functions/all.ts';
import { ConstantValue, folded, type Receiver } from '../types/value.ts';
import { type FindsType, resolveType } from './type-syntax.ts';

export function constantOf(term: Term, receiver: Receiver, find: FindsType): Cell {
  const value = folded(termExpression(term, receiver.keyspace, find).prepare(receiver));
  if (value instanceof ConstantValue) return value.cell;
  throw invalidRequest(`The value for ${receiver.name} must be a constant (got ${printTerm(term)})`);
}

export function termExpression(term: Term, keyspace: string, find: FindsType): Expression {
  return makeExpression(term, {
    isSelection: false,
    resolveType: (syntax) => resolveType(syntax, keyspace, find),
    functions: findFunctions,
    isAggregate: () => false,
    settleMarker: () => undefined,
  });
}
