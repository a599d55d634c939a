/** A way to break the code on purpose: textual edits of the sources. */
import type { FocusName } from './focus.ts';

export interface Edit {
  readonly file: string;
  readonly find: string;
  readonly replace: string;
}

export interface Mutation {
  readonly name: string;
  /** To save time only the seeds that are about this are tried. */
  readonly focus?: FocusName;
  /** Where its seeds begin, if not at 1. */
  readonly firstSeed?: number;
  /** In place of seeds: the tests of `lasting-faults.slow.test.ts` whose names match, for a mistake that costs only time, or that seeds rarely meet. */
  readonly lasting?: string;
  /** In place of seeds: all tests of this file. */
  readonly testFile?: string;
  readonly edits: readonly Edit[];
}
