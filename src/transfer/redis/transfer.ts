/** The two ends of an import from a running server, and what is done for them besides copying keys. */
import type { Database } from './key-copier.ts';
import { createIndex, indexLabel, type SearchIndex, searchIndexesOf } from './search-indexes.ts';
import type { RedisServer } from './server.ts';
import type { Primary, Source } from './source.ts';
import { commandsRunBy, spreadWarning } from './spread-warning.ts';

export class Transfer {
  readonly source: Source;
  readonly target: RedisServer;
  readonly print: (line: string) => void;
  /** The databases of the source that have been met. */
  readonly databases = new Set<number>();
  /** By their JSON. */
  readonly #copiedIndexes = new Map<string, SearchIndex>();

  constructor(source: Source, target: RedisServer, print: (line: string) => void) {
    this.source = source;
    this.target = target;
    this.print = print;
  }

  targetOf(database: number): Database {
    return { server: this.target, number: this.target.address.database ?? database };
  }

  /** Prepares the databases that have not been met before, and resolves with them. */
  async findDatabases(): Promise<number[]> {
    const found = (await this.source.databases()).filter((number) => !this.databases.has(number));
    for (const number of found) await this.#beforeKeys({ server: this.#first, number }, this.targetOf(number));
    for (const number of found) this.databases.add(number);
    return found;
  }

  /** At the cutover, or after the copy. It may be repeated. Resolves with false when something was left out. */
  async afterKeys(): Promise<boolean> {
    const hasFunctions = await this.#copyFunctions();
    const failures = await this.copyIndexes();
    for (const failure of failures) this.print(`left out: ${failure}`);
    return hasFunctions && failures.length === 0;
  }

  /**
   * Before the keys, so that the indexes are complete at the cutover, and then again. It may be repeated. Resolves with what was
   * left out.
   */
  async copyIndexes(): Promise<string[]> {
    const indexes = new Map(
      (await searchIndexesOf(this.#first, this.print)).map((index) => [JSON.stringify(index), index]),
    );
    for (const [text, { database, command }] of this.#copiedIndexes) {
      if (indexes.has(text)) continue;
      await this.target.batch(this.targetOf(database).number, [['FT.DROPINDEX', command[1] as string]]);
      this.#copiedIndexes.delete(text);
    }
    const failures: string[] = [];
    for (const [text, index] of indexes) {
      const reason = await createIndex(this.targetOf(index.database), index.command);
      if (reason === undefined) this.#copiedIndexes.set(text, index);
      else failures.push(`${indexLabel(index.command[1] as string)}: ${reason}`);
    }
    return failures;
  }

  async reportSurplus(): Promise<void> {
    for (const database of this.databases) {
      const { server, number } = this.targetOf(database);
      let count = Number(await server.ask(number, 'DBSIZE'));
      for (const primary of this.source.primaries) count -= Number(await primary.server.ask(database, 'DBSIZE'));
      if (count > 0) this.print(`database ${number}: ${count} keys are only in the target, and were left alone`);
    }
  }

  get #first(): RedisServer {
    return (this.source.primaries[0] as Primary).server;
  }

  /** For each database, before its first key is copied. It may be repeated. */
  async #beforeKeys(from: Database, to: Database): Promise<void> {
    if (this.source.isCluster) return;
    const warning = await spreadWarning(to, await commandsRunBy(from.server));
    if (warning !== null) this.print(warning);
  }

  /** False when the target refuses them. Redis before 7.0 has none. */
  async #copyFunctions(): Promise<boolean> {
    const [libraries, dump] = await this.#first.batch(0, [
      ['FUNCTION', 'LIST'],
      ['FUNCTION', 'DUMP'],
    ]);
    if (!Array.isArray(libraries) || libraries.length === 0) return true;
    const [reply] = await this.target.batch(0, [['FUNCTION', 'RESTORE', String(dump), 'REPLACE']]);
    if (reply !== 'OK') this.print(`left out: functions: ${JSON.stringify(reply)}`);
    return reply === 'OK';
  }
}
