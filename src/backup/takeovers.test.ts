/**
 * Backup commands, pruning and restores on one target, under seeded stalls, crashes, takeovers and clock jumps. One command runs at a
 * time, until it ends or stalls in a request, so a seed repeats. `BACKUP_SEEDS=N` tries more of them.
 */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { afterEach, expect, test, vi } from 'vitest';
import { FolkmootError } from '../base/errors.ts';
import { Prng } from '../base/prng.ts';
import { NO_DATA } from '../cluster/backup/messages.ts';
import { METADATA_TABLET } from '../cluster/metadata/metadata.ts';
import { backUp } from './backup.ts';
import type { ClusterLink } from './cluster-link.ts';
import { objectsOf, repositoryOn } from './repository/repository.ts';
import { parseRetention } from './repository/retention.ts';
import type { Target } from './repository/target.ts';
import type { Repository, Seal, SealRef } from './repository/types.ts';

const SEEDS = Number(process.env['BACKUP_SEEDS'] ?? 100);
const STEPS = 16;
const DAY_MS = 86_400_000;
const TABLET = { id: 2, slotFirst: 0, slotLast: 9 };
const RULES = ['within=0,last=1', 'within=0,last=1', 'last=2', 'within=0,daily=2', 'all'];
const CLOCK_ERRORS_MS = [3_650 * DAY_MS, 2 * DAY_MS, 30_000, -30_000, -2 * DAY_MS, -3_650 * DAY_MS];
/** Where a command stalls: at some request that begins so. */
const STALLS = [
  '',
  '',
  'write seals/',
  'write progress',
  'write writer',
  'write chains',
  'read progress',
  'list seals',
  'list data',
  'remove data/',
  'remove seals/',
];

afterEach(() => void vi.useRealTimers());

function memoryTarget(
  files: Map<string, Buffer>,
  through = async <T>(_request: string, work: () => T): Promise<T> => work(),
): Target {
  const below = (folder: string) => [...files].filter(([name]) => name.startsWith(`${folder}/`));
  return {
    location: 'memory',
    write: (name, bytes) => through(`write ${name}`, () => void files.set(name, bytes)),
    read: (name) => through(`read ${name}`, () => files.get(name) ?? null),
    list: (folder) =>
      through(`list ${folder}`, () => new Map(below(folder).map(([name, { length }]) => [name, length]))),
    names: (folder, after, count_max) =>
      through(`list ${folder}`, () => {
        const names = new Set(below(folder).flatMap(([name]) => name.slice(folder.length + 1).split('/', 1)));
        return [...names]
          .filter((name) => name > after)
          .sort()
          .slice(0, count_max);
      }),
    remove: (name) => through(`remove ${name}`, () => void files.delete(name)),
    makeFolder: async () => undefined,
  };
}

interface Stall {
  readonly at: string;
  /** So many such requests pass before. */
  skips: number;
  /** The request takes effect at once, and only its answer is late. */
  readonly isDone: boolean;
}

/** A process, whose requests to the target can be held up. */
class Command {
  readonly target: Target;
  hasEnded = false;
  #stall: Stall | null = null;
  #gate: Promise<void> | null = null;
  #open = (): void => undefined;
  #onRest = (): void => undefined;
  #isKilled = false;
  #ended: Promise<unknown> = Promise.resolve();

