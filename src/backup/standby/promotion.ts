/** What `folkmoot standby` does to one cluster or two. Each function resumes when it is run again. */
import { FolkmootError } from '../../base/errors.ts';
import type { PromotionRequest, StandbyRecord } from '../../cluster/catalog/standby-record.ts';
import { standbyHealth } from '../../cluster/standby/standby-health.ts';
import type { StandbyState } from '../../cluster/standby/standby-service.ts';
import { isFollowing, nextGeneration, stillCopying, successorOf } from '../../cluster/standby/transitions.ts';
import type { Report } from '../progress.ts';
import { FAILING_MS_MAX } from './catch-up.ts';
import type { Sleep, StandbyLink } from './standby-link.ts';

const POLL_MS = 100;
/** For so long a planned switch may refuse writes before it is taken back. */
const SWITCH_TIMEOUT_MS = 60_000;
const POLLS_PER_REPORT = 50;
const CATCHING_UP = 'applying what is left in the target';

export interface Pacing {
  readonly sleep: Sleep;
  readonly report: Report;
}

/** Throws where a promotion cannot begin, even by force. Changes nothing. */
export async function checkPromotion(
  standby: StandbyLink,
  request: Omit<PromotionRequest, 'time_ms'>,
): Promise<StandbyState> {
  const first = await standby.state();
  if (first.record.phase === 'copying') throw stillCopying();
  if (first.record.phase === 'following') await standby.checkWhole();
  if (!request.marks && first.record.phase === 'following' && first.record.point !== null)
    await standby.checkSubscriptions();
  return first;
}

/** Resolves with the record of the new primary. */
export async function promote(
  standby: StandbyLink,
  request: Omit<PromotionRequest, 'time_ms'>,
  { sleep, report }: Pacing,
): Promise<StandbyRecord> {
  const first = await checkPromotion(standby, request);
  let record = await standby.change({
    type: 'request-promotion',
    steps: first.record.steps,
    request: { ...request, demotes: request.marks, time_ms: first.now_ms },
  });
  for (let polls = 1; record.phase === 'following' && record.promotion !== undefined; polls += 1) {
    await sleep(POLL_MS);
    const { note, now_ms, ...state } = await standby.state();
    record = state.record;
    if (now_ms - Math.max(first.now_ms, note?.time_ms ?? 0) > FAILING_MS_MAX)
      record = await standby.change({ type: 'promoting', steps: record.steps, shortfall: 'no follower is running' });
    else if (polls % POLLS_PER_REPORT === 0) report(`${waitText(note)}; --restore-point=applied does not wait`);
  }
  if (record.phase === 'following' && record.withdrawn?.time_ms === first.now_ms)
    throw withdrawal(record.withdrawn.shortfall, record, request.marks, first.now_ms);
  if (record.phase === 'promoting') record = await standby.completePromotion(record);
  if (record.phase !== 'primary') throw changedMeanwhile();
  return record;
}

function withdrawal(shortfall: string, { point }: StandbyRecord, marks: boolean, now_ms: number): FolkmootError {
  const ofMark = marks
    ? ' If the target has failed after it was marked, the old primary refuses writes; "folkmoot standby status" there says how to keep it.'
    : '';
  const loss =
    point === null
      ? 'all that was written to the other cluster'
      : `all that was written after ${new Date(point.time_ms).toISOString()}, which is ${Math.max(0, Math.round((now_ms - point.time_ms) / 1_000))} s ago`;
  return new FolkmootError(
    'BACKUP_TARGET_UNREACHABLE',
    `the cluster stays a standby, since the target may have later restore points: ${shortfall}`,
    `Run the command again when that is mended; with --all-or-nothing it waits for a minute. To open the cluster now, and lose ${loss}, give --without-target.${ofMark}`,
  );
}

/** The follower's last failure may be older than the promotion, so it must not hide what is waited for now. */
function waitText(note: StandbyState['note']): string {
  const [failure, progress] = [note?.failure?.text ?? '', note?.progress ?? ''];
  if (progress === '') return failure || CATCHING_UP;
  return progress.includes(failure) ? progress : `${failure}; ${progress}`;
}

/** Makes a cluster the standby of that target. It keeps its data until the copy has arrived. */
export async function follow(cluster: StandbyLink, target: string, { sleep }: Pacing): Promise<void> {
  for (let { record } = await cluster.demote(); ; { record } = await cluster.state()) {
    if (record.promotion !== undefined || !(isFollowing(record) || record.phase === 'demoted'))
      throw changedMeanwhile();
    if (record.step?.isStaged) await cluster.finish(record.step);
    const { steps, generation } = record;
    const next = await cluster.change({ type: 'follow', steps, target, isTargetNamed: true, generation });
    if (isFollowing(next) && next.target === target && next.primaryId === undefined && next.isTargetNamed) return;
    await sleep(POLL_MS);
  }
}

