/** `folkmoot backup`: which chain is written when. One full backup, or seals for as long as the command runs. */

import { setTimeout as pause } from 'node:timers/promises';
import { describeError, FolkmootError } from '../base/errors.ts';
import { isRetriable } from '../cluster/backup/messages.ts';
import type { TargetName } from '../cluster/backup/schedules.ts';
import { isStreamVersion } from '../cluster/backup/stream.ts';
import { Chain, type ChainOptions } from './chain.ts';
import { FullBackupWish } from './full-backup-wish.ts';
import { askStanding, tellSupersession } from './generation.ts';
import { damaged } from './repository/envelope.ts';
import { LONG_CHAIN } from './repository/repository.ts';
import type { RetentionRule, Seal, SealRef } from './repository/types.ts';
import { Superseded } from './repository/writer-epoch.ts';
import { nullIfDamaged } from './repository/writer-lease.ts';
import { failureOf } from './schedule-notes.ts';
import { SealAttempts } from './seal-attempts.ts';
import type { TabletsPart } from './tablets-part.ts';

export const RETRY_MS = 5_000;
/** The new chain gets no seal meanwhile, so a bridge is not tried for ever. */
const BRIDGE_ATTEMPTS = 3;

export interface BackupOptions extends Omit<ChainOptions, 'writer' | 'isPatient' | 'attempts'> {
  /** The longest that an attempt at a seal may hold writes. Without it: a few round trips. */
  readonly hold_ms_max?: number | undefined;
  /** Without it: one full backup. */
  readonly follow?: Schedule | undefined;
  /** Applied after each full backup. Without it nothing is deleted. */
  readonly retention?: RetentionRule | undefined;
  /** How the cluster's records name the target. Without it: by its location. */
  readonly targetName?: TargetName;
}

interface Schedule {
  readonly seal_ms: number;
  readonly full_ms: number;
  readonly wish?: FullBackupWish | undefined;
  /** Told when it gets and loses the target's lease. */
  readonly onWriter?: ((isWriter: boolean) => void) | undefined;
}

type Run = BackupOptions & ChainOptions;

/** A chain that a continuous backup adds to. */
interface OpenChain {
  readonly full: Omit<SealRef, 'place'>;
  /** Of a long chain: the check of its earlier seals, which runs beside the new ones from the second on, and what it has found. */
  check?: Promise<void> | undefined;
  readonly failures: unknown[];
}

/** With `follow` it resolves when the signal ends it, and outlasts errors that may pass. */
export async function backUp(options: BackupOptions): Promise<void> {
  const { follow, signal } = options;
  if (follow === undefined) return asWriter(options, (run) => fullBackup(run, false).then(() => prune(run)));
  try {
    // A second command on the same target stands by until the first has gone.
    await persist(
      options,
      () => asWriter(options, (run) => keepFollowing(run, follow)),
      (error) => isRetriable(error) || isInUse(error),
    );
  } catch (error) {
    if (!signal.aborted) throw error;
  }
}

/** Also tells the cluster whether a standby has been promoted in its place. */
async function asWriter(options: BackupOptions, work: (run: Run) => Promise<void>): Promise<void> {
  const { link, repository } = options;
  const { target, endpoint } = options.targetName ?? { target: repository.location, endpoint: '' };
  const { generation, steps } = await askStanding(link);
  try {
    await withWriter(options, generation, (run) => tellSupersession(link, { target, endpoint }).then(() => work(run)));
  } catch (error) {
    // The operator has to see this error, also when the cluster cannot be told.
    if (error instanceof Superseded)
      await tellSupersession(link, { target, endpoint, mark: error.mark, steps }).catch(() => undefined);
    throw error;
  }
}

async function withWriter(
  options: BackupOptions,
  generation: number,
  work: (run: Run) => Promise<void>,
): Promise<void> {
  const { clusterId } = options.link;
  const writer = await options.repository.openWriter(clusterId, generation, {
    cluster: options.link,
    warn: (line) => options.report(line, 'warning'),
  });
  try {
    // Tells a new standby that what the target has from before this cluster's promotion is outdated.
    if (generation > 0) await options.repository.markPromoted({ generation, clusterId });
    options.follow?.onWriter?.(true);
    // Not before: the target may be another cluster's, whose backups are not this one's to miss.
    await options.notes?.note('opened');
    await work({
      ...options,
      writer,
      attempts: new SealAttempts(options.hold_ms_max),
      isPatient: options.follow !== undefined,
    });
  } finally {
    options.follow?.onWriter?.(false);
    await writer.close();
  }
}