  constructor(files: Map<string, Buffer>) {
    this.target = memoryTarget(files, (request, work) => this.#through(request, work));
  }

  /** Like `resume`, it resolves when the command has ended or stalls. */
  async start(stall: Stall | null, work: () => Promise<void>): Promise<void> {
    const rest = this.resume(stall);
    this.#ended = work()
      .catch((error) => (this.#isKilled || error instanceof FolkmootError ? undefined : error))
      .finally(() => {
        this.hasEnded = true;
        this.#onRest();
      });
    await rest;
  }

  async resume(stall: Stall | null): Promise<void> {
    const rest = new Promise<void>((resolve) => (this.#onRest = resolve));
    this.#stall = stall;
    this.#gate = null;
    this.#open();
    await rest;
    await nextTurn();
    if (this.hasEnded) expect(await this.#ended).toBeUndefined();
  }

  kill(): Promise<void> {
    this.#isKilled = true;
    return this.resume(null);
  }

  async #through<T>(request: string, work: () => T): Promise<T> {
    const stall = this.#stall;
    const stallsHere = this.#gate === null && stall !== null && request.startsWith(stall.at) && stall.skips-- === 0;
    if (stallsHere) {
      this.#gate = new Promise((resolve) => (this.#open = resolve));
      this.#onRest();
    }
    const early = stallsHere && stall.isDone ? { result: work() } : null;
    await this.#gate;
    if (this.#isKilled) throw new Error('killed');
    return early === null ? work() : early.result;
  }
}

class World {
  readonly files = new Map<string, Buffer>();
  readonly random: Prng;
  readonly story: string[] = [];
  commands: Command[] = [];
  /** The cluster's moments are numbered. A seal carries that number as its `pause_ms`. */
  moments = 0;
  /** The newest moment that a command has reported as saved. */
  saved = 0;
  #true_ms = Date.parse('2026-01-01T00:00Z');
  readonly #clusterVersion: number;
  #clusterError_ms = 0;
  #commandError_ms = 0;

  constructor(seed: number) {
    this.random = new Prng(seed);
    this.#clusterVersion = 4 + (seed % 2);
  }

  pick<T>(choices: readonly T[]): T {
    return choices[this.random.below(choices.length)] as T;
  }

  /** Mostly for longer than a lease. */
  passTime(): void {
    this.#true_ms += this.pick([1_000, 60_000, 60_000, 60_000, DAY_MS]);
    if (this.random.below(3) === 0) this.#clusterError_ms = this.pick([0, 0, this.pick(CLOCK_ERRORS_MS)]);
    if (this.random.below(3) === 0)
      this.#commandError_ms = this.pick([0, 0, this.#clusterError_ms, this.pick(CLOCK_ERRORS_MS)]);
    vi.setSystemTime(this.#true_ms + this.#commandError_ms);
  }

  stall(): Stall | null {
    if (this.random.below(4) === 0) return null;
    const at = this.pick(STALLS);
    const stall = { at, skips: this.random.below(at === '' ? 50 : 2), isDone: this.random.below(2) === 0 };
    this.story.push(`  stalls at ${JSON.stringify(stall)}`);
    return stall;
  }

  start(what: string, stall: () => Stall | null, work: (target: Target) => Promise<void>): Promise<void> {
    const command = new Command(this.files);
    this.story.push(`${this.commands.push(command)} starts: ${what}`);
    return command.start(stall(), () => work(command.target));
  }

  link(): ClusterLink {
    const cutOf = (tablet: number) => ({ tablet, term: 1, index: 1 });
    const answers: Record<string, (args: never) => unknown> = {
      base: ({ tablet }) => ({ start: cutOf(tablet), next: null }),
      logs: (wanted: { after: unknown }[]) => wanted.map(({ after }) => ({ last: after })),
      standing: () => ({ generation: 0 }),
      seal: () => ({
        time_ms: ++this.#true_ms + this.#clusterError_ms,
        pause_ms: ++this.moments,
        cuts: [METADATA_TABLET, TABLET.id].map(cutOf),
        mark: null,
      }),
    };
    const ask = async (name: string, args: never) => ({ result: answers[name]?.(args), data: NO_DATA });
    return {
      clusterId: 'one',
      clusterVersion: this.#clusterVersion,
      tablets: [TABLET],
      ask,
      refresh: async () => {},
    } as never;
  }

  /** A continuous one ends after three restore points, or at its first failure. */
  async backUp(target: Target, rule: string, follows: boolean): Promise<void> {
    const stop = new AbortController();
    let left = 3;
    await backUp({
      link: this.link(),
      repository: await repositoryOn(target, undefined, { create: true }),
      retention: parseRetention(rule),
      follow: follows ? { seal_ms: 0, full_ms: 20 * DAY_MS } : undefined,
      signal: stop.signal,
      onFailure: () => stop.abort(),
      report: (line) => {
        const moment = /^saved .* held for (\d+)/.exec(line)?.[1];
        if (moment === undefined) return;
        this.saved = Math.max(this.saved, Number(moment));
        if (--left === 0) stop.abort();
      },
    });
  }

  /** Leaves what a full backup leaves that is interrupted after it has saved its progress. */
  async copyHalf(target: Target): Promise<void> {
    const repository = await repositoryOn(target, undefined, { create: true });
    const writer = await repository.openWriter('one');
    try {
      const chain = writer.newChain(Date.now());
      const objects = [await repository.put(chain, 'tablets', Buffer.from('half'))];
      await writer.saveProgress(chain, { objects, detail: { version: 1, tablets: [TABLET], positions: [] } });
    } finally {
      await writer.close();
    }
  }

  /** It may fail, but never gives less than was saved before it began. */
  async restore(target: Target): Promise<void> {
    const { saved } = this;
    const repository = await repositoryOn(target, undefined, {});
    const ref = await repository.findSeal();
    const seal = await repository.whileReading(ref.chain, () => readWhole(repository, ref));
    expect(seal.pause_ms, 'the moment of a restore').toBeGreaterThanOrEqual(saved);
  }

  async checkNothingIsLost(): Promise<void> {
    if (this.saved === 0) return;
    const repository = await repositoryOn(memoryTarget(this.files), undefined, {});
    const seals = await repository.seals();
    expect(await repository.findSeal(), 'the newest seal').toEqual(seals.at(-1));
    // Only a seal that nobody was told of may be newer and not whole.
    for (const ref of seals.reverse()) {
      const seal = await readWhole(repository, ref).catch(() => null);
      if (seal !== null) return expect(seal.pause_ms, 'the newest whole moment').toBeGreaterThanOrEqual(this.saved);
    }
    expect.fail('no backup is whole');
  }
}

async function readWhole(repository: Repository, ref: SealRef): Promise<Seal> {
  const lineage = await repository.lineage(ref);
  for (const object of lineage.flatMap(objectsOf)) await repository.get(object);
  return lineage.at(-1) as Seal;
}

async function step(world: World): Promise<void> {
  const stalled = world.commands.filter(({ hasEnded }) => !hasEnded);
  const stall = () => world.stall();
  const choice = world.pick([
    'single',
    'single',
    'follow',
    'follow',
    'half',
    'restore',
    'resume',
    'resume',
    'resume',
    'kill',
  ]);
  if (choice === 'half') return world.start(choice, stall, (target) => world.copyHalf(target));
  if (choice === 'restore') return world.start(choice, stall, (target) => world.restore(target));
  if (stalled.length > 0 && (choice === 'resume' || choice === 'kill')) {
    const command = world.pick(stalled);
    world.story.push(`${world.commands.indexOf(command) + 1}: ${choice}`);
    return choice === 'kill' ? command.kill() : command.resume(world.random.below(2) === 0 ? stall() : null);
  }
  const [rule, follows] = [world.pick(RULES), choice === 'follow'];
  return world.start(`${follows ? 'follow' : 'single'} ${rule}`, stall, (target) =>
    world.backUp(target, rule, follows),
  );
}

test('what was reported as saved stays whole, and a restore takes the newest', async () => {
  vi.useFakeTimers({ toFake: ['Date'] });
  for (let seed = 1; seed <= SEEDS; seed++) {
    const world = new World(seed);
    try {
      for (let count = 0; count < STEPS; count++) {
        world.passTime();
        await step(world);
        await world.checkNothingIsLost();
      }
      for (const command of world.commands.filter(({ hasEnded }) => !hasEnded)) {
        await command.resume(null);
        await world.checkNothingIsLost();
      }
      // Whatever was left behind, the next backup works.
      world.files.delete('writer');
      await world.backUp(memoryTarget(world.files), 'within=0', false);
      expect(world.saved).toBe(world.moments);
      await world.restore(memoryTarget(world.files));
    } catch (cause) {
      throw new Error(`seed ${seed}: ${(cause as Error).message}\n${world.story.join('\n')}`, { cause });
    }
  }
});

test('progress that has outlived its objects is not resumed', async () => {
  const world = new World(1);
  const target = memoryTarget(world.files);
  await world.copyHalf(target);
  for (const name of (await target.list('data')).keys()) await target.remove(name);
  await world.backUp(target, 'all', false);
  await world.restore(target);
});
