/** Tells the cluster how a continuous backup is doing (cluster/backup/schedules.ts), and asks what its target has to hold. */
import { describeError, ERRORS } from '../base/errors.ts';
import type { Asker } from '../cluster/backup/messages.ts';
import type { Failure, History, Schedule, ScheduleNote, TargetName } from '../cluster/backup/schedules.ts';
import { METADATA_TABLET } from '../cluster/metadata/metadata.ts';

export class ScheduleNotes {
  readonly schedule: Schedule;
  readonly #cluster: Asker;
  readonly #underWay = new Set<string>();
  /** For a cluster that keeps no records. */

  constructor(cluster: Asker, schedule: Schedule) {
    this.#cluster = cluster;
    this.schedule = schedule;
  }

  /** Never rejects: no backup fails for want of a note, and the cluster notices a silent one by the time. */
  async note(event: ScheduleNote['event'], failure?: Failure): Promise<void> {
    const kind = `${event} ${failure?.code}`;
    if (this.#underWay.has(kind)) return;
    this.#underWay.add(kind);
    const note: ScheduleNote = { schedule: this.schedule, event, failure };
    await this.#cluster
      .ask('schedule-note', note, { leaderOf: METADATA_TABLET, isOneAttempt: true })
      .catch(() => undefined);
    this.#underWay.delete(kind);
  }

  history(): Promise<History> {
    return askHistory(this.#cluster, this.schedule);
  }
}

/** What a continuous backup has stored in that target. */
export async function askHistory(cluster: Asker, name: TargetName): Promise<History> {
  return (await cluster.ask<History>('schedule-history', name, { leaderOf: METADATA_TABLET })).result;
}

export function failureOf(error: unknown): Failure {
  const described = describeError(error);
  return { ...described, isLasting: !ERRORS[described.code].retriable };
}
