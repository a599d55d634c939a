/** The two ends of an import from a running server, and what is done for them besides copying keys. */
import type { Database } from './key-copier.ts';
import {
  compareCounts,
  createAlias,
  createIndex,
  type Finding,
  indexLabel,
  omissionsOf,
  type SearchIndex,
  searchIndexesOf,
} from './search-indexes.ts';
import { ANY_DATABASE, type RedisServer } from './server.ts';
import type { Primary, Source } from './source.ts';
import { commandsRunBy, spreadWarning } from './spread-warning.ts';

export class Transfer {
  readonly source: Source;
  readonly target: RedisServer;
  readonly print: (line: string) => void;
  /** The databases of the source that have been met. */
  readonly databases = new Set<number>();
  /** By the JSON of their database and command. */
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
    const findings = await this.#copyIndexes();
    for (const index of this.#copiedIndexes.values()) findings.push(...(await this.#finishIndex(index)));
    for (const { isLoss, text } of findings) this.print(`${isLoss ? 'left out' : 'warning'}: ${text}`);
    return hasFunctions && !findings.some(({ isLoss }) => isLoss);
  }

  /** Before the keys, so that the indexes are complete at the cutover. */
  async prepareIndexes(): Promise<void> {
    for (const { isLoss, text } of await this.#copyIndexes())
      this.print(`${isLoss ? 'will be left out' : 'warning'}: ${text}`);
  }

  /** It may be repeated. */
  async #copyIndexes(): Promise<Finding[]> {
    const indexes = new Map(
      (await searchIndexesOf(this.#first, this.print)).map((index) => [
        JSON.stringify([index.database, index.command]),
        index,
      ]),
    );
    for (const [text, { database, name }] of this.#copiedIndexes) {
      if (indexes.has(text)) continue;
      await this.target.batch(this.targetOf(database).number, [['FT.DROPINDEX', name]]);
      this.#copiedIndexes.delete(text);
    }
    const findings: Finding[] = [];
    for (const [text, index] of indexes) {
      const reason = await createIndex(this.targetOf(index.database), index.command);
      if (reason === undefined) this.#copiedIndexes.set(text, index);
      else findings.push({ isLoss: true, text: `${indexLabel(index.name)}: ${reason}` });
      findings.push(...omissionsOf(index));
    }
    return findings;
  }

  /** Aliases are copied only now, since the source may move or remove them until the cutover. */
  async #finishIndex(index: SearchIndex): Promise<Finding[]> {
    const to = this.targetOf(index.database);
    const [info] = await to.server.batch(to.number, [['FT.INFO', index.name]]);
    const findings = compareCounts(index, info);
    for (const alias of index.aliases) {
      const reason = await createAlias(to, alias, index.name);
      if (reason !== undefined) findings.push({ isLoss: true, text: `the alias ${JSON.stringify(alias)}: ${reason}` });
    }
    return findings;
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
    const [libraries, dump] = await this.#first.batch(ANY_DATABASE, [
      ['FUNCTION', 'LIST'],
      ['FUNCTION', 'DUMP'],
    ]);
    if (!Array.isArray(libraries) || libraries.length === 0) return true;
    const [reply] = await this.target.batch(ANY_DATABASE, [['FUNCTION', 'RESTORE', String(dump), 'REPLACE']]);
    if (reply !== 'OK') this.print(`left out: functions: ${JSON.stringify(reply)}`);
    return reply === 'OK';
  }
}
