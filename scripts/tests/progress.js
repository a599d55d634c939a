// What a long run has passed so far, kept in a file. It counts only for the source on which it passed.
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';

export class Progress {
  #path;
  /** @type {{ source: string, passed: Record<string, string[]> }} */
  #state;

  /**
   * @param {string} path
   * @param {string} source Changes whenever the source does.
   */
  constructor(path, source) {
    const stored = existsSync(path) ? JSON.parse(readFileSync(path, 'utf8')) : undefined;
    this.#path = path;
    this.#state = stored?.source === source ? stored : { source, passed: {} };
  }

  /** @type {(part: string, items: readonly string[]) => string[]} */
  left(part, items) {
    return items.filter((item) => !this.#state.passed[part]?.includes(item));
  }

  /** @type {(part: string, items: readonly string[]) => void} */
  note(part, items) {
    this.#state.passed[part] = [...(this.#state.passed[part] ?? []), ...items];
    mkdirSync(dirname(this.#path), { recursive: true });
    writeFileSync(`${this.#path}.new`, JSON.stringify(this.#state));
    renameSync(`${this.#path}.new`, this.#path);
  }
}
