/**
 * Decides whether a store is checked whole before it is used. A large one is not, and relies on the scrub. But a damaged page can end
 * the process before the scrub gets there, again and again. So a file counts the starts since the last complete scrub or orderly
 * stop, and a few of them bring the whole check back. So does any sign of damage.
 */
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { STARTS_NAME } from './file-names.ts';

/** Checked in about a quarter of a second. */
const CHECKED_BYTES_MAX = 32 * 1024 * 1024;
const STARTS_MAX = 3;

export class UncheckedStarts {
  readonly #path: string;
  readonly #before: number;
  readonly #isReadOnly: boolean;
  #isSuspect = false;

  constructor(folder: string, isReadOnly: boolean) {
    this.#isReadOnly = isReadOnly;
    this.#path = `${folder}/${STARTS_NAME}`;
    this.#before = readCount(this.#path);
  }

  get checkedBytesMax(): number {
    return this.#before < STARTS_MAX ? CHECKED_BYTES_MAX : Number.POSITIVE_INFINITY;
  }

  started(): void {
    this.#write(this.#before + 1);
  }

  suspectDamage(): void {
    if (!this.#isSuspect) this.#write(STARTS_MAX);
    this.#isSuspect = true;
  }

  /** The store was checked, or has served until an orderly stop. */
  reset(): void {
    if (!this.#isSuspect && !this.#isReadOnly) rmSync(this.#path, { force: true });
  }

  #write(count: number): void {
    try {
      if (!this.#isReadOnly) writeFileSync(this.#path, `${count}\n`, { mode: 0o600 });
    } catch {
      // A full disk must not keep the node from starting, which is how it is emptied.
    }
  }
}

function readCount(path: string): number {
  try {
    return Number.parseInt(readFileSync(path, 'latin1'), 10) || 0;
  } catch {
    return 0;
  }
}