function isInUse(error: unknown): boolean {
  return describeError(error).code === 'BACKUP_IN_USE';
}

async function keepFollowing(run: Run, schedule: Schedule): Promise<never> {
  let full: OpenChain['full'] | undefined = await persist(run, () => run.writer.newestFull());
  for (;;) {
    const newest: OpenChain | undefined = full && { full, failures: [] };
    // Before the old chain can be pruned.
    if (newest !== undefined) await tryBridge(run, newest);
    const ending = new AbortController();
    const own = { ...run, signal: AbortSignal.any([run.signal, ending.signal]) };
    // The old chain gets seals until the new one has its first, however long that takes.
    const tasks: Promise<Seal>[] = [nextFullBackup(own, full, schedule)];
    if (newest !== undefined) tasks.push(persist(own, () => extend(own, newest, schedule)));
    const [first] = await Promise.allSettled([Promise.race(tasks)]);
    ending.abort();
    await Promise.allSettled(tasks);
    full = first.status === 'fulfilled' ? first.value : await replaceDamaged(run, first.reason);
  }
}

/** Throws the error unless a new full backup mends it. */
async function replaceDamaged(run: Run, error: unknown): Promise<Seal> {
  const { code, text } = describeError(error);
  if (code !== 'BACKUP_DAMAGED') throw error;
  await persist(run, () => run.repository.checkHistory());
  await run.notes?.note('damaged', failureOf(error));
  run.report(`${text}; taking a new full backup`, 'warning');
  return persist(run, () => fullBackup(run, true));
}

/** A bridge only saves standbys a copy, so the backup goes on without one that fails. */
async function tryBridge(run: Run, newest: OpenChain): Promise<void> {
  let attempts = 0;
  // A full target needs the pruning that comes afterwards.
  const mayPass = (error: unknown): boolean =>
    isRetriable(error) && !isInUse(error) && error.code !== 'BACKUP_TARGET_FULL' && ++attempts < BRIDGE_ATTEMPTS;
  try {
    await persist(run, () => bridge(run, newest), mayPass);
  } catch (error) {
    if (!(error instanceof FolkmootError) || isInUse(error)) throw error;
    run.report(`a standby may have to copy the backup ${newest.full.chain} anew: ${error.message}`);
  }
}

async function bridge(run: Run, { full }: OpenChain): Promise<void> {
  const { repository, link, report } = run;
  const [first, later] = await Promise.all([repository.readSeal(full), repository.sealsFrom(full.chain, 2, 1)]);
  const name = first.previousChain;
  if (name === undefined || later.length > 0) return;
  const last = await lastSealOf(run, name);
  const parent = await repository.readSeal(last);
  await link.refresh();
  // It would report copies that it is not going to make.
  const old = new Chain({ ...run, report: () => undefined }, { name, parent });
  const chain = new Chain(run, { name: full.chain, parent: first });
  try {
    report(sealLine(await chain.bridgeFrom(old)), 'routine');
    await old.end();
  } finally {
    await Promise.all([old.close(), chain.close()]);
  }
}

async function lastSealOf({ repository }: Run, chain: string): Promise<SealRef> {
  const last = await repository.lastSeal(chain);
  if (last === undefined) throw damaged(`seals/${chain}`, 'is missing');
  return last;
}

async function nextFullBackup(
  run: Run,
  last: OpenChain['full'] | undefined,
  { full_ms, wish = new FullBackupWish() }: Schedule,
): Promise<Seal> {
  if (last !== undefined) {
    await persist(run, () => prune(run));
    const age_ms = Math.max(0, Date.now() - last.time_ms);
    const isBegun = (await persist(run, () => savedProgress(run))) !== null;
    await wish.wait(last.chain, isBegun ? 0 : Math.max(0, full_ms - age_ms), run.signal);
  }
  return persist(run, () => fullBackup(run, true, last?.chain));
}

async function persist<T>(
  { onFailure, signal }: BackupOptions,
  work: () => Promise<T>,
  mayPass = (error: unknown): boolean => isRetriable(error) && !isInUse(error),
): Promise<T> {
  for (;;) {
    try {
      return await work();
    } catch (error) {
      if (!mayPass(error)) throw error;
      onFailure?.(error);
      await pause(RETRY_MS, null, { signal });
    }
  }
}

