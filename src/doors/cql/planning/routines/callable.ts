/** Functions and aggregates of users as plans call them. */

import { CqlError, ErrorCode, invalidRequest } from '../../errors.ts';
import type { CreateFunction } from '../../language/ast.ts';
import type { Schema, UserAggregate, UserFunction } from '../../schema/model.ts';
import { findRoutine, partsOf } from '../../schema/routines.ts';
import { type Cell, packFields, splitFields } from '../../types/composite.ts';
import { typeText } from '../../types/data-type.ts';
import { encodeJson } from '../../types/from-json.ts';
import type { ScalarFunction } from '../../types/function.ts';
import { parseJson } from '../../types/json.ts';
import { jsonText } from '../../types/text.ts';
import type { Accumulator, Aggregate } from '../aggregates.ts';
import { ScriptError, sandbox } from './sandbox.ts';

export function scalarOf(definition: UserFunction): ScalarFunction {
  return { ...definition, isPure: false, run: (args) => callFunction(definition, args) };
}

function callFunction(definition: UserFunction, args: readonly Cell[]): Cell {
  const { keyspace, name, argumentTypes, returnType, isCalledOnNull } = definition;
  if (!isCalledOnNull && args.includes(null)) return null;
  try {
    const result = sandbox.call(
      definition,
      `[${argumentTypes.map((type, at) => jsonText(type, args[at] ?? null)).join()}]`,
    );
    return encodeJson(returnType, parseJson(result));
  } catch (error) {
    if (!(error instanceof ScriptError || error instanceof CqlError || error instanceof SyntaxError)) throw error;
    const types = argumentTypes.map(typeText);
    throw new CqlError(
      ErrorCode.functionFailure,
      `execution of '${keyspace}.${name}[${types.join(', ')}]' failed: ${error.message.slice(0, 1_000)}`,
      { keyspace, functionName: name, argumentTypes: types },
    );
  }
}

/** Stands for an aggregate while overloads are resolved, and makes one tuple of its arguments for each row. */
export function packerOf(definition: UserAggregate): ScalarFunction {
  return { ...definition, isPure: false, run: packFields };
}

/** It takes what `packerOf` gives. */
export function aggregateOf(definition: UserAggregate, { keyspaces }: Schema): Aggregate {
  const { keyspace, initial, argumentTypes, returnType } = definition;
  const routines = keyspaces.get(keyspace)?.routines ?? [];
  const [step, final] = partsOf(definition).map((part) => findRoutine(routines, part)) as [UserFunction, UserFunction?];
  const begin = (): Accumulator => {
    let state: Cell = initial === null ? null : Buffer.from(initial, 'hex');
    return {
      add(packed) {
        const args = [state, ...splitFields(packed as Buffer, argumentTypes.length)];
        if (step.isCalledOnNull || !args.includes(null)) state = callFunction(step, args);
      },
      result: () => (final === undefined ? state : callFunction(final, [state])),
    };
  };
  return { type: returnType, begin };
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
