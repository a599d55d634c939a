/** Where a SELECT gets its rows: from the tablets, or from a system table. */
import type { CqlError } from '../errors.ts';
import type { PagePosition } from '../routing/paged-read.ts';
import type { RowPage, RowRead } from '../rows/commands.ts';

/** What one page of the reads has given. */
export interface PageOfRows {
  readonly error: CqlError | null;
  readonly rowCount: number;
  readonly pages: readonly Pick<RowPage, 'rowCount' | 'bytes'>[];
  /** Null after the last page. */
  readonly next: PagePosition | null;
}

export interface PageOwner {
  readonly isAbandoned: boolean;
  /** The page is not done, and holds so many bytes meanwhile. */
  readsAhead?(bytes: number): void;
  pageDone(page: PageOfRows): void;
}

/** Gives the next page of at most `limit` rows to `owner.pageDone`, now or later. */
export type PageSource = (
  reads: readonly RowRead[],
  from: PagePosition | null,
  limit: number,
  owner: PageOwner,
) => void;
