/** A column's value as users without UNMASK see it. */
import { assert } from '../../../../base/assert.ts';
import { CqlError, ErrorCode } from '../../errors.ts';
import { type Mask, maskArguments, type Schema } from '../../schema/model.ts';
import { findRoutine } from '../../schema/routines.ts';
import type { Cell } from '../../types/composite.ts';
import type { FunctionEnvironment, ScalarFunction } from '../../types/function.ts';
import { MASK_FUNCTIONS } from '../../types/functions/masks.ts';
import { scalarOf } from '../routines/callable.ts';

export type Masker = (clear: Cell, environment: FunctionEnvironment) => Cell;

/** By the names of their columns. */
export type Maskers = ReadonlyMap<string, Masker>;

export function maskerOf(mask: Mask, keyspace: string, schema: Schema): Masker {
  const called = functionOf(mask, keyspace, schema);
  assert(called !== undefined, 'the function of a mask cannot be dropped');
  const others = maskArguments(mask).map(({ cell }) => cell);
  return (clear, environment) => {
    try {
      return called.run([clear, ...others], environment);
    } catch (error) {
      if (!(error instanceof CqlError) || error.code !== ErrorCode.functionFailure) throw error;
      // The function's own message may quote the clear value.
      throw new CqlError(error.code, `execution of the mask '${keyspace}.${mask.name}' failed`, error.detail);
    }
  };
}

function functionOf(mask: Mask, keyspace: string, { keyspaces }: Schema): ScalarFunction | undefined {
  if (mask.isBuiltIn) return MASK_FUNCTIONS.find(({ name }) => name === mask.name)?.make(mask.argumentTypes, undefined);
  const routine = findRoutine(keyspaces.get(keyspace)?.routines ?? [], mask);
  return routine?.kind === 'function' ? scalarOf(routine) : undefined;
}
