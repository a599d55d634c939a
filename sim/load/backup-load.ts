/** A continuous backup through any node, by the code of the command. Its stream is restored as it comes, and every seal is checked. */

import { Capture } from '../../src/backup/capture.ts';
import type { Prng } from '../../src/base/prng.ts';
import {
  type Answer,
  type Asker,
  type AskOptions,
  isRetriable,
  NO_DATA,
  unavailable,
} from '../../src/cluster/backup/messages.ts';
import { writeBatchesOf } from '../../src/cluster/backup/stream.ts';
import type { BaseRequest } from '../../src/cluster/backup/tablet-reads.ts';
import type { Cluster } from '../../src/cluster/cluster.ts';
import { delay } from '../../src/cluster/metadata/group.ts';
import { FIRST_DATA_TABLET } from '../../src/cluster/metadata/metadata.ts';
import { slotsOf } from '../../src/cluster/placement/spread.ts';
import type { ByteKey } from '../../src/storage/ordered-store.ts';
import type { SimWorld } from '../cluster/sim-world.ts';
import { focusNameOf } from '../focus.ts';
import { checkSeal } from '../oracles/one-moment.ts';
import { TabletModel } from '../oracles/tablet-model.ts';
import { Violation } from '../oracles/violation.ts';
import { EventKind } from '../world/scheduler.ts';
import { askNode } from './ask-node.ts';

const PAUSE_MS_MAX = 60;
const LATE_HOLD_SHARE = 0.3;
const LATE_HOLD_MS_MAX = 100;
/** Of the seals, so many are followed by a new full backup. */
const NEW_CHAIN_SHARE = 0.05;

/** A share of the seeds of every focus, and half of those in which the tablets change most. */
export function hasBackup(seed: number): boolean {
  if (['standby', 'bases'].includes(focusNameOf(seed))) return false;
  return seed % 11 === 2 || (seed % 2 === 0 && focusNameOf(seed) === 'reshapes');
}

export interface BackupRecorder {
  written(records: Buffer): void;
  sealed(capture: Capture, time_ms: number): void;
}

export class BackupLoad implements Asker {
  /** Tablets that a seal has without a base of their own, and logs that were gone although they were claimed. */
  readonly counts = { followedSuccessors: 0, lostLogs: 0 };
  readonly #followed = new Set<number>();
  readonly #copied = new Set<number>();
  readonly #world: SimWorld;
  readonly #prng: Prng;
  readonly #recorder: BackupRecorder | undefined;
  /** Then the log is often gone before it is read, and tablets are copied again. */
  readonly #losesClaims: boolean;
  readonly #restored = new TabletModel(() => undefined);

  constructor(world: SimWorld, prng: Prng, recorder?: BackupRecorder) {
    this.#recorder = recorder;
    this.#world = world;
    this.#prng = prng;
    this.#losesClaims = prng.chance(0.3);
  }

  start(): void {
    this.#run().catch((error: Error) =>
      this.#world.fail(
        error instanceof Violation ? error.rule : 'backup-failed',
        error.message.replace(/^[a-z-]+: /, ''),
      ),
    );
  }

  ask<Result>(name: string, args: unknown, options?: AskOptions): Promise<Answer<Result>> {
    const { scheduler, machines } = this.#world;
    const { process } = this.#prng.pick(machines);
    if (!process?.alive || process.cluster.host === null) return Promise.reject(unavailable('the node is down'));
    if (name === 'keep' && this.#losesClaims) return Promise.resolve({ result: null as Result, data: NO_DATA });
    if (name === 'base') this.#copied.add((args as BaseRequest).tablet);
    this.#delayHolds(process.cluster);
    return askNode(scheduler, process, [name, args, options]);
  }

  /** Links alone rarely differ so much that a client can finish one write and send the next between two holds. */
  #delayHolds({ backup, clock }: Cluster): void {
    if (Object.hasOwn(backup, 'ask')) return;
    const ask = backup.ask.bind(backup);
    backup.ask = async (name, args, options) => {
      if (name === 'hold' && this.#prng.chance(LATE_HOLD_SHARE))
        await delay(clock, this.#prng.fraction() * LATE_HOLD_MS_MAX);
      return ask(name, args, options);
    };
  }

  async #run(): Promise<void> {
    const world = this.#world;
    let capture = this.#newCapture();
    while (!world.loadIsOver) {
      await this.#rest();
      try {
        await capture.copy();
        await capture.follow();
        const asked = world.scheduler.stamp();
        const moment = await capture.seal({ hold_ms: this.#prng.pick([15, 100]) });
        if (moment === null) continue;
        // The other oracles see a commit after the event in which it happens.
        await this.#rest();
        checkSeal(world, this.#restored, moment.cuts, asked);
        this.#recorder?.sealed(capture, moment.time_ms);
        for (const { tablet } of moment.cuts) if (!this.#copied.has(tablet)) this.#followed.add(tablet);
        this.counts.followedSuccessors = this.#followed.size;
        if (this.#prng.chance(NEW_CHAIN_SHARE)) capture = this.#newCapture();
      } catch (error) {
        if (!isRetriable(error)) throw error;
      }
    }
  }

  #rest(): Promise<void> {
    return new Promise((resolve) => {
      this.#world.scheduler.plan(this.#prng.fraction() * PAUSE_MS_MAX, EventKind.client, null, resolve);
    });
  }

  #newCapture(): Capture {
    const { tablets: count } = this.#world.swarm;
    const tablets = Array.from({ length: count }, (_, i) => ({ id: FIRST_DATA_TABLET + i, ...slotsOf(i, count) }));
    const restored = this.#restored;
    const firstKey = (lo: ByteKey, hi: ByteKey) =>
      [...restored.values.keys()].sort().find((key) => lo <= key && key < hi);
    const write = async (records: Buffer): Promise<void> => {
      this.#recorder?.written(records);
      for (const data of writeBatchesOf(records, { firstKey }))
        restored.apply(restored.hashes.length, { term: 0, type: 0, hash: 0, data });
    };
    return new Capture({
      cluster: this,
      name: 'simulated',
      tablets,
      findTablets: async () => {
        const known = this.#prng.pick(this.#world.machines).process?.cluster.view().tablets ?? [];
        return known.length > 0 ? known : tablets;
      },
      positions: [],
      write,
      fellBehind: () => {
        if (!this.#losesClaims) this.counts.lostLogs += 1;
      },
    });
  }
}
