/** Copies a running Redis or Valkey, follows its changes if asked to, and compares both sides at the end. */
import { setTimeout as pause } from 'node:timers/promises';
import { FolkmootError } from '../../base/errors.ts';
import { CopiedKeys } from './copied-keys.ts';
import { BATCH_KEYS, copyKeys, PROGRESS_MS, Tally } from './key-copier.ts';
import { type RedisAddress, RedisServer } from './server.ts';
import { findPrimaries, isCluster, type Primary, requireSingleEndpoint } from './source.ts';
import { spreadWarning } from './spread-warning.ts';

export interface RedisImport {
  readonly source: RedisAddress;
  readonly target: RedisAddress;
  /** Called when the first copy is complete. Changes are followed until `asked` is true. */
  readonly follow: (() => { readonly asked: boolean }) | undefined;
  print(line: string): void;
}

const POLL_MS = 100;

/** Resolves with true when a whole pass has found every key of the source in the target. */
export async function importRedis(job: RedisImport): Promise<boolean> {
  if (job.target.database !== undefined && job.source.database === undefined) {
    throw new FolkmootError(
      'OPTION_INVALID',
      'Only the target names a database.',
      'Name one in the source too, such as /0.',
    );
  }
  const primaries = await findPrimaries(job.source);
  const target = new RedisServer(job.target);
  const copied = job.follow === undefined ? undefined : new CopiedKeys();
  try {
    await requireSingleEndpoint(target);
    await warnOfSlots(job, primaries, target);
    return await new Importer(job, primaries, target, copied).run();
  } finally {
    for (const each of [target, ...primaries]) each.close();
    await copied?.close();
  }
}

async function warnOfSlots(job: RedisImport, [first]: readonly Primary[], target: RedisServer): Promise<void> {
  if (first === undefined || (await isCluster(first.server))) return;
  for (const database of await first.databases()) {
    const warning = await spreadWarning(target, job.target.database ?? database, first.server);
    if (warning !== null) job.print(warning);
  }
}

class Importer {
  readonly #job: RedisImport;
  readonly #primaries: readonly Primary[];
  readonly #target: RedisServer;
  readonly #copied: CopiedKeys | undefined;
  #reported_ms = performance.now();

  constructor(job: RedisImport, primaries: readonly Primary[], target: RedisServer, copied: CopiedKeys | undefined) {
    this.#job = job;
    this.#primaries = primaries;
    this.#target = target;
    this.#copied = copied;
  }

  async run(): Promise<boolean> {
    const { follow, print } = this.#job;
    if (follow !== undefined) for (const primary of this.#primaries) await primary.watch();
    await this.#pass('copy');
    const unfollowed = follow === undefined ? 0 : await this.#follow(follow());
    const hasFunctions = await this.#copyFunctions();
    let check = await this.#pass('check');
    if (check.written > 0) check = await this.#pass('second check');
    if (check.written > 0) print('The source is still being written to. Stop its clients, or use --follow.');
    const isWhole = check.written + check.failed + unfollowed === 0 && hasFunctions;
    if (!isWhole) return false;
    print('Every key of the source is in the target, with the same value.');
    await this.#reportSurplus();
    return true;
  }

  async #reportSurplus(): Promise<void> {
    const surplus = new Map<number, number>();
    for (const primary of this.#primaries) {
      for (const from of await primary.databases()) {
        const to = this.#job.target.database ?? from;
        const size = surplus.get(to) ?? Number(await this.#target.ask(to, 'DBSIZE'));
        surplus.set(to, size - Number(await primary.server.ask(from, 'DBSIZE')));
      }
    }
    for (const [database, count] of surplus) {
      if (count > 0) this.#job.print(`database ${database}: ${count} keys are only in the target, and were left alone`);
    }
  }

  async #pass(name: string): Promise<Tally> {
    const tally = new Tally();
    for (const primary of this.#primaries) {
      for (const database of await primary.databases()) {
        for await (const keys of primary.keys(database)) await this.#copy(name, primary, database, keys, tally);
      }
    }
    this.#report(name, tally);
    return tally;
  }

  /** Resolves with the number of changes that could not be made. */
  async #follow(stop: { readonly asked: boolean }): Promise<number> {
    this.#job.print(
      "Following changes. To switch over: stop the source's clients, press Ctrl-C, and wait for the check.",
    );
    const tally = new Tally();
    for (let isLast = false; !isLast; await pause(POLL_MS)) {
      isLast = stop.asked;
      for (const primary of this.#primaries) {
        const keys = await primary.takeChanged();
        for (const database of await primary.databases()) await this.#copy('follow', primary, database, keys, tally);
      }
    }
    this.#report('follow', tally);
    return tally.failed;
  }

  async #copy(name: string, { server }: Primary, number: number, keys: readonly string[], tally: Tally): Promise<void> {
    const to = { server: this.#target, number: this.#job.target.database ?? number };
    for (let at = 0; at < keys.length; at += BATCH_KEYS) {
      await copyKeys({ server, number }, to, keys.slice(at, at + BATCH_KEYS), tally, this.#copied);
      if (performance.now() - this.#reported_ms > PROGRESS_MS) this.#report(`${name}, so far`, tally);
    }
  }

  /** False when the target refuses them. Redis before 7.0 has none. */
  async #copyFunctions(): Promise<boolean> {
    const [libraries, dump] =
      (await this.#primaries[0]?.server.batch(0, [
        ['FUNCTION', 'LIST'],
        ['FUNCTION', 'DUMP'],
      ])) ?? [];
    if (!Array.isArray(libraries) || libraries.length === 0) return true;
    const [reply] = await this.#target.batch(0, [['FUNCTION', 'RESTORE', String(dump), 'REPLACE']]);
    if (reply !== 'OK') this.#job.print(`left out: functions: ${JSON.stringify(reply)}`);
    return reply === 'OK';
  }

  #report(name: string, { compared, written, failed, failures }: Tally): void {
    this.#reported_ms = performance.now();
    this.#job.print(`${name}: ${compared} keys compared, ${written} written, ${failed} left out`);
    for (const failure of failures.splice(0)) this.#job.print(`left out: ${failure}`);
  }
}
