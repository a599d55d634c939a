/** The space of the file system that a data folder is on, read in the background: a volume that hangs must not stop a scrape. */
import { statfs } from 'node:fs/promises';

export interface DiskSpace {
  readonly free_bytes: number;
  readonly size_bytes: number;
}

export class DiskUsage {
  readonly #folder: string;
  #space: DiskSpace | null = null;
  #isReading = false;

  constructor(folder: string) {
    this.#folder = folder;
  }

  /** As of the last `refresh` that has ended; null where the file system does not say. */
  get space(): DiskSpace | null {
    return this.#space;
  }

  refresh(): void {
    if (this.#isReading) return;
    this.#isReading = true;
    void statfs(this.#folder)
      .then(
        ({ bavail, bfree, blocks, bsize }) => {
          // As df counts: without the blocks that are reserved for root.
          this.#space =
            blocks === 0 ? null : { free_bytes: bavail * bsize, size_bytes: (blocks - bfree + bavail) * bsize };
        },
        () => undefined,
      )
      .finally(() => {
        this.#isReading = false;
      });
  }
}