/** Gives the target that the old primary will follow. Throws unless a switch can begin or go on. */
export function checkSwitch(
  standby: StandbyState,
  primary: StandbyState,
  ids: { standby: string; primary: string },
): string {
  const { record, note, now_ms } = standby;
  if (hasHandedOver(primary.record, ids.standby) && record.primaryId === ids.primary) return primary.record.target;
  if (record.phase !== 'following' || record.promotion !== undefined)
    throw refusal(
      `the cluster on --host is not a standby that follows: it is ${record.phase}`,
      'Name the standby with --host, and its primary with --primary.',
    );
  const isOwn = record.primaryId === ids.primary && record.generation === primary.record.generation;
  if (!isOwn || !['primary', 'demoting', 'demoted'].includes(primary.record.phase))
    throw refusal(
      'the cluster on --primary is not the primary that this standby follows',
      'See "folkmoot standby status" on both.',
    );
  const { state, reason, cure, delay_ms } = standbyHealth(record, note, now_ms);
  if (state !== 'ok' || note === undefined || record.point === null || record.step?.isCopy)
    throw refusal(`the standby is not up to date: ${reason}`, cure || 'Try again when it is.');
  if (delay_ms > 0)
    throw refusal('the standby is kept behind by --standby-delay-ms', 'Restart its nodes without that option.');
  if (note.backupTo === null)
    throw refusal(
      'the standby has no --backup-to, which the old primary would follow',
      'Restart its nodes with a target of their own.',
    );
  return note.backupTo;
}

export interface SwitchPlan {
  /** As in the record of the old primary. */
  readonly isTargetNamed: boolean;
  /** Runs once the primary is read-only. If it throws, the switch is taken back. */
  readonly checkAgain: () => Promise<void>;
}

/** The primary ends its writes, the standby applies all of them, and the two change places. */
export async function switchOver(
  standby: StandbyLink,
  primary: StandbyLink,
  { isTargetNamed, checkAgain }: SwitchPlan,
  pacing: Pacing,
): Promise<StandbyRecord> {
  const [own, other] = await Promise.all([standby.state(), primary.state()]);
  const target = checkSwitch(own, other, { standby: standby.clusterId, primary: primary.clusterId });
  if (!hasHandedOver(other.record, standby.clusterId)) {
    await standby.checkWhole();
    const { steps } = await endWrites(standby, primary, checkAgain, pacing).catch(async (error: unknown) => {
      await takeBack(standby, primary, pacing).catch(() =>
        pacing.report(
          'the primary may still refuse writes: run this command again, or "folkmoot standby promote" on it',
        ),
      );
      throw error;
    });
    const change = {
      steps,
      target,
      isTargetNamed,
      primaryId: standby.clusterId,
      generation: nextGeneration(own.record),
    };
    if (!hasHandedOver(await primary.change({ type: 'follow', ...change }), standby.clusterId))
      throw changedMeanwhile();
  }
  return promote(standby, { catchesUp: false, marks: true }, pacing);
}

/** Resolves with the primary's record when the standby has its last write. */
async function endWrites(
  standby: StandbyLink,
  primary: StandbyLink,
  checkAgain: () => Promise<void>,
  { sleep, report }: Pacing,
): Promise<StandbyRecord> {
  const { record, metadataIndex } = await primary.demote();
  if (record.phase !== 'demoted') throw changedMeanwhile();
  await checkAgain();
  report('the primary refuses writes; waiting for its next restore point');
  for (let end_ms: number | undefined; ; await sleep(POLL_MS)) {
    const { record: own, now_ms } = await standby.state();
    // A restore point is one moment for all logs, so one that has the demotion has all that came before.
    if (own.point?.clusterId === primary.clusterId && own.point.metadataIndex >= metadataIndex) {
      // A step also ends when SQL has lost its data in it.
      await standby.checkWhole();
      return record;
    }
    if (own.phase !== 'following') throw changedMeanwhile();
    end_ms ??= now_ms + SWITCH_TIMEOUT_MS;
    if (now_ms <= end_ms) continue;
    throw new FolkmootError(
      'UNAVAILABLE',
      `the standby did not get the primary's last writes within ${SWITCH_TIMEOUT_MS / 1_000} s`,
      'See "folkmoot backup status" on the primary, and "folkmoot standby status" on the standby.',
    );
  }
}

/** A standby that cannot be asked is promoted by no switch, since the primary has not handed over. */
async function takeBack(standby: StandbyLink, primary: StandbyLink, pacing: Pacing): Promise<void> {
  const own = await standby.state().catch(() => undefined);
  const { steps } = (await primary.state()).record;
  if (own?.record.promotion !== undefined) return;
  const record = await primary.change({ type: 'take-back', steps });
  if (record.phase !== 'promoting') return;
  await primary.completePromotion(record);
  pacing.report('the switch was taken back, and the primary takes writes again');
}

export function hasHandedOver(record: StandbyRecord, standbyId: string): boolean {
  return successorOf(record) === standbyId;
}

function refusal(text: string, cure: string): FolkmootError {
  return new FolkmootError('BAD_REQUEST', `${text}; nothing was changed`, cure);
}

function changedMeanwhile(): FolkmootError {
  return new FolkmootError(
    'CONFLICT',
    'another command has changed the role of the cluster meanwhile',
    'See "folkmoot standby status".',
  );
}
