/** MASKED WITH and DROP MASKED. A mask's function is chosen, and its arguments are worked out, when it is declared. */
import { randomBytes } from 'node:crypto';
import type { CatalogRecords } from '../../../cluster/catalog/catalog.ts';
import { invalidRequest } from '../errors.ts';
import type { ColumnMask, Statement } from '../language/ast.ts';
import { printTerm } from '../language/print-expression.ts';
import { type DataType, sameType, typeText } from '../types/data-type.ts';
import { CallValue, TypeHintExpression } from '../types/expressions/calls.ts';
import { NullExpression } from '../types/expressions/constants.ts';
import type { FunctionCandidate } from '../types/function.ts';
import { findFunctions } from '../types/functions/all.ts';
import { MASK_FUNCTIONS } from '../types/functions/masks.ts';
import { resolveFunction } from '../types/resolve-function.ts';
import { ConstantValue, folded } from '../types/value.ts';
import { constantOf, termExpression } from './constant-term.ts';
import type { Mask, Routine } from './model.ts';
import { type ColumnRecord, storedType, type TableRecord, tableOf, tableRecords, typesIn } from './records.ts';
import { findRoutine, routinesIn } from './routines.ts';
import { parseStoredType } from './type-syntax.ts';

/** The masks that a statement gives to columns. */
export function declaredMasks(statement: Statement): ColumnMask[] {
  const part = statement.kind === 'alterTable' ? statement.action : statement;
  const columns =
    part.kind === 'createTable' || part.kind === 'add' ? part.columns : part.kind === 'mask' ? [part] : [];
  return columns.flatMap(({ mask }) => mask ?? []);
}

export function isBuiltInMask({ function: { keyspace = 'system', name } }: ColumnMask): boolean {
  return keyspace === 'system' && MASK_FUNCTIONS.some((family) => family.name === name);
}

/** The table with new masks for the named columns. A column that is named without one loses its mask. */
export function withMasks(
  table: TableRecord,
  named: readonly { readonly name: string; readonly mask: ColumnMask | undefined }[],
  records: CatalogRecords,
): TableRecord {
  const masks = new Map(named.map(({ name, mask }) => [name, mask]));
  const columns = table.columns.map((column) => {
    if (!masks.has(column.name)) return column;
    const declared = masks.get(column.name);
    return withMask(column, declared && maskRecord(declared, table, column, records));
  });
  return { ...table, columns };
}

/** The columns of a view have the masks of the base's columns. */
export function maskedLike(base: TableRecord, columns: readonly ColumnRecord[]): ColumnRecord[] {
  const masks = new Map(base.columns.map(({ name, mask }) => [name, mask]));
  return columns.map((column) => withMask(column, masks.get(column.name)));
}

export function tablesMaskedBy(routine: Routine, records: CatalogRecords): string[] {
  return tableRecords(records, routine.keyspace)
    .filter(({ view, columns }) => view === undefined && columns.some(({ mask }) => mask?.name === routine.name))
    .map((record) => tableOf(record, typesIn(records)))
    .filter(({ columns }) => columns.some(({ mask }) => mask?.isBuiltIn === false && findRoutine([routine], mask)))
    .map(({ name }) => name);
}

function withMask({ mask: _before, ...column }: ColumnRecord, mask: Mask<string> | undefined): ColumnRecord {
  return mask === undefined ? column : { ...column, mask };
}

function maskRecord(mask: ColumnMask, table: TableRecord, column: ColumnRecord, records: CatalogRecords): Mask<string> {
  const { keyspace } = table;
  const { name } = mask.function;
  const find = typesIn(records);
  const type = parseStoredType(column.type, keyspace, find);
  const args = [
    new TypeHintExpression(type, new NullExpression(), column.name),
    ...mask.arguments.map((term) => termExpression(term, keyspace, find)),
  ];
  const candidates = candidatesOf(mask, table, records);
  const called = resolveFunction({ text: name, candidates, args, receiver: type, operator: undefined });
  if (called === undefined) {
    throw invalidRequest(
      `Unable to find masking function for ${column.name}, no declared function matches the signature ${textOf(mask)}`,
    );
  }
  if (!sameType(called.returnType, type, true)) {
    throw invalidRequest(
      `Masking function ${textOf(mask)} return type is ${typeText(called.returnType)}. This is different to the type of the masked column ${column.name} of type ${column.type}.`,
    );
  }
  const values = mask.arguments.map((term, i) => {
    const receiver = { keyspace, table: table.name, name, type: called.argumentTypes[i + 1] as DataType };
    return new ConstantValue(receiver.type, constantOf(term, receiver, find));
  });
  // A built-in function refuses bad arguments now, rather than at every read.
  folded(new CallValue(called, [new ConstantValue(type, null), ...values]));
  return {
    name,
    isBuiltIn: isBuiltInMask(mask),
    argumentTypes: called.argumentTypes.map(storedType),
    values: values.map(({ cell }) => cell?.toString('hex') ?? null),
    secret: column.mask?.secret ?? randomBytes(32).toString('hex'),
  };
}

function candidatesOf(mask: ColumnMask, table: TableRecord, records: CatalogRecords): readonly FunctionCandidate[] {
  const { keyspace, name } = mask.function;
  const builtIn = findFunctions(keyspace, name);
  if (isBuiltInMask(mask)) return builtIn;
  if (builtIn.length > 0)
    throw invalidRequest(`Not-masking function ${textOf(mask)} cannot be used for masking table columns`);
  if ((keyspace ?? table.keyspace) !== table.keyspace) {
    throw invalidRequest(
      `Masking function ${textOf(mask)} doesn't belong to the same keyspace as the table ${table.keyspace}.${table.name}`,
    );
  }
  // The leader needs only the signatures, and runs no function of a user.
  return routinesIn(records, table.keyspace)
    .filter((routine) => routine.kind === 'function' && routine.name === name)
    .map((routine) => ({ ...routine, isPure: false, run: () => null }));
}

function textOf({ function: { keyspace, name }, arguments: args }: ColumnMask): string {
  return `${keyspace === undefined ? '' : `${keyspace}.`}${name}(${args.map((term) => printTerm(term)).join(', ')})`;
}
