/** A node's answers about the targets that its options name. While its cluster is a standby, it tries its own target unasked too. */
import { askHistory } from '../../backup/schedule-notes.ts';
import type { Findings, Trial } from '../../backup/standby/target-trial.ts';
import { describeError } from '../../base/errors.ts';
import type { Logger } from '../../base/log.ts';
import type { OptionValues } from '../../base/options.ts';
import type { NodeTargets, TargetReport, TargetsRequest } from '../../cluster/standby/survey.ts';
import { isFollowing } from '../../cluster/standby/transitions.ts';
import { askerOf, type ParentNode, standbyRecordAt } from '../backup/parent-node.ts';
import { repositoryOptionsOf, standbyRepositoryOptionsOf, targetNameOf } from '../backup/target.ts';
import { followedTarget, standbyTargetOf } from './standby-target.ts';
import { runAside } from './trial-process.ts';

const POLL_MS = 5_000;
/** Between trials that nobody has asked for. */
const REPEAT_MS = { sound: 600_000, failing: 30_000 };
const NOTHING: Findings = { owner: null, mark: null, token: null };

export class TargetTrials {
  readonly #node: ParentNode;
  readonly #options: OptionValues;
  readonly #log: Logger;
  readonly #timer = setInterval(() => void this.#poll(), POLL_MS).unref();
  /** A request to a silent bucket goes on for minutes, so those who ask meanwhile share it. */
  readonly #underWay = new Map<string, Promise<TargetReport>>();
  #own: { readonly report: TargetReport; readonly at_ms: number } | undefined;

  constructor(node: ParentNode, options: OptionValues, logger: Logger) {
    this.#node = node;
    this.#options = options;
    this.#log = logger;
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  async answer({ ownAge_ms, named, readsMark, wait_ms }: TargetsRequest): Promise<NodeTargets> {
    const { 'standby-of': standbyOf, 'standby-delay-ms': delay_ms } = this.#options;
    const read = (target: string | undefined) =>
      named === undefined || target === undefined ? null : orSilent(target, wait_ms, this.#read(target));
    const [own, ofNamed, configured, followedMark] = await Promise.all([
      ownAge_ms === undefined ? null : this.#tryOwn(ownAge_ms, wait_ms),
      read(named),
      read(standbyOf),
      readsMark ? within(wait_ms, this.#followedMark(), null) : null,
    ]);
    return { own, named: ofNamed, configured, followedMark, delay_ms };
  }

  async #poll(): Promise<void> {
    const record = await standbyRecordAt(askerOf(this.#node));
    if (record === undefined || !isFollowing(record)) this.#own = undefined;
    else await this.#tryOwn(this.#own?.report.failure ? REPEAT_MS.failing : REPEAT_MS.sound, POLL_MS);
  }

  async #tryOwn(age_ms: number, wait_ms: number): Promise<TargetReport | null> {
    const given = this.#options['backup-to'];
    if (given === undefined) return null;
    if (this.#own !== undefined && performance.now() - this.#own.at_ms < age_ms) return this.#own.report;
    const name = targetNameOf(given, this.#options['s3-endpoint']);
    const trial = this.#shared('', name.target, async () => ({
      kind: 'own',
      options: await repositoryOptionsOf(given, this.#options),
      clusterId: this.#node.status().clusterId,
      history: await askHistory(askerOf(this.#node), name),
    }));
    return orSilent(
      name.target,
      wait_ms,
      trial.then((report) => this.#keep(report)),
    );
  }

  #keep(report: TargetReport): TargetReport {
    const { target, failure, owner } = report;
    const isForeign = owner !== null && owner.clusterId !== this.#node.status().clusterId;
    const problem = isForeign ? 'it holds the backups of another cluster' : failure?.text;
    const before = this.#own?.report;
    if (problem !== undefined && (before === undefined || before.failure?.text !== failure?.text))
      this.#log.warn({ target, problem }, 'this standby could not back up to its target; see `folkmoot doctor`');
    this.#own = { report, at_ms: performance.now() };
    return report;
  }

  #read(target: string, kind: 'read' | 'mark' = 'read'): Promise<TargetReport> {
    return this.#shared(`${kind} ${target}`, target, async () => ({
      kind,
      options: await standbyRepositoryOptionsOf(standbyTargetOf(target), this.#options),
    }));
  }

  async #followedMark(): Promise<NodeTargets['followedMark']> {
    const record = await standbyRecordAt(askerOf(this.#node));
    return record === undefined ? null : (await this.#read(followedTarget(record, this.#options), 'mark')).mark;
  }

  #shared(key: string, target: string, prepare: () => Promise<Trial>): Promise<TargetReport> {
    const known = this.#underWay.get(key);
    if (known !== undefined) return known;
    const report = prepare()
      .then(runAside)
      .then(
        (findings) => ({ target, failure: null, ...findings }),
        (error: unknown) => failed(target, describeError(error)),
      );
    this.#underWay.set(key, report);
    return report.finally(() => this.#underWay.delete(key));
  }
}

function failed(target: string, { text, cure }: { readonly text: string; readonly cure: string }): TargetReport {
  return { target, failure: { text, cure }, ...NOTHING };
}

function orSilent(target: string, wait_ms: number, report: Promise<TargetReport>): Promise<TargetReport> {
  const text = `it has given no usable answer within ${wait_ms / 1_000} s`;
  return within(wait_ms, report, failed(target, { text, cure: 'Check its address, and that its server is well.' }));
}

/** `work` never rejects. */
function within<T>(wait_ms: number, work: Promise<T>, otherwise: T): Promise<T> {
  return new Promise((resolve) => {
    const timer = setTimeout(resolve, wait_ms, otherwise).unref();
    void work.then(resolve).finally(() => clearTimeout(timer));
  });
}
