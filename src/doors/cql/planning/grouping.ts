/** GROUP BY and aggregates: rows come in the order of their keys, and a group ends where the next one begins. */

import type { PagePosition } from '../routing/paged-read.ts';
import type { Position, RowRead } from '../rows/commands.ts';
import { partitionValues, spaceBytes } from '../rows/layout.ts';
import type { Cell } from '../types/composite.ts';
import { positionBehind } from './group-position.ts';
import type { SelectPlan } from './select-plan.ts';
import type { Group, RowEvaluation } from './selection.ts';

export interface EndedGroup {
  readonly values: readonly Cell[];
  /** The cells of its first row. */
  readonly first: readonly Cell[];
}

export class Grouping {
  readonly #plan: SelectPlan;
  readonly #at: RowEvaluation;
  /** Places in the projection. */
  readonly #grouped: readonly number[];
  readonly #partitionKey: readonly number[];
  readonly #bucketed: number;
  #group: Group | null = null;
  #bucket: Cell = null;
  #first: readonly Cell[] = [];
  readonly #last: Cell[] = [];
  /** The partition of the group that ended last, and how many of its groups were given out. */
  #partition: readonly Cell[] = [];
  #partitionGroups = 0;

  /** `after`: where the page before has ended. */
  constructor(plan: SelectPlan, at: RowEvaluation, after: Position | null) {
    const { table, selection, groupBy, buckets } = plan;
    this.#plan = plan;
    this.#at = at;
    this.#grouped = groupBy.filter((column) => column !== buckets?.column).map((column) => selection.placeOf(column));
    this.#bucketed = buckets === undefined ? -1 : selection.placeOf(buckets.column);
    this.#partitionKey = table.partitionKey.map((column) => selection.placeOf(column));
    if (after === null) return;
    this.#partition = partitionValues(table, spaceBytes(table.space) + after.row);
    this.#partitionGroups = after.partitionRows;
  }

  /** Whether the current row is the first behind the open group. */
  get isAtBoundary(): boolean {
    if (this.#group === null) return false;
    const hasSameKey = this.#grouped.every((place) => isSame(this.#at.cells[place], this.#first[place]));
    return !hasSameKey || !isSame(this.#currentBucket(), this.#bucket);
  }

  #currentBucket(): Cell {
    return this.#plan.buckets?.of(this.#at.cells[this.#bucketed] ?? null, this.#at) ?? null;
  }

  /** Adds the current row. */
  add(): void {
    const { cells } = this.#at;
    for (let i = 0; i < cells.length; i += 1) this.#last[i] = cells[i] ?? null;
    if (this.#group === null) {
      this.#group = this.#plan.selection.group(this.#at);
      this.#first = [...cells];
      this.#bucket = this.#currentBucket();
    }
    this.#group.add(this.#at);
  }

  /** Ends the open group. Null when there is none, or PER PARTITION LIMIT leaves it out. */
  end(): EndedGroup | null {
    // Without GROUP BY there is a row about all rows, also where there is none.
    const group = this.#group ?? (this.#plan.groupBy.length === 0 ? this.#plan.selection.group(this.#at) : null);
    if (group === null) return null;
    try {
      return this.#resultOf(group);
    } finally {
      this.#group = null;
      group.release();
    }
  }

  /** The statement has failed. */
  abandon(): void {
    this.#group?.release();
  }

  #resultOf(group: Group): EndedGroup | null {
    const partition = this.#partitionKey.map((place) => this.#first[place] ?? null);
    if (!partition.every((cell, i) => isSame(cell, this.#partition[i]))) this.#partitionGroups = 0;
    this.#partition = partition;
    if (this.#partitionGroups >= this.#plan.partitionLimit(this.#at)) return null;
    this.#partitionGroups += 1;
    return { values: group.result(), first: this.#first };
  }

  /** Behind the group that has just ended. */
  position(reads: readonly RowRead[]): PagePosition {
    return positionBehind(this.#plan, reads, this.#last, this.#partitionGroups);
  }
}

function isSame(a: Cell = null, b: Cell = null): boolean {
  return a === null || b === null ? a === b : a.equals(b);
}
