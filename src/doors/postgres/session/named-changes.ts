/**
 * The changes of settings since they were last read, as long as each has named its setting. Those can be read by their names.
 *
 * SHOW gives a value, but not whether the session has set it, and a default must not travel with a session: another server may have
 * another one, and the role may lack the right to set it. So a SET or RESET counts only if PostgreSQL has completed it, and nothing
 * has happened since that could have undone it. A placeholder has no default, and so needs no such proof.
 */
import type { Effects } from '../sql/statement-effects.ts';

export interface NamedSettings {
  /** The session has a value of its own for each. */
  readonly set: readonly string[];
  readonly reset: readonly string[];
  /** Names with a dot. */
  readonly custom: readonly string[];
}

/** Beyond so many, one reading of all settings is cheaper. */
const NAMES_MAX = 32;
/** A procedure or a block may roll back. */
const MAY_UNDO = /^(?:ROLLBACK|CALL|DO)/;

export class NamedChanges {
  /** Null once something has no name. */
  #names: Set<string> | null = new Set();
  readonly #completed = new Map<string, 'set' | 'reset'>();

  /** Whether `noteTag` has to be called. */
  get followsTags(): boolean {
    return this.#completed.size > 0;
  }

  /** A statement is sent. */
  note({ settings, namedSettings }: Effects): void {
    if (settings) this.#names = null;
    for (const name of namedSettings) this.noteName(name);
  }

  /** `name`: in lower case. */
  noteName(name: string): void {
    if (this.#names !== null && this.#names.add(name).size > NAMES_MAX) this.#names = null;
  }

  completed(kind: 'set' | 'reset', name: string): void {
    if (this.#names?.has(name)) this.#completed.set(name, kind);
  }

  noteTag(tag: string): void {
    if (MAY_UNDO.test(tag)) this.#completed.clear();
  }

  noteError(): void {
    this.#completed.clear();
  }

  /** Begins anew. Null if all settings have to be read, as also when no statement is known to be the reason for reading. */
  take(): NamedSettings | null {
    const names = [...(this.#names ?? [])];
    const listed = names.filter((name) => !name.includes('.'));
    const having = (kind: 'set' | 'reset'): string[] => listed.filter((name) => this.#completed.get(name) === kind);
    const [set, reset] = [having('set'), having('reset')];
    this.#names = new Set();
    this.#completed.clear();
    if (names.length === 0 || set.length + reset.length < listed.length) return null;
    return { set, reset, custom: names.filter((name) => name.includes('.')) };
  }
}
