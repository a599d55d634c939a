/** Has the cluster of a run follow the recording of another, by the shipped follower and commands, and promotes it under its faults. */

import { Follower } from '../../src/backup/standby/follower.ts';
import { follow, type Pacing, promote } from '../../src/backup/standby/promotion.ts';
import { StandbyLink } from '../../src/backup/standby/standby-link.ts';
import type { Prng } from '../../src/base/prng.ts';
import { isRetriable } from '../../src/cluster/backup/messages.ts';
import { slotRanges } from '../../src/cluster/routing/key-spaces.ts';
import { keysOf } from '../../src/cluster/standby/chunks.ts';
import type { RoutedOperation, SlotSpan } from '../../src/cluster/view.ts';
import { Outcome } from '../../src/tablet/operation.ts';
import type { NodeProcess } from '../cluster/machine.ts';
import type { SimWorld } from '../cluster/sim-world.ts';
import { ClientMachine } from '../doors/client-machine.ts';
import { StandbyOracle } from '../oracles/standby-oracle.ts';
import { Violation } from '../oracles/violation.ts';
import { applySizes } from '../swarm.ts';
import { EventKind } from '../world/scheduler.ts';
import { PairLoad } from './pair-load.ts';
import { Recording } from './recording.ts';
import { BUSY, SimFeed } from './sim-feed.ts';
import { SimLink } from './sim-link.ts';

const TARGET = '/target';
const FOLLOWER_LIFE_MS = 800;
const READ_MS = 10;
/** Of the reads, those that are made while nothing is being applied. */
const IDLE_READ_SHARE = 0.15;
const POLL_MS = 100;
/** Well within the minute that a promotion waits. */
const BUSY_MS = 10_000;
const FINISH_MS = 90_000;
/** The follower sleeps for so much of what it asks for, so that a short run has many steps. */
const SLEEP_SHARE = 0.3;

export class StandbyLoad {
  readonly #world: SimWorld;
  readonly #machine: ClientMachine;
  readonly #feed: SimFeed;
  readonly #oracle: StandbyOracle;
  readonly #pacing: Pacing;
  readonly #end = new AbortController();
  /** What the operator waits for. */
  #awaited = 'a restore point';

