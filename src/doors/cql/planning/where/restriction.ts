/** What a relation of WHERE says once its columns are known and its values have types. One that says several things is several of these. */
import type { Operator } from '../../rows/commands.ts';
import type { Column } from '../../schema/model.ts';
import type { Evaluable } from '../../types/value.ts';

export type Comparison = '=' | '<' | '<=' | '>' | '>=' | '!=';

export interface Restriction {
  /** Several only for IN and bounds over columns in brackets; `=` is one restriction for each of them. */
  readonly columns: readonly Column[];
  readonly operator: Operator | 'token';
  /** The comparison of `token`. */
  readonly comparison: Comparison;
  /** A value for each column; for IN any number of times. */
  readonly values: readonly (readonly Evaluable[])[];
  /** Instead of `values`: the one list that holds all of those of IN. */
  readonly list: Evaluable | null;
  /** The columns were written in brackets, even if there is one. */
  readonly isTuple: boolean;
  /** The key of an element of a map. */
  readonly key: Evaluable | null;
  /** As it was written. */
  readonly text: string;
}

export interface WhereUse {
  /** SELECT may filter and use indexes; UPDATE and DELETE name their rows. */
  readonly kind: 'select' | 'update' | 'delete';
  readonly allowFiltering: boolean;
}

/** What errors and drivers call a tuple of columns. */
export function tupleName(columns: readonly Column[]): string {
  return columns.map(({ name }) => name).join(',');
}
