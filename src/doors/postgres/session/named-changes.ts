/**
 * The changes of settings since they were last read, as long as each has named its setting. Those can be read by their names.
 *
 * SHOW gives a value, but not whether the session has set it, and a default must not travel with a session: another server may have
 * another one, and the role may lack the right to set it. So a SET or RESET counts only if PostgreSQL has completed it, and nothing
 * has happened since that could have undone it. A placeholder has no default, and so needs no such proof.
 *
 * The value that a SET has stated holds only while nothing but SET and RESET has run behind it, since any other statement may run code.
 */
import type { Command } from '../sql/commands.ts';
import type { Effects } from '../sql/statement-effects.ts';

export interface NamedSettings {
  /** The session has a value of its own for each. */
  readonly set: readonly string[];
  /** For some of those, the value as their SET has stated it. */
  readonly stated: ReadonlyMap<string, string>;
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
  readonly #completed = new Map<string, Command['kind']>();
  #stated = new Map<string, string>();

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

  /** A SET or RESET. */
  completed({ kind, name, value }: Command): void {
    if (!this.#names?.has(name)) return;
    this.#completed.set(name, kind);
    if (value === undefined) this.#stated.delete(name);
    else this.#stated.set(name, value);
  }

  noteTag(tag: string): void {
    if (MAY_UNDO.test(tag)) this.#completed.clear();
    if (tag !== 'SET' && tag !== 'RESET') this.#stated.clear();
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
    const stated = this.#stated;
    this.#names = new Set();
    this.#stated = new Map();
    this.#completed.clear();
    if (names.length === 0 || set.length + reset.length < listed.length) return null;
    return { set, stated, reset, custom: names.filter((name) => name.includes('.')) };
  }
}
