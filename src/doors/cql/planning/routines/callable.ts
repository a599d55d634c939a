/** Functions and aggregates of users as plans call them. */

import { CqlError, ErrorCode, invalidRequest } from '../../errors.ts';
import type { CreateFunction } from '../../language/ast.ts';
import type { Schema, UserAggregate, UserFunction } from '../../schema/model.ts';
import { findRoutine, partsOf } from '../../schema/routines.ts';
import { type Cell, packFields, splitFields } from '../../types/composite.ts';
import { type DataType, typeText } from '../../types/data-type.ts';
import { encodeJson } from '../../types/from-json.ts';
import type { ScalarFunction } from '../../types/function.ts';
import { parseJson } from '../../types/json.ts';
import { jsonText } from '../../types/text.ts';
import type { Accumulator, Aggregate } from '../aggregates.ts';
import { argumentJson, checkExact } from './exact-numbers.ts';
import { type KeptValue, ScriptError, sandbox } from './sandbox.ts';

export function scalarOf(definition: UserFunction): ScalarFunction {
  return { ...definition, isPure: false, run: (args) => callFunction(definition, args) };
}

function callFunction(definition: UserFunction, args: readonly Cell[]): Cell {
  if (!definition.isCalledOnNull && args.includes(null)) return null;
  try {
    return resultOf(definition, sandbox.call(definition, argumentsText(definition, args)));
  } catch (error) {
    throw failureOf(definition, error);
  }
}

function argumentsText({ argumentTypes }: UserFunction, args: readonly Cell[]): string {
  return `[${argumentTypes.map((type, at) => jsonText(type, args[at] ?? null, 0, argumentJson)).join()}]`;
}

function resultOf({ returnType }: UserFunction, text: string): Cell {
  const value = parseJson(text);
  checkExact(returnType, value);
  return encodeJson(returnType, value);
}

function failureOf({ keyspace, name, argumentTypes }: UserFunction, error: unknown): unknown {
  if (!(error instanceof ScriptError || error instanceof CqlError || error instanceof SyntaxError)) return error;
  const types = argumentTypes.map(typeText);
  return new CqlError(
    ErrorCode.functionFailure,
    `execution of '${keyspace}.${name}[${types.join(', ')}]' failed: ${error.message.slice(0, 1_000)}`,
    { keyspace, functionName: name, argumentTypes: types },
  );
}

/** Stands for an aggregate while overloads are resolved, and makes one tuple of its arguments for each row. */
export function packerOf(definition: UserAggregate): ScalarFunction {
  return { ...definition, isPure: false, run: packFields };
}

/** It takes what `packerOf` gives. */
export function aggregateOf(definition: UserAggregate, { keyspaces }: Schema): Aggregate {
  const { keyspace, initial, returnType } = definition;
  const routines = keyspaces.get(keyspace)?.routines ?? [];
  const [step, final] = partsOf(definition).map((part) => findRoutine(routines, part)) as [UserFunction, UserFunction?];
  const first = initial === null ? null : Buffer.from(initial, 'hex');
  const keeps = isWorthKeeping(step.returnType);
  return { type: returnType, begin: () => new Fold(step, final, first, keeps) };
}

/** A state that grows is costly to convert for every row. But only converting removes a set's duplicates, and rounds a float. */
function isWorthKeeping(state: DataType): boolean {
  const parts = allParts(state);
  const changes = (type: DataType): boolean => type.kind === 'set' || (type.kind === 'native' && type.name === 'float');
  return parts.some(({ kind }) => kind === 'list' || kind === 'map') && !parts.some(changes);
}

function allParts(type: DataType): DataType[] {
  switch (type.kind) {
    case 'native':
      return [type];
    case 'map':
      return [type, ...allParts(type.key), ...allParts(type.value)];
    case 'tuple':
      return [type, ...type.elements.flatMap(allParts)];
    case 'udt':
      return [type, ...type.fields.flatMap((field) => allParts(field.type))];
    default:
      return [type, ...allParts(type.element)];
  }
}

/** An aggregate of a user over one group. */
class Fold implements Accumulator {
  readonly #step: UserFunction;
  readonly #final: UserFunction | undefined;
  readonly #keeps: boolean;
  /** The state, unless it is `#kept`; null then. */
  #state: Cell;
  #kept: KeptValue | undefined;

  constructor(step: UserFunction, final: UserFunction | undefined, first: Cell, keeps: boolean) {
    this.#step = step;
    this.#final = final;
    this.#state = first;
    this.#keeps = keeps;
  }

  add(packed: Cell): void {
    const step = this.#step;
    const values = splitFields(packed as Buffer, step.argumentTypes.length - 1);
    const hasNull = values.includes(null) || (this.#state === null && this.#kept === undefined);
    if (hasNull && !step.isCalledOnNull) return;
    try {
      const args = argumentsText(step, [this.#state, ...values]);
      const next = this.#keeps ? sandbox.callKeeping(step, args, this.#kept) : sandbox.call(step, args);
      this.release();
      this.#state = typeof next === 'string' ? resultOf(step, next) : null;
      if (typeof next !== 'string') this.#kept = next;
    } catch (error) {
      throw failureOf(step, error);
    }
  }

  result(): Cell {
    try {
      if (this.#kept !== undefined) this.#state = resultOf(this.#step, sandbox.textOf(this.#step, this.#kept));
    } catch (error) {
      throw failureOf(this.#step, error);
    }
    return this.#final === undefined ? this.#state : callFunction(this.#final, [this.#state]);
  }

  release(): void {
    if (this.#kept !== undefined) sandbox.release(this.#kept);
    this.#kept = undefined;
  }
}

/** Rejects with InvalidRequest unless the body compiles. */
export async function checkBody(statement: CreateFunction): Promise<void> {
  if (statement.language.toLowerCase() !== 'javascript') return;
  await sandbox.load();
  try {
    sandbox.check({ argumentNames: statement.arguments.map(({ name }) => name), body: statement.body });
  } catch (error) {
    if (!(error instanceof ScriptError)) throw error;
    throw invalidRequest(`Failed to compile function '${statement.function.name}': ${error.message}`);
  }
}
