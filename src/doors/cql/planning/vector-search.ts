/** ORDER BY ... ANN OF. The leader of each tablet finds its nearest rows (rows/nearest-read.ts). */

import { invalidRequest } from '../errors.ts';
import type { Select } from '../language/ast.ts';
import type { Nearest } from '../rows/commands.ts';
import { columnOf } from '../schema/column-of.ts';
import { isAttachedClass, similarityOf } from '../schema/index-kinds.ts';
import type { Column, Table } from '../schema/model.ts';
import { Native, sameType } from '../types/data-type.ts';
import { isAllZeros, type Similarity } from '../types/similarity.ts';
import type { Evaluable, Evaluation } from '../types/value.ts';
import { comparedValue } from './column-values.ts';
import type { PrepareContext } from './prepare-context.ts';

const NEAREST_MAX = 1_000;

export class VectorSearch {
  readonly column: Column;
  readonly #similarity: Similarity;
  readonly #vector: Evaluable;

  /** Undefined for a statement that is none. */
  static of({ orderBy }: Select, table: Table, context: PrepareContext): VectorSearch | undefined {
    const ordering = orderBy.find(({ annOf }) => annOf !== undefined);
    if (ordering?.annOf === undefined) return undefined;
    if (orderBy.length > 1) throw invalidRequest('ANN ordering does not support any other ordering');
    if (ordering.isDescending) throw invalidRequest('Descending ANN ordering is not supported');
    const column = columnOf(table, ordering.column);
    if (column.type.kind !== 'vector' || !sameType(column.type.element, Native.float)) {
      throw invalidRequest('ANN ordering is only supported on float vector indexes');
    }
    const index = table.indexes.find(
      (each) => each.column === column.name && isAttachedClass(each.options['class_name']),
    );
    if (index === undefined) throw invalidRequest('ANN ordering by vector requires the column to be indexed');
    const vector = context.valueFor(ordering.annOf, table, column.name, column.type);
    return new VectorSearch(column, similarityOf(index.options), vector);
  }

  private constructor(column: Column, similarity: Similarity, vector: Evaluable) {
    this.column = column;
    this.#similarity = similarity;
    this.#vector = vector;
  }

  nearest(at: Evaluation, count: number): Nearest {
    if (count > NEAREST_MAX) {
      throw invalidRequest(
        `Use of ANN OF in an ORDER BY clause requires a LIMIT that is not greater than ${NEAREST_MAX}`,
      );
    }
    const vector = comparedValue(this.column.name, this.#vector, at);
    if (vector.length === 0) throw invalidRequest(`Invalid empty value for column ${this.column.name}`);
    if (this.#similarity === 'cosine' && isAllZeros(vector)) {
      throw invalidRequest('Zero vectors cannot be indexed or queried with cosine similarity');
    }
    return { column: this.column, vector, similarity: this.#similarity, count };
  }
}
