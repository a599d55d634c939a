/** CREATE and DROP of functions and aggregates. Whether a body compiles is tried by the node that got the statement. */

import { invalidRequest } from '../errors.ts';
import type { CreateAggregate, CreateFunction, DropFunction, TypeSyntax } from '../language/ast.ts';
import { printType } from '../language/print-expression.ts';
import { type DataType, freeze, sameType } from '../types/data-type.ts';
import { constantOf } from './constant-term.ts';
import { isValidName, keyspaceNameOf, keyspaceOfName } from './ddl-keyspaces.ts';
import { tablesMaskedBy } from './ddl-masks.ts';
import type { Routine, UserAggregate, UserFunction } from './model.ts';
import { typesIn } from './records.ts';
import { findRoutine, partsOf, routineChange, routineKey, routineName, routineRecord, routinesIn } from './routines.ts';
import type { DdlContext, DdlReply } from './schema-change.ts';
import { resolveType } from './type-syntax.ts';

export function createFunction(statement: CreateFunction, context: DdlContext): DdlReply {
  const keyspace = keyspaceOfName(statement.function, context);
  const { isCalledOnNull, body } = statement;
  const language = statement.language.toLowerCase();
  if (language !== 'javascript')
    throw invalidRequest(
      `Functions in ${language} are not supported, because no node runs it; use LANGUAGE javascript`,
    );
  const { name } = statement.function;
  const argumentNames = statement.arguments.map((argument) => argument.name);
  if (new Set(argumentNames).size < argumentNames.length)
    throw invalidRequest(`Duplicate argument names for given function ${name}`);
  const resolve = resolver(keyspace, context);
  const argumentTypes = statement.arguments.map(({ type }) => resolve(type));
  return store(statement, context, {
    kind: 'function',
    keyspace,
    name,
    argumentNames,
    argumentTypes,
    returnType: resolve(statement.returnType),
    isCalledOnNull,
    language,
    body,
  });
}

export function createAggregate(statement: CreateAggregate, context: DdlContext): DdlReply {
  const keyspace = keyspaceOfName(statement.function, context);
  const { stateFunction, finalFunction = null, initialCondition } = statement;
  const resolve = resolver(keyspace, context);
  const stateType = resolve(statement.stateType);
  const receiver = { keyspace, table: '', name: 'INITCOND', type: freeze(stateType) };
  const initial =
    initialCondition === undefined ? null : constantOf(initialCondition, receiver, typesIn(context.records));
  const aggregate: UserAggregate = {
    kind: 'aggregate',
    keyspace,
    name: statement.function.name,
    argumentTypes: statement.argumentTypes.map(resolve),
    returnType: stateType,
    stateType,
    stateFunction,
    finalFunction,
    initial: initial?.toString('hex') ?? null,
  };
  const routines = routinesIn(context.records, keyspace);
  const [state, final] = partsOf(aggregate).map((part, at) => {
    const found = findRoutine(routines, part);
    if (found?.kind !== 'function')
      throw invalidRequest(`${at === 0 ? 'State' : 'Final'} function ${routineName(part)} doesn't exist`);
    return found;
  }) as [UserFunction, UserFunction?];
  if (!sameType(freeze(state.returnType), freeze(stateType)))
    throw invalidRequest(`State function ${routineName(state)} must return the type of its first argument`);
  if (initial === null && !state.isCalledOnNull)
    throw invalidRequest(
      `Aggregate '${aggregate.name}' needs INITCOND, because ${routineName(state)} is not called on null input`,
    );
  return store(statement, context, { ...aggregate, returnType: final?.returnType ?? stateType });
}

function store(
  { orReplace, ifNotExists }: CreateFunction | CreateAggregate,
  { records }: DdlContext,
  routine: Routine,
): DdlReply {
  const { kind, name, keyspace } = routine;
  if (orReplace && ifNotExists) throw invalidRequest("Cannot use both 'OR REPLACE' and 'IF NOT EXISTS' directives");
  if (!isValidName(name)) throw invalidRequest(`${titleOf(kind)} name '${name}' is invalid`);
  const before = findRoutine(routinesIn(records, keyspace), routine);
  if (before !== undefined) {
    if (before.kind === kind && ifNotExists) return null;
    if (before.kind !== kind || !orReplace) throw invalidRequest(`${titleOf(before.kind)} '${name}' already exists`);
    // Aggregates rely on both.
    const takesNull = (each: Routine): boolean => each.kind === 'function' && each.isCalledOnNull;
    if (!sameType(before.returnType, routine.returnType) || takesNull(before) !== takesNull(routine)) {
      throw invalidRequest(
        `Cannot replace ${kind} '${name}' by one with another return type or another rule for null input`,
      );
    }
  }
  const record = routineRecord(routine);
  records.put(routineKey(routine), record);
  return routineChange(before === undefined ? 'CREATED' : 'UPDATED', record);
}

export function dropRoutine(statement: DropFunction, context: DdlContext): DdlReply {
  const keyspace = keyspaceNameOf(statement.function, context);
  const { name } = statement.function;
  const kind = statement.kind === 'dropFunction' ? 'function' : 'aggregate';
  const routines = routinesIn(context.records, keyspace);
  const named = routines.filter((each) => each.name === name && each.kind === kind);
  const argumentTypes = named.length === 0 ? [] : statement.argumentTypes?.map(resolver(keyspace, context));
  if (argumentTypes === undefined && named.length > 1)
    throw invalidRequest(`'${name}' matches multiple definitions; name one of ${named.map(routineName).join(', ')}`);
  const routine = argumentTypes === undefined ? named[0] : findRoutine(named, { name, argumentTypes });
  if (routine === undefined) {
    if (statement.ifExists) return null;
    const types = statement.argumentTypes === undefined ? '' : `(${statement.argumentTypes.map(printType).join(', ')})`;
    throw invalidRequest(`${titleOf(kind)} '${keyspace}.${name}${types}' doesn't exist`);
  }
  const users = routines.filter(
    (each) => each.kind === 'aggregate' && partsOf(each).some((part) => findRoutine([routine], part)),
  );
  if (users.length > 0)
    throw invalidRequest(`Function '${name}' is still referenced by aggregates ${users.map(routineName).join(', ')}`);
  const masked = tablesMaskedBy(routine, context.records);
  if (masked.length > 0)
    throw invalidRequest(`Function '${name}' is still referenced by column masks in tables ${masked.join(', ')}`);
  context.records.delete(routineKey(routine));
  return routineChange('DROPPED', routineRecord(routine));
}

function resolver(keyspace: string, { records }: DdlContext): (type: TypeSyntax) => DataType {
  return (type) => resolveType(type, keyspace, typesIn(records));
}

function titleOf(kind: Routine['kind']): string {
  return kind === 'function' ? 'Function' : 'Aggregate';
}
