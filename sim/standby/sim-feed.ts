/** The target as the standby sees it: each seal of the recording appears at its time, and only the newest chain is sure to be kept. */
import { ErrorAnswer } from '../../src/backup/repository/target.ts';
import type { ObjectRef, Seal } from '../../src/backup/repository/types.ts';
import type { Feed, Promotion, Stretch } from '../../src/backup/standby/parts.ts';
import { unavailable } from '../../src/cluster/backup/messages.ts';
import type { ClientMachine } from '../doors/client-machine.ts';
import type { Recording } from './recording.ts';

export const BUSY = 'the target is busy';
const LATENCY_MS = 5;
const STRETCH_SEALS_MAX = 12;

export class SimFeed implements Feed {
  /** Of its requests. With 1 it is gone. */
  failingShare = 0;
  /** Until then it answers every request with an error. */
  busyUntil_ms = 0;
  readonly #recording: Recording;
  readonly #machine: ClientMachine;
  #mark: (Promotion & { readonly at_ms: number }) | null = null;

  constructor(recording: Recording, machine: ClientMachine) {
    this.#recording = recording;
    this.#machine = machine;
  }

  /** A primary saves nothing after the mark. */
  get saved(): readonly Seal[] {
    const end_ms = this.#mark?.at_ms ?? this.#machine.world.scheduler.now_ms;
    return this.#recording.seals.filter(({ at_ms }) => at_ms <= end_ms);
  }

  async next(after: string | null): Promise<Stretch | null> {
    await this.#request();
    const { saved } = this;
    const newest = saved.at(-1);
    if (newest === undefined || newest.name === after) return null;
    const later = after === null ? [] : this.#inChainOf(after).filter(({ name }) => Number(name) > Number(after));
    if (later.length === 0) return { isCopy: true, seals: this.#inChainOf(newest.name) };
    return { isCopy: false, seals: later.slice(0, 1 + this.#machine.prng.below(STRETCH_SEALS_MAX)) };
  }

  async again(after: string | null, last: string): Promise<Stretch | null> {
    await this.#request();
    const chain = this.#inChainOf(last);
    if (chain.at(-1) !== this.saved.at(-1) && this.#machine.prng.chance(0.5)) return null;
    const seals = chain.filter(({ name }) => Number(after ?? -1) < Number(name) && Number(name) <= Number(last));
    return { isCopy: after === null, seals };
  }

  async get({ name }: ObjectRef): Promise<Buffer> {
    await this.#request();
    return Buffer.from(this.#recording.objects[Number(name)] as Buffer);
  }

  claim(): Promise<void> {
    return Promise.resolve();
  }

  async markPromoted(promotion: Promotion): Promise<void> {
    await this.#request();
    this.#mark ??= { ...promotion, at_ms: this.#machine.world.scheduler.now_ms };
  }

  async promotion(): Promise<Promotion | null> {
    await this.#request();
    return this.#mark;
  }

  #inChainOf(seal: string): Seal[] {
    return this.saved.filter(({ chain }) => chain === this.#recording.seals[Number(seal)]?.chain);
  }

  async #request(): Promise<void> {
    await this.#machine.pause(LATENCY_MS);
    if (this.#machine.world.scheduler.now_ms < this.busyUntil_ms)
      throw new ErrorAnswer('BACKUP_TARGET_REFUSED', BUSY, '');
    if (this.#machine.prng.chance(this.failingShare)) throw unavailable('the target does not answer');
  }
}