async function fullBackup(run: Run, goesOn: boolean, previousChain?: string): Promise<Seal> {
  const { report } = run;
  await run.repository.checkHistory();
  const start = await startOfFull(run);
  await run.writer.removeUnsealed(start.saved?.objects ?? []);
  await run.link.refresh();
  const chain = new Chain(run, start);
  try {
    try {
      // It may be ahead of the schedule, so a successor would not know of it otherwise.
      if (goesOn && start.saved === undefined) await chain.saveProgress();
      const seal = await chain.seal(previousChain !== undefined ? { previousChain } : {});
      report(sealLine(seal));
      if (!goesOn) await chain.end();
      return seal;
    } finally {
      await chain.close();
    }
  } catch (error) {
    // At once: the seals of the chain before need the room.
    if (describeError(error).code === 'BACKUP_TARGET_FULL')
      await run.writer.removeUnsealed((await savedProgress(run))?.saved.objects ?? []);
    throw error;
  }
}

async function prune({ writer, retention, report, signal }: Run): Promise<void> {
  const deleted = retention && (await writer.prune(retention, (line) => report(line, 'warning')));
  for (const name of deleted ?? []) report(`deleted the backup ${name}`);
  await writer.survey(signal);
}

async function savedProgress({ writer }: Run): Promise<{ name: string; saved: TabletsPart } | null> {
  const found = await writer.loadProgress();
  const saved = found?.progress as TabletsPart | undefined;
  return found !== null && saved !== undefined && isStreamVersion(saved.detail.version)
    ? { name: found.chain, saved }
    : null;
}

async function startOfFull(run: Run): Promise<{ name: string; saved?: TabletsPart }> {
  let found = await savedProgress(run);
  if (found !== null) {
    // A writer that was replaced may have saved its progress after its objects were removed.
    const begun = { chain: found.name, parts: { tablets: found.saved } };
    if ((await run.repository.checkPresent([begun]).catch(nullIfDamaged)) === null) found = null;
  }
  if (found !== null) run.report(`resuming the full backup ${found.name}`);
  return found ?? { name: run.writer.newChain(Date.now()) };
}

async function extend(run: Run, open: OpenChain, { seal_ms }: Schedule): Promise<never> {
  const { repository, link, report, signal } = run;
  const name = open.full.chain;
  const last = await lastSealOf(run, name);
  // Seals on top of a chain with a hole would only look like a backup. But checking a long one takes minutes, which would have none.
  const check = async (): Promise<void> => repository.checkPresent(await repository.lineage(last));
  if (last.number < LONG_CHAIN) await check();
  let isCheckDue = last.number >= LONG_CHAIN;
  const parent = await repository.readSeal(last);
  // A backup that has stood by knows the tablets of long ago, and would take those of the seal for unknown ones.
  await link.refresh();
  const chain = new Chain(run, { name, parent });
  try {
    for (;;) {
      const asked_ms = performance.now();
      // Whoever empties a bucket may spare the newest seals, on which the chain would go on.
      await repository.checkDescribed();
      // The next check begins so much earlier, or a distant target would lengthen every interval.
      const roundTrip_ms = performance.now() - asked_ms;
      const seal = await chain.seal();
      if (open.failures.length > 0) throw open.failures.splice(0).at(-1);
      report(sealLine(seal), 'routine');
      if (isCheckDue && !signal.aborted) {
        open.check ??= check()
          .catch((error: unknown) => void open.failures.push(error))
          .finally(() => {
            open.check = undefined;
          });
      }
      isCheckDue = false;
      // From the attempt that worked, so that backups which have collided stay apart.
      const next_ms = run.attempts.began_ms + seal_ms - roundTrip_ms;
      await link.refresh();
      await chain.during(pause(Math.max(0, next_ms - performance.now()), null, { signal }));
    }
  } finally {
    await chain.close();
  }
}

function sealLine({ chain, number, time_ms, pause_ms }: Seal): string {
  const what = number === 1 ? `full backup ${chain}` : `restore point ${number} of ${chain}`;
  return `saved ${new Date(time_ms).toISOString()}: ${what}, writes held for ${pause_ms.toFixed(1)} ms`;
}
