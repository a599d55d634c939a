/** The space of the file system that a data folder is on, read in the background: a volume that hangs must not stop a scrape. */
import { volumeSpace } from '../../storage/volume-space.ts';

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
    void volumeSpace(this.#folder)
      .then(
        (space) => {
          this.#space = space && { free_bytes: space.free_bytes, size_bytes: space.size_bytes };
        },
        () => undefined,
      )
      .finally(() => {
        this.#isReading = false;
      });
  }
}
