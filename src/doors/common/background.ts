/**
 * The work that no client waits for, done by the leader of each tablet through the log like any write: what has expired, elements of
 * collections that are gone, dropped tables, new indexes. Reads are right without it; it gives back room.
 *
 * This file keeps a door's sweeps for the tablets that the node leads, and wakes them (docs/internals/background.md).
 */

import type { Job } from '../../base/scheduler.ts';
import type { TabletId, TabletView } from '../../cluster/view.ts';
import type { PhaseWatch } from './phase-watch.ts';
import { type BackgroundParts, REST_MS, type Sweep, SweepJob, type SweptTablet } from './sweep-job.ts';

export type { Sweep };

/** With its label in metrics, such as `redis_expiry`. Several sweeps of a tablet may have the same. */
export type NamedSweep = readonly [name: string, sweep: Sweep];

/** The slots that a sweep looks at: those of a tablet. */
export interface TabletRange {
  readonly slotFirst: number;
  readonly slotLast: number;
}

interface TabletJobs extends SweptTablet {
  readonly jobs: SweepJob[];
}

export abstract class Background {
  readonly #parts: BackgroundParts;
  readonly #phase: PhaseWatch;
  readonly #tablets = new Map<TabletId, TabletJobs>();
  readonly #review: Job = { name: 'leadership', run: () => this.#followView() };
  #upgradeFrom: number | undefined;
  #isStopped = false;

  constructor(parts: BackgroundParts, phase: PhaseWatch) {
    this.#phase = phase;
    this.#parts = parts;
  }

  /** The door's work on a tablet. Asked once for each, and again after a promotion. */
  protected abstract sweepsOf(tablet: TabletView): readonly NamedSweep[];

  start(): void {
    const { router, clock } = this.#parts;
    const viewChanged = (): void => {
      if (!this.#isStopped) router.scheduler.plan(this.#review, REST_MS);
    };
    router.watchTablets({ viewChanged, written: (tablet) => this.#written(tablet) });
    this.#phase.watch(() => {
      // On a standby the keys and the sections of a tablet change past its sweeps, so they are made anew.
      for (const tablet of this.#tablets.values()) setTerm(tablet, 0);
      this.#tablets.clear();
      viewChanged();
    });
    clock.watchJumps?.(() => this.wake());
    viewChanged();
  }

  stop(): void {
    this.#isStopped = true;
    this.#parts.router.scheduler.cancel(this.#review);
    for (const tablet of this.#tablets.values()) setTerm(tablet, 0);
  }

  /** Something has changed that may bring work, such as a schema or a setting. Left out: all tablets, all sweeps. */
  wake(only: { readonly tablet?: TabletId; readonly name?: string } = {}, delay_ms = REST_MS): void {
    for (const tablet of only.tablet === undefined ? this.#tablets.values() : [this.#tablets.get(only.tablet)]) {
      if (tablet === undefined || tablet.term === 0) continue;
      for (const job of tablet.jobs) if (job.name === (only.name ?? job.name)) job.wake(delay_ms);
    }
  }

  /** Runs every sweep without delay, also before `start`. */
  round(): void {
    this.#followView();
    this.wake({}, 0);
  }

  #written(id: TabletId): void {
    const tablet = this.#tablets.get(id);
    if (tablet === undefined || tablet.term === 0 || tablet.isWriteTold) return;
    tablet.isWriteTold = true;
    for (const job of tablet.jobs) job.written();
  }

  #followView(): void {
    if (this.#isStopped || this.#phase.isReadOnly) return;
    const { tablets, self, upgrade } = this.#parts.router.view();
    const leaders = new Map(tablets.map(({ id, leader }) => [id, leader]));
    for (const [id, tablet] of this.#tablets) {
      if (leaders.get(id) !== self) setTerm(tablet, 0);
      // It was split or merged.
      if (!leaders.has(id)) this.#tablets.delete(id);
    }
    for (const view of tablets) if (view.leader === self) setTerm(this.#jobsOf(view), view.term);
    if (upgrade?.from !== this.#upgradeFrom) this.wake();
    this.#upgradeFrom = upgrade?.from;
  }

  #jobsOf(view: TabletView): TabletJobs {
    let tablet = this.#tablets.get(view.id);
    if (tablet === undefined) {
      tablet = { id: view.id, term: 0, isWriteTold: false, jobs: [] };
      for (const [name, sweep] of this.sweepsOf(view)) tablet.jobs.push(new SweepJob(this.#parts, tablet, name, sweep));
      this.#tablets.set(view.id, tablet);
    }
    return tablet;
  }
}

function setTerm(tablet: TabletJobs, term: number): void {
  if (term === tablet.term) return;
  tablet.term = term;
  for (const job of tablet.jobs) {
    if (term === 0) job.suspend();
    else job.wake(0);
  }
}
