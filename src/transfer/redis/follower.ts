/**
 * `import --follow`. It works in rounds: each copies the keys that were reported as changed, and goes on with a pass over all keys
 * if one is due. A pass is due at first, and after anything that may have hidden a change.
 *
 * Invariant: when no pass is due or under way, the two sides differ only in keys that are reported or unsettled (mirror.ts).
 */
import { setTimeout as pause } from 'node:timers/promises';
import { Changes } from './changes.ts';
import { CopiedKeys } from './copied-keys.ts';
import { batchesOf, PROGRESS_MS, Tally } from './key-copier.ts';
import { Mirror } from './mirror.ts';
import type { ScratchMap } from './scratch-map.ts';
import { ANY_DATABASE, Interrupted } from './server.ts';
import type { Transfer } from './transfer.ts';

/** Between rounds; also the least time that a round gives to a pass. */
const POLL_MS = 100;
const RECONNECT_MS = 500;
/** How long the cutover waits for a side that does not answer. Before it, there is no limit. */
const CUTOVER_PATIENCE_MS = 30_000;
/** The last has to find nothing to write. */
const CUTOVER_ROUNDS_MAX = 3;

interface Pass {
  readonly name: string;
  readonly tally: Tally;
  readonly batches: AsyncGenerator<[database: number, keys: string[]]>;
}

export class Follower {
  readonly #transfer: Transfer;
  readonly #copied: CopiedKeys;
  readonly #changes: Changes;
  readonly #mirror: Mirror;
  readonly #followed = new Tally();
  #pass: Pass | undefined;
  /** Set when the first copy is complete. */
  #stop: { readonly asked: boolean } | undefined;
  #targetInterruptions = 0;
  #targetEvictions: string | undefined;
  /** The changes that were reported before this moment are in the target. */
  #current_ms = performance.now();
  #reported_ms = performance.now();

  constructor(transfer: Transfer, scratch: ScratchMap) {
    this.#copied = new CopiedKeys(scratch);
    this.#transfer = transfer;
    this.#changes = new Changes(transfer.source, this.#copied);
    this.#mirror = new Mirror(transfer, this.#copied, this.#changes);
  }

