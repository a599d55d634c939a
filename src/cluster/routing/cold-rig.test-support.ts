/** Lets any read of a rig's tablets need the disk, also of what was just written, and any entry of a scan. */
import type { Timer } from '../../base/clock.ts';
import { Prng } from '../../base/prng.ts';
import type { ColdReads } from '../../storage/cold-reads.ts';
import type { RouterRig } from './router-rig.test-support.ts';

export class ColdRig implements ColdReads {
  misses = 0;
  stalls = 0;
  waits = 0;
  areLikely = true;
  /** The keys that the disk was asked for. */
  readonly asked = new Set<string>();
  isCold: (key: string) => boolean = () => false;
  /** Whether the disk takes one more turn. */
  isSlow: () => boolean = () => false;
  #interruption: Error | null = null;

  constructor(rig: RouterRig) {
    Object.assign(rig.host.store, { coldReads: this });
    for (const { overlay } of rig.stores.map(({ replica }) => replica)) {
      for (const name of ['getNewest', 'getApplied', 'scan', 'count', 'keyAt'] as const) {
        const read = overlay[name].bind(overlay) as (...given: unknown[]) => never;
        overlay[name] = (key: string, ...rest: unknown[]) => read(this.#touch(key), ...rest);
      }
      const scan = overlay.scan;
      overlay.scan = (lo, hi, reverse, newest, visit) =>
        scan(lo, hi, reverse, newest, (key, value) => visit(this.#touch(key), value));
      overlay.prefetch = (key) => this.prefetch(key);
    }
  }

  atRandom(seed: number, share: number): void {
    const prng = new Prng(seed);
    this.isCold = () => prng.chance(share);
    this.isSlow = () => prng.chance(0.3);
  }

  /** The disk does not answer for these keys until the result is called. */
  hold(isCold: (key: string) => boolean): () => void {
    this.isCold = isCold;
    this.isSlow = () => true;
    return () => {
      this.isCold = this.isSlow = () => false;
    };
  }

  interruptWith(error: Error | null): Error | null {
    const before = this.#interruption;
    this.#interruption = error;
    return before;
  }

  whenRead(resume: () => void): Timer {
    this.waits += 1;
    const wait = (): void => void setImmediate(() => (this.isSlow() ? wait() : resume()));
    wait();
    return { cancel: () => undefined };
  }

  prefetch(key: string): boolean {
    if (!this.isCold(key)) return true;
    this.misses += 1;
    this.asked.add(key);
    return false;
  }

  #touch(key: string): string {
    if (this.prefetch(key)) return key;
    if (this.#interruption !== null) throw this.#interruption;
    this.stalls += 1;
    return key;
  }
}
