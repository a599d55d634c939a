import { type Asker, NO_DATA } from '../../cluster/backup/messages.ts';
import type { StandbyRecord, Step } from '../../cluster/catalog/standby-record.ts';
import { METADATA_TABLET } from '../../cluster/metadata/metadata.ts';
import type { StageRequest } from '../../cluster/standby/all-sections.ts';
import type { FollowerNote } from '../../cluster/standby/standby-health.ts';
import type { EarlyApply, StandbyState, StateRequest } from '../../cluster/standby/standby-service.ts';
import type { Survey, SurveyRequest } from '../../cluster/standby/survey.ts';
import type { Change } from '../../cluster/standby/transitions.ts';
import type { Activity } from './activity.ts';
import type { SqlRole } from './parts.ts';

export type Sleep = (delay_ms: number) => Promise<void>;

const COMMANDS: readonly Change['type'][] = ['request-promotion', 'demoting', 'follow'];

export class StandbyLink {
  readonly clusterId: string;
  readonly #cluster: Asker;
  readonly #sql: SqlRole | undefined;

  /** `cluster` asks again for a while after an error that may pass. */
  constructor(cluster: Asker & { readonly clusterId: string }, sql?: SqlRole) {
    this.clusterId = cluster.clusterId;
    this.#cluster = cluster;
    this.#sql = sql;
  }

  state(): Promise<StandbyState> {
    return this.#ask('standby-state', null);
  }

  /** Answers also while some node cannot be told of the last change. */
  peek(): Promise<StandbyState> {
    return this.#ask('standby-state', { isPeek: true } satisfies StateRequest);
  }

  async survey(request: SurveyRequest): Promise<Survey> {
    return (await this.#cluster.ask<Survey>('standby-survey', request)).result;
  }

  /** Resolves with the record afterwards, also if the change did not apply to it. */
  change(change: Change): Promise<StandbyRecord> {
    return this.#ask(COMMANDS.includes(change.type) ? 'standby-command' : 'standby-change', change);
  }

  note(note: FollowerNote): Promise<void> {
    return this.#ask('standby-note', note);
  }

  /** False when the step is no longer being staged. */
  stage(request: StageRequest, data: Buffer): Promise<boolean> {
    return this.#ask('standby-stage', request, data);
  }

  async applyChunks({ number }: Step, activity?: Activity): Promise<void> {
    do activity?.awaits('apply-tablets');
    while (await this.#ask<boolean>('standby-apply', number));
  }

  /** Of a first copy that takes files. */
  async applyEarly(request: EarlyApply): Promise<void> {
    while (await this.#ask<boolean>('standby-apply-early', request));
  }

  /** Of a staged step. SQL goes first, since reads of tablets may wait from their first chunk until the end. */
  async finish(step: Step, activity?: Activity): Promise<StandbyRecord> {
    activity?.awaits('apply-sql');
    await this.#sql?.apply(step, (reason) => activity?.explain(reason));
    await this.applyChunks(step, activity);
    activity?.awaits('cluster');
    return this.change({ type: 'finish', steps: step.number });
  }

  async checkWhole(): Promise<void> {
    await this.#sql?.checkWhole();
  }

  /** From the phase `promoting` on. */
  async completePromotion(begun: StandbyRecord, activity?: Activity): Promise<StandbyRecord> {
    const record = begun.step === null ? begun : await this.finish(begun.step, activity);
    const { phase, steps, point } = record;
    if (phase !== 'promoting' || steps !== begun.steps) return record;
    activity?.awaits('promotion');
    const onWait = (reason: string) => activity?.explain(reason);
    await Promise.all([this.#ask('standby-close', steps), this.#sql?.promote(point, onWait)]);
    return this.change({ type: 'promoted', steps });
  }

  /** Of a primary: ends its writes. Any other cluster stays as it is. */
  async demote(): Promise<StandbyState> {
    const { record } = await this.state();
    if (record.phase === 'primary') await this.checkSubscriptions();
    await this.completeDemotion(await this.change({ type: 'demoting', steps: record.steps }));
    return this.state();
  }

  /** From the phase `demoting` on. `patience`: SQL is not waited for any longer when it resolves. */
  async completeDemotion({ phase, steps }: StandbyRecord, patience?: Promise<void>): Promise<void> {
    if (phase !== 'demoting') return;
    const quiet = this.#sql?.quiesce();
    await Promise.all([
      this.#ask('standby-close', steps),
      patience === undefined ? quiet : Promise.race([quiet?.catch(() => undefined), patience]),
    ]);
    await this.change({ type: 'demoted', steps });
  }

  async checkSubscriptions(): Promise<void> {
    await this.#sql?.checkSubscriptions();
  }

  async #ask<Result>(name: string, args: unknown, data = NO_DATA): Promise<Result> {
    return (await this.#cluster.ask<Result>(name, args, { leaderOf: METADATA_TABLET, data })).result;
  }
}
