/**
 * The history of one node: a sample every ten seconds, kept in memory for a quarter of an hour; one for each minute, and the
 * events that it sees, kept in files for a week. Life: `start` once the data folder is the node's, `stop` before it is given up.
 */
import { join } from 'node:path';
import type { ClusterStatus } from '../../admin/cluster-status.ts';
import type { ClusterEvent, EventKind, History } from '../../admin/console-api.ts';
import type { Timer } from '../../base/clock.ts';
import { count, finite, listOf, recordOf, type Shape, type TypeOf, text } from '../../base/shape.ts';
import type { NodeId } from '../../cluster/view.ts';
import { askAll } from '../ask-all.ts';
import type { ConsoleNode } from '../console-node.ts';
import { refreshInterval_ms } from '../live-view.ts';
import { combine, countsBetween, type Reading, takeReading } from '../readings.ts';
import { DayFiles } from './day-files.ts';
import { comesInBursts, eventsBetween, mergeEvents, thinnedTo, withBurstsJoined } from './events.ts';
import {
  type FullReading,
  pointsOf,
  type Sample,
  Steps,
  sample,
  sampleBetween,
  takeFullReading,
  withPeaksOf,
} from './samples.ts';

const SAMPLE_MS = 10_000;
const SAMPLES_PER_MINUTE = 6;
const RECENT_MINUTES = 16;
const LOOK_MS = 500;
/** A node that starts hears of the others one by one, which is no news. Without a quorum it never gets to serve. */
const SETTLING_MS = 5_000;
/** A backup that follows the cluster makes a restore point every few seconds. */
const BACKUP_EVENT_MS = 3_600_000;
const POINTS_MAX = 180;
const EVENTS_MAX = 500;
const TIMEOUT_MS = 5_000;

/** Any kind: a later release may know more. */
const event = recordOf({ at_ms: finite, kind: text as Shape<EventKind>, subject: text, count });
const span = recordOf({ from_ms: count, to_ms: count, step_ms: count });
const ownHistory = recordOf({ steps: listOf(sample), events: listOf(event) });
const HISTORY = { name: 'console.history', argument: span, result: ownHistory };

export class Recorder {
  readonly #node: ConsoleNode;
  readonly #samples: DayFiles<Sample>;
  readonly #events: DayFiles<ClusterEvent>;
  #timers: Timer[] = [];
  /** Whole minutes that are in the files as well, then the minute that is not yet. */
  readonly #recent: Sample[] = [];
  #reading: FullReading;
  #minuteReading: FullReading;
  #startedAt_ms = 0;
  #seen: { readonly status: ClusterStatus; readonly version: string; readonly at_ms: number } | undefined;
  #lastBackup: { readonly time_ms: number; readonly chain: string } | undefined;

