/** Functions and aggregates of users: their records, how they are told apart, and how they are shown. */
import { createHash } from 'node:crypto';
import type { CatalogRecords } from '../../../cluster/catalog/catalog-store.ts';
import { printBody } from '../language/print-expression.ts';
import { freeze, quotedName, typeText } from '../types/data-type.ts';
import { literalText } from '../types/text.ts';
import type { Routine, UserAggregate } from './model.ts';
import { checkFormat, RECORD_FORMAT, storedType, typesIn } from './records.ts';
import type { SchemaChange } from './schema-change.ts';
import { type FindsType, parseStoredType } from './type-syntax.ts';

export type RoutineRecord = Routine<string> & { readonly format: number };

type Named = Pick<Routine, 'name' | 'argumentTypes'>;

/** Frozen or not makes no other function. */
function identityOf({ name, argumentTypes }: Named): string {
  return `${name}(${argumentTypes.map((type) => typeText(freeze(type))).join()})`;
}

export function routineKey(routine: Routine): string {
  return `routine/${routine.keyspace}/${createHash('sha256').update(identityOf(routine)).digest('hex')}`;
}

export function findRoutine(routines: readonly Routine[], wanted: Named): Routine | undefined {
  return routines.find((routine) => routine.name === wanted.name && identityOf(routine) === identityOf(wanted));
}

/** The state function and the final one. */
export function partsOf(aggregate: UserAggregate): Named[] {
  const { stateFunction, finalFunction, stateType, argumentTypes } = aggregate;
  const state = { name: stateFunction, argumentTypes: [stateType, ...argumentTypes] };
  return finalFunction === null ? [state] : [state, { name: finalFunction, argumentTypes: [stateType] }];
}

function withTypes<From, To>(routine: Routine<From>, convert: (type: From) => To): Routine<To> {
  const types = { argumentTypes: routine.argumentTypes.map(convert), returnType: convert(routine.returnType) };
  return routine.kind === 'function'
    ? { ...routine, ...types }
    : { ...routine, ...types, stateType: convert(routine.stateType) };
}

export function routineRecord(routine: Routine): RoutineRecord {
  return { ...withTypes(routine, storedType), format: RECORD_FORMAT };
}

export function routinesOf(records: Iterable<RoutineRecord>, find: FindsType): Routine[] {
  return Array.from(records, (record) => {
    checkFormat(record.format);
    return withTypes(record, (text) => parseStoredType(text, record.keyspace, find));
  }).sort((a, b) => (identityOf(a) < identityOf(b) ? -1 : 1));
}

export function routinesIn(records: CatalogRecords, keyspace: string): Routine[] {
  return routinesOf(
    records.entries(`routine/${keyspace}/`).map(([, record]) => record as RoutineRecord),
    typesIn(records),
  );
}

export function routineChange(
  change: SchemaChange['change'],
  { kind, keyspace, name, argumentTypes }: Routine<string>,
): SchemaChange {
  return { change, target: kind === 'function' ? 'FUNCTION' : 'AGGREGATE', keyspace, name, argumentTypes };
}

/** `plus(int, int)` */
export function routineName({ name, argumentTypes }: Named): string {
  return `${quotedName(name)}(${argumentTypes.map(typeText).join(', ')})`;
}

export function initialText({ initial, stateType }: UserAggregate): string | undefined {
  return initial === null ? undefined : literalText(stateType, Buffer.from(initial, 'hex'));
}

/** The statement that makes it. */
export function routineText(routine: Routine): string {
  const keyspace = quotedName(routine.keyspace);
  if (routine.kind === 'aggregate') {
    const lines = [
      `CREATE AGGREGATE ${keyspace}.${routineName(routine)}`,
      `SFUNC ${quotedName(routine.stateFunction)}`,
      `STYPE ${typeText(routine.stateType)}`,
    ];
    if (routine.finalFunction !== null) lines.push(`FINALFUNC ${quotedName(routine.finalFunction)}`);
    if (routine.initial !== null) lines.push(`INITCOND ${initialText(routine)}`);
    return `${lines.join('\n    ')};`;
  }
  const parameters = routine.argumentTypes.map(
    (type, at) => `${quotedName(routine.argumentNames[at] as string)} ${typeText(type)}`,
  );
  return [
    `CREATE FUNCTION ${keyspace}.${quotedName(routine.name)}(${parameters.join(', ')})`,
    `${routine.isCalledOnNull ? 'CALLED' : 'RETURNS NULL'} ON NULL INPUT`,
    `RETURNS ${typeText(routine.returnType)}`,
    `LANGUAGE ${routine.language}`,
    `AS ${printBody(routine.body)};`,
  ].join('\n    ');
}