  /** Runs the primary. */
  constructor(world: SimWorld, prng: Prng) {
    const recording = new Recording(world, prng.fork());
    recording.run();
    applySizes(world.swarm);
    this.#world = world;
    this.#machine = new ClientMachine(world, prng);
    this.#feed = new SimFeed(recording, this.#machine);
    this.#feed.failingShare = prng.pick([0, 0, 0.02]);
    this.#oracle = new StandbyOracle(world, recording.world.raft, recording.seals);
    this.#pacing = {
      sleep: (delay_ms) => this.#sleep(delay_ms * SLEEP_SHARE),
      report: (line) => world.loggerFor(0).info({}, line),
    };
  }

  start(): void {
    for (const work of [this.#operate(), this.#replaceFollowers(), this.#readSections()]) this.#world.spawn(work);
  }

  /** When the faults have healed. */
  finish(): void {
    const { signal } = this.#end;
    this.#world.run(this.#world.scheduler.now_ms + FINISH_MS, () => signal.aborted);
    if (!signal.aborted)
      throw new Violation('standby-stuck', `waiting for ${this.#awaited}: ${JSON.stringify(this.#oracle.record)}`);
  }

  async #operate(): Promise<void> {
    const { swarm } = this.#world;
    const load = new PairLoad(this.#machine);
    const due = this.#sleep(swarm.faultsFrom_ms + swarm.safety_ms * (0.5 + 0.6 * this.#machine.prng.fraction()));
    if (swarm.pairRole === 'primary') {
      const writing = load.write(() => this.#oracle.record.phase === 'primary');
      await this.#sleep(2 * swarm.faultsFrom_ms);
      await this.#command((link) => follow(link, TARGET, this.#pacing));
      await writing;
    }
    this.#world.spawn(new PairLoad(this.#machine).read(() => !this.#end.signal.aborted));
    await due;
    while (this.#oracle.record.point === null) await this.#sleep(POLL_MS);
    this.#awaited = 'the promotion';
    await this.#promote();
    this.#awaited = 'writes';
    await load.write((hasSchema) => !hasSchema);
    await load.settle((text) => {
      this.#awaited = `the background, with ${text}`;
    });
    this.#end.abort();
  }

  async #promote(): Promise<void> {
    const { prng } = this.#machine;
    const feed = this.#feed;
    if (prng.chance(0.3)) feed.failingShare = 1;
    const request = { catchesUp: prng.chance(0.6), marks: true };
    if (prng.chance(0.3)) feed.busyUntil_ms = this.#world.scheduler.now_ms + BUSY_MS * SLEEP_SHARE;
    const saved = feed.saved.length - 1;
    const { point, promotion } = await this.#command((link) => promote(link, request, this.#pacing));
    if (promotion?.shortfall === BUSY)
      throw new Violation('standby-lost', 'it was promoted without waiting for a target that answered with errors');
    const isWhole = request.catchesUp && promotion?.shortfall === '' && feed.failingShare === 0;
    if (isWhole && Number(point?.seal) < saved)
      throw new Violation('standby-lost', `it was promoted at seal ${point?.seal} of ${saved}, and does not say so`);
    await this.#sleep(0);
    this.#oracle.check();
  }

  /** An operator runs a command again that has failed. */
  async #command<Result>(run: (link: StandbyLink) => Promise<Result>): Promise<Result> {
    for (;;) {
      try {
        return await run(new StandbyLink(this.#newLink()));
      } catch (error) {
        if (!isRetriable(error)) throw error;
      }
    }
  }

  /** One that is replaced dies, or stands still and then goes on for a while with what it knew. */
  async #replaceFollowers(): Promise<void> {
    const machine = this.#machine;
    const { signal } = this.#end;
    const settings = { ...this.#pacing, target: TARGET, delay_ms: 0, backupTo: null, signal };
    const open = async () => ({ feed: this.#feed });
    for (let life_ms = FOLLOWER_LIFE_MS; !signal.aborted; life_ms *= 1.1) {
      const link = this.#newLink();
      const chunkBytes = machine.prng.pick([1, 500, 100_000]);
      this.#world.spawn(new Follower({ ...settings, standby: new StandbyLink(link), open, chunkBytes }).run());
      await machine.pause(life_ms);
      const never = new Promise(() => undefined);
      link.awake = machine.prng.chance(0.4) ? never : machine.pause(machine.prng.pick([0, FOLLOWER_LIFE_MS]));
      void link.awake.then(async () => {
        await machine.pause(FOLLOWER_LIFE_MS / 2);
        link.awake = never;
      });
    }
  }

  async #readSections(): Promise<void> {
    const { prng } = this.#machine;
    const { scheduler, machines } = this.#world;
    while (!this.#end.signal.aborted) {
      await this.#machine.pause(READ_MS);
      const { point, phase, step } = this.#oracle.record;
      if (point === null || phase === 'primary' || !(step?.isStaged || prng.chance(IDLE_READ_SHARE))) continue;
      const section = prng.below(this.#oracle.sections.length);
      // The replicas of a former primary may still have its own data.
      const isStale = this.#world.swarm.pairRole === 'standby' && prng.chance(0.3);
      for (const { process } of machines) {
        if (!process?.alive || process.cluster.host === null) continue;
        const read = this.#readOf(process, section, isStale ? undefined : point.seal);
        scheduler.plan(0, EventKind.client, process.main, () => process.cluster.submit(read));
      }
    }
  }

  /** Without `applied` any replica may answer. */
  #readOf(process: NodeProcess, section: number, applied: string | undefined): RoutedOperation {
    const { slotFirst, slotLast } = this.#oracle.sections[section] as SlotSpan;
    const found: [string, Buffer][] = [];
    return {
      slot: slotFirst,
      staleRead: applied === undefined,
      execute: (transaction) => {
        found.length = 0;
        for (const { lo, hi } of slotRanges(slotFirst, slotLast, keysOf(transaction)))
          transaction.scan(lo, hi, false, (key, value) => found.push([key, Buffer.from(value)]) > 0);
      },
      complete: (outcome) => {
        this.#world.observe(process);
        if (outcome === Outcome.done && this.#oracle.record.phase !== 'primary')
          this.#oracle.checkRead(section, found, applied);
      },
      elsewhere: () => undefined,
    };
  }

  #newLink(): SimLink {
    return new SimLink(this.#machine, () => this.#oracle.check());
  }

  #sleep(delay_ms: number): Promise<void> {
    return new Promise((resolve) => this.#world.scheduler.plan(delay_ms, EventKind.client, null, resolve));
  }
}
