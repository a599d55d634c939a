/**
 * What a statement keeps in memory with its tree and its plan. A short text can have a large plan, since some clauses stand for all columns
 * of a table. session/kept-memory.test.ts compares the estimate with the heap.
 */

import type { Statement as Syntax } from '../language/ast.ts';
import type { TableMasks } from './masking/table-masks.ts';
import type { ModificationPlan } from './modification.ts';
import type { SelectPlan } from './select-plan.ts';

const STATEMENT_BYTES = 1_000;
/** As text, and as the value of a literal. */
const CHARACTER_BYTES = 2;
const TOKEN_BYTES = 160;
/** A literal's slot in a shared plan. */
const SLOT_BYTES = 400;
const SELECTED_BYTES = 300;
/** A column of the row that a failed condition shows. */
const SHOWN_BYTES = 120;
const MASK_BYTES = 500;
const JSON_COLUMN_BYTES = 250;

export interface PlanParts {
  readonly text: string;
  readonly syntax: Syntax;
  /** Without markers, which cost next to nothing. */
  readonly tokenCount: number;
  readonly slotCount: number;
  /** Of a SELECT. */
  readonly masks: TableMasks | undefined;
  readonly selects: readonly SelectPlan[];
  /** In the order of the statements in `syntax`. */
  readonly modifications: readonly ModificationPlan[];
}

export function planBytes(parts: PlanParts): number {
  const { text, syntax, tokenCount, slotCount, masks, selects, modifications } = parts;
  let bytes = STATEMENT_BYTES + text.length * CHARACTER_BYTES + tokenCount * TOKEN_BYTES + slotCount * SLOT_BYTES;
  bytes += bytesOfMasks(masks);
  for (const { selection } of selects) bytes += selection.projection.items.length * SELECTED_BYTES;
  for (const [index, { shown, table, conditions }] of modifications.entries()) {
    const own = syntax.kind === 'batch' ? syntax.statements[index] : syntax;
    if (own?.kind === 'insertJson') bytes += table.columns.length * JSON_COLUMN_BYTES;
    bytes += (shown?.items.length ?? 0) * SHOWN_BYTES + bytesOfMasks(conditions?.masks);
  }
  return bytes;
}

function bytesOfMasks(masks: TableMasks | null | undefined): number {
  return (masks?.maskers.size ?? 0) * MASK_BYTES;
}