  constructor(node: ConsoleNode) {
    const folder = join(node.dataFolder, 'history');
    this.#node = node;
    this.#samples = new DayFiles(folder, 'samples', sample, node.logger);
    this.#events = new DayFiles(folder, 'events', event, node.logger, comesInBursts);
    this.#reading = this.#minuteReading = takeFullReading(node);
    node.cluster.rpc.serve(HISTORY, (asked) => (isSensible(asked) ? this.#ownHistory(asked) : null));
  }

  start(): void {
    const { clock } = this.#node.cluster;
    this.#startedAt_ms = clock.monotonic_ms();
    this.#timers = [clock.every(SAMPLE_MS, () => this.#takeSample()), clock.every(LOOK_MS, () => this.#look())];
  }

  async stop(): Promise<void> {
    const timers = this.#timers.splice(0);
    for (const timer of timers) timer.cancel();
    if (timers.length > 0 && this.#seen !== undefined) this.#endMinute(takeFullReading(this.#node));
    await Promise.all([this.#samples.flush(), this.#events.flush()]);
  }

  /** With the requests of about the last minute: at a low rate, most seconds have no Redis command that was timed. */
  liveReading(): Reading {
    const reading = takeReading(this.#node);
    const lastMinute = this.#recent
      .slice(1 - SAMPLES_PER_MINUTE)
      .reduce((sum, { doors }) => combine(sum, doors, 1), countsBetween(this.#reading, reading));
    return { ...reading, lastMinute };
  }

  /** Of the whole cluster, or of one node. All are asked even then: it is the others that record a node's death. */
  async gather(span_ms: number, only?: NodeId): Promise<History> {
    const { cluster } = this.#node;
    const step_ms = SAMPLE_MS * Math.ceil(span_ms / POINTS_MAX / SAMPLE_MS);
    const to_ms = Math.ceil(cluster.clock.wall_ms());
    const from_ms = Math.floor((to_ms - span_ms) / step_ms) * step_ms;
    const { answers, missing } = await askAll(cluster, HISTORY, { from_ms, to_ms, step_ms }, TIMEOUT_MS);
    const onlyName = cluster.view().nodes.find(({ id }) => id === only)?.name;
    // The subject of a new primary may be followed by its group.
    const isWanted = (subject: string): boolean =>
      only === undefined || subject === onlyName || subject.startsWith(`${onlyName} (`);
    const steps = answers
      .filter(({ name }) => isWanted(name))
      .flatMap(({ name, result }) => result.steps.map((step) => ({ ...step, node: name })));
    const all = mergeEvents(new Map(answers.map(({ name, result }) => [name, result.events])));
    const events = thinnedTo(
      EVENTS_MAX,
      all.filter(({ subject }) => isWanted(subject)),
    );
    return { from_ms, to_ms, step_ms, points: pointsOf(steps), events, missing: missing.filter(isWanted) };
  }

  async #ownHistory({ from_ms, to_ms, step_ms }: TypeOf<typeof span>): Promise<TypeOf<typeof ownHistory>> {
    const steps = new Steps(from_ms, to_ms, step_ms);
    const recent = [...this.#recent, sampleBetween(this.#reading, takeFullReading(this.#node), this.#now_ms)];
    const recentSince_ms = recent[0]?.at_ms ?? to_ms;
    for (const each of recent) steps.add(each);
    if (from_ms < recentSince_ms) {
      await this.#samples.read(from_ms, to_ms, (stored) => {
        // By its middle, since the ends of two samples of the same time differ by rounding.
        if (stored.at_ms + stored.span_ms / 2 < recentSince_ms) steps.add(stored);
      });
    }
    const events: ClusterEvent[] = [];
    await this.#events.read(from_ms, to_ms, (stored) => {
      if (stored.at_ms >= from_ms) events.push(stored);
    });
    return { steps: steps.samples, events: thinnedTo(EVENTS_MAX, withBurstsJoined(events).reverse()) };
  }

  get #now_ms(): number {
    return Math.floor(this.#node.cluster.clock.wall_ms());
  }

  #takeSample(): void {
    const reading = takeFullReading(this.#node);
    const taken = sampleBetween(this.#reading, reading, this.#now_ms);
    this.#reading = reading;
    if (this.#recent.push(taken) % SAMPLES_PER_MINUTE === 0) this.#endMinute(reading);
    const refused = taken.doors.reduce((sum, { failed }) => sum + failed, 0);
    if (refused > 0 && this.#seen !== undefined) this.#note('refused', this.#seen.status, refused);
  }

  #endMinute(reading: FullReading): void {
    const minute = sampleBetween(this.#minuteReading, reading, this.#now_ms);
    const parts = this.#recent.filter(({ at_ms, span_ms }) => at_ms + span_ms / 2 > minute.at_ms);
    // The folder of a node that has no cluster yet stays as it is: a backup or a copy may be put there.
    if (this.#seen !== undefined) this.#samples.append(withPeaksOf(parts, minute));
    this.#minuteReading = reading;
    if (this.#recent.length > RECENT_MINUTES * SAMPLES_PER_MINUTE) this.#recent.splice(0, SAMPLES_PER_MINUTE);
  }

  /** A status takes time in a large cluster, so it is made when there is a sign of news, and now and then for news without one. */
  #look(): void {
    const { cluster } = this.#node;
    const now_ms = cluster.clock.monotonic_ms();
    const { version: viewVersion, nodes, tablets } = cluster.view();
    const version = `${viewVersion} ${this.#node.postgresEpoch()}`;
    const seen = this.#seen;
    const isSettled = this.#node.hasStarted() || now_ms - this.#startedAt_ms > SETTLING_MS;
    if (tablets.length === 0 || !isSettled) return;
    const interval_ms = refreshInterval_ms(nodes.length, tablets.length) * (version === seen?.version ? 10 : 0.25);
    if (seen !== undefined && now_ms - seen.at_ms < interval_ms) return;
    const status = this.#node.status();
    this.#seen = { status, version, at_ms: now_ms };
    if (seen === undefined) {
      this.#note('started', status);
      this.#lastBackup = cluster.backup.lastSeal;
      return;
    }
    for (const each of eventsBetween(seen.status, status, this.#now_ms)) this.#events.append(each);
    this.#lookForBackup();
  }

  #lookForBackup(): void {
    const seal = this.#node.cluster.backup.lastSeal;
    const last = this.#lastBackup;
    if (seal === undefined || (seal.chain === last?.chain && seal.time_ms - last.time_ms < BACKUP_EVENT_MS)) return;
    this.#lastBackup = seal;
    this.#events.append({ at_ms: seal.time_ms, kind: 'backup', subject: '', count: 1 });
  }

  /** An event about this node. */
  #note(kind: EventKind, { nodes, self }: ClusterStatus, count = 1): void {
    const subject = nodes.find(({ id }) => id === self)?.name ?? '';
    this.#events.append({ at_ms: this.#now_ms, kind, subject, count });
  }
}

/** The latest time that a `Date` can hold is 8.64e15. */
function isSensible({ from_ms, to_ms, step_ms }: TypeOf<typeof span>): boolean {
  return step_ms > 0 && to_ms < 8e15 && from_ms <= to_ms && (to_ms - from_ms) / step_ms <= 2 * POINTS_MAX;
}