  /** `listen` is called when the first copy is complete. Resolves with true when the target has every key. */
  async run(listen: () => { readonly asked: boolean }): Promise<boolean> {
    await this.#changes.catchUp();
    this.#targetEvictions = await this.#askEvictions();
    this.#pass = { name: 'copy', tally: new Tally(), batches: this.#batches(false) };
    await this.#persist(() => this.#rounds());
    const stop = listen();
    this.#stop = stop;
    this.#transfer.print(
      "Following changes. To switch over: stop the source's writes, press Ctrl-C, and wait for the check.",
    );
    while (!stop.asked) {
      await this.#persist(() => this.#rounds());
      if (!stop.asked) await pause(POLL_MS);
    }
    return this.#cutOver();
  }

  async close(): Promise<void> {
    this.#changes.close();
    await this.#copied.close();
  }

  async #cutOver(): Promise<boolean> {
    const { print } = this.#transfer;
    if (!this.#changes.isExact) this.#changes.missed('the source cannot confirm that it has named all changed keys');
    this.#mirror.areWritesStopped = true;
    const tally = new Tally();
    for (let round = 1; round <= CUTOVER_ROUNDS_MAX; round += 1) {
      const before = this.#mirror.changeCount;
      await this.#persist(() => this.#check(tally));
      if (round > 1 && this.#mirror.changeCount === before) {
        const hasRest = await this.#persist(() => this.#transfer.afterKeys());
        tally.report('check', print);
        return hasRest && tally.failed === 0;
      }
      // Gives a client that still writes the time to show.
      await pause(POLL_MS);
    }
    tally.report('check', print);
    print(
      'The source is still being written to, or the target does not keep its keys. Stop all clients, and import again.',
    );
    return false;
  }

  /** One round of the cutover. `tally` is left with the failures of this round. */
  async #check(tally: Tally): Promise<void> {
    await this.#countTarget();
    do {
      await this.#rounds(tally);
      [tally.failed, tally.failures.length] = [0, 0];
      for (const database of this.#transfer.databases) {
        for (const keys of batchesOf([...this.#mirror.unsettled(database)]))
          await this.#mirror.copy(database, keys, tally);
      }
    } while (this.#changes.gap !== undefined);
  }

  /** Nothing reports that the target was flushed, or has evicted keys. */
  async #countTarget(): Promise<void> {
    const evictions = await this.#askEvictions();
    if (evictions !== this.#targetEvictions) this.#changes.missed('the target has evicted keys');
    this.#targetEvictions = evictions;
    for (const database of this.#transfer.databases) {
      const { server, number } = this.#transfer.targetOf(database);
      if (Number(await server.ask(number, 'DBSIZE')) < this.#copied.livingIn(database))
        this.#changes.missed(`database ${number} of the target has lost keys`);
    }
  }

  async #askEvictions(): Promise<string | undefined> {
    const [info] = await this.#transfer.target.batch(ANY_DATABASE, [['INFO', 'stats']]);
    return /^evicted_keys:(\d+)/m.exec(String(info))?.[1];
  }

  /** Repeats `work` until no failure that may pass interrupts it. */
  async #persist<Result>(work: () => Promise<Result>): Promise<Result> {
    const began_ms = performance.now();
    let told_ms = Number.NEGATIVE_INFINITY;
    for (;;) {
      try {
        return await work();
      } catch (error) {
        if (!(error instanceof Interrupted)) throw error;
        const now_ms = performance.now();
        if (this.#stop?.asked && now_ms - Math.max(began_ms, this.#current_ms) > CUTOVER_PATIENCE_MS) throw error;
        this.#changes.missed('the import was interrupted');
        if (now_ms - told_ms > PROGRESS_MS) {
          told_ms = now_ms;
          this.#transfer.print(`waiting, lag ${this.#lag()}: ${error.message}`);
        }
        await pause(RECONNECT_MS);
      }
    }
  }

  /** At least one, and until no pass is due. */
  async #rounds(tally = this.#followed): Promise<void> {
    do {
      const began_ms = performance.now();
      const changed = await this.#learn();
      for (const database of this.#transfer.databases) {
        for (const keys of batchesOf(changed)) {
          await this.#mirror.copy(database, keys, tally, true);
          this.#progress();
        }
      }
      this.#changes.copied();
      this.#current_ms = began_ms;
      await this.#advancePass(Math.max(POLL_MS, performance.now() - began_ms));
      this.#progress();
    } while (this.#pass !== undefined || this.#changes.gap !== undefined);
  }

  /** Resolves with the keys that have changed, and begins the pass that is due. */
  async #learn(): Promise<string[]> {
    const { source, target } = this.#transfer;
    const changes = this.#changes;
    if (await source.discover()) changes.missed('slots of the source have moved', 'possible');
    await changes.catchUp();
    const changed = changes.take();
    // Afterwards, since those keys may be the first of their database.
    await this.#transfer.findDatabases();
    await target.ask(ANY_DATABASE, 'PING');
    if (target.interruptions !== this.#targetInterruptions) changes.missed('the target has missed a request');
    this.#targetInterruptions = target.interruptions;
    // The first copy is not begun anew: a large one might never end.
    if (changes.gap !== undefined && this.#pass?.name !== 'copy') this.#compareAgain();
    return changed;
  }

  #compareAgain(): void {
    if (this.#pass === undefined)
      this.#transfer.print(`Comparing all keys again, because ${this.#changes.gap}. A cutover has to wait for that.`);
    this.#changes.gap = undefined;
    this.#pass = { name: 'compare', tally: new Tally(), batches: this.#batches(true) };
  }

  async *#batches(withDeletions: boolean): Pass['batches'] {
    const { source, databases } = this.#transfer;
    await this.#transfer.findDatabases();
    for (const database of [...databases]) {
      for await (const page of source.keys(database)) for (const keys of batchesOf(page)) yield [database, keys];
      if (!withDeletions) continue;
      for (const page of this.#copied.pages(database)) {
        const keys = page.map(({ key }) => key);
        yield [database, await source.lacking(database, keys)];
      }
    }
  }

  async #advancePass(time_ms: number): Promise<void> {
    const pass = this.#pass;
    const end_ms = performance.now() + time_ms;
    while (pass !== undefined && performance.now() < end_ms) {
      const next = await pass.batches.next();
      if (next.done) {
        this.#pass = undefined;
        pass.tally.report(pass.name, this.#transfer.print);
        if (this.#stop?.asked === false && this.#changes.gap === undefined)
          this.#transfer.print('Ready to switch over.');
        return;
      }
      await this.#mirror.copy(...next.value, pass.tally);
    }
  }

  #progress(): void {
    if (performance.now() - this.#reported_ms < PROGRESS_MS) return;
    this.#reported_ms = performance.now();
    const { print } = this.#transfer;
    this.#pass?.tally.report(`${this.#pass.name}, so far`, print);
    if (this.#stop !== undefined) this.#followed.report(`follow, lag ${this.#lag()}`, print);
  }

  #lag(): string {
    return `${((performance.now() - this.#current_ms) / 1_000).toFixed(1)} s`;
  }
}
