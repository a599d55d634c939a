/** A question about the parts of a batch, put to their leaders before anything is written. */
import type { CqlError } from '../errors.ts';
import type { BatchWritePart, WriteQuery, WriteResult } from '../rows/commands.ts';
import { Ending, type RowContext } from './row-context.ts';
import { RowOperation, type RowOwner } from './row-operation.ts';
import { bySection } from './sections/regroup.ts';

/** `parts` is not empty. `done` gets the first error, or null and an answer from each section. */
export function askLeaders(
  services: RowContext,
  kind: WriteQuery['kind'],
  parts: readonly BatchWritePart[],
  done: (error: CqlError | null, answers: readonly WriteResult[]) => void,
): void {
  let left = parts.length;
  let failure: CqlError | null = null;
  const answers: WriteResult[] = [];
  const asker: RowOwner = {
    rowsDone: ({ result, error, ending, command }) => {
      if (ending === Ending.regroup) {
        const halves = bySection((command as WriteQuery).write, services.slots);
        left += halves.length - 1;
        return ask(halves);
      }
      failure ??= error;
      if (result !== null) answers.push(result);
      left -= 1;
      if (left === 0) done(failure, answers);
    },
  };
  const ask = (some: readonly BatchWritePart[]): void => {
    for (const { slot, write } of some) new RowOperation(services, { kind, write }, slot, asker).submit();
  };
  ask(parts);
}
