/** A command may work on a whole document without yielding, so documents and the work on them are bounded. */
import { replyError } from '../protocol/errors.ts';

export const DOCUMENT_BYTES_MAX = 32 * 1_048_576;
/** Three bytes of text make an object of two hundred, so the size alone does not bound the memory. */
export const DOCUMENT_VALUES_MAX = 1_000_000;
/** Objects and arrays inside each other, as in Redis. */
export const DOCUMENT_DEPTH_MAX = 128;
export const PATH_LENGTH_MAX = 65_536;
/** Filters and brackets inside each other. */
export const PATH_DEPTH_MAX = 32;
export const STEPS_MAX = 2_000_000;
/** Text costs one step for so many characters. */
export const CHARACTERS_PER_STEP = 32;

export const LimitText = {
  bytes: `ERR the JSON text is longer than ${DOCUMENT_BYTES_MAX / 1_048_576} MB`,
  values: `ERR the JSON document has more than ${DOCUMENT_VALUES_MAX} values`,
  depth: `ERR recursion limit exceeded: the JSON document has more than ${DOCUMENT_DEPTH_MAX} levels`,
  pathLength: `ERR the path is longer than ${PATH_LENGTH_MAX} characters`,
  pathDepth: `ERR the filters of the path have more than ${PATH_DEPTH_MAX} levels`,
  steps: `ERR the command visits more than ${STEPS_MAX} JSON values; narrow its path`,
} as const;

/** The work left to one command. Paths such as `$..*..*` and `$[0,0][0,0]` match far more values than a document has. */
export class Budget {
  #steps = STEPS_MAX;

  spend(steps: number): void {
    this.#steps -= steps;
    if (this.#steps < 0) throw replyError(LimitText.steps);
  }

  spendOnText(length: number): void {
    this.spend(1 + length / CHARACTERS_PER_STEP);
  }
}
