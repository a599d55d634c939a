/** `folkmoot backup status`: how much would be lost now, as the target shows it or else as the cluster has been told. */
import { healthFindings } from '../../admin/doctor/backup-findings.ts';
import type { Repository } from '../../backup/repository/types.ts';
import { count } from '../../base/count.ts';
import { FolkmootError } from '../../base/errors.ts';
import type { BackupHealth } from '../../cluster/backup/backup-health.ts';
import type { Asker } from '../../cluster/backup/messages.ts';
import type { SealName } from '../../cluster/backup/schedules.ts';
import { type CommandContext, ExitCode } from '../command.ts';
import { openLink } from './link.ts';

export async function showTargetStatus(
  { options, print, warn }: CommandContext,
  repository: Repository,
): Promise<ExitCode> {
  const seal = await repository.findSeal(undefined, warn);
  print(options.json ? JSON.stringify(fieldsOf(seal, Date.now())) : sealLine(seal, Date.now()));
  return ExitCode.ok;
}

export async function showClusterStatus({ options, print }: CommandContext): Promise<ExitCode> {
  const { health, now_ms } = await askHealth(await openLink(options));
  const { state, lastSeal, schedules, supersededBy, isResting } = health;
  if (lastSeal === null && schedules.length === 0 && state === 'none' && !isResting)
    throw new FolkmootError('NOT_FOUND', 'this cluster has never been backed up', 'Run folkmoot backup TARGET.');
  if (options.json) {
    const seal = lastSeal === null ? { backup: null, time: null, age_s: null } : fieldsOf(lastSeal, now_ms);
    print(JSON.stringify({ ...seal, state, schedules, supersededBy, isResting }));
  } else {
    print(lastSeal === null ? 'no restore point yet' : sealLine(lastSeal, now_ms));
    for (const { target, runBy, every_ms, state } of schedules)
      print(
        `${target}: ${state}; a restore point is due every ${every_ms / 1_000} s, by ${runBy === 'nodes' ? '--backup-to' : '--follow'}`,
      );
    for (const { severity, problem, cure } of healthFindings(health, now_ms))
      for (const line of [`${severity.toUpperCase()}: ${problem}`, `  ${cure}`]) print(line);
    if (isResting) print('no backup is due, since this cluster is not the primary');
    if (state === 'unknown')
      print('this node is cut off from the cluster, so this may be out of date; ask another one');
  }
  return (lastSeal === null && !isResting) || state === 'failing' ? ExitCode.failed : ExitCode.ok;
}

export async function askHealth(cluster: Asker): Promise<{ health: BackupHealth; now_ms: number }> {
  return (await cluster.ask<{ health: BackupHealth; now_ms: number }>('health', null)).result;
}

function fieldsOf({ chain, time_ms }: SealName, now_ms: number): { backup: string; time: string; age_s: number } {
  return {
    backup: chain,
    time: new Date(time_ms).toISOString(),
    age_s: Math.max(0, Math.round((now_ms - time_ms) / 1_000)),
  };
}

function sealLine(seal: SealName, now_ms: number): string {
  const { backup, time, age_s } = fieldsOf(seal, now_ms);
  return `last restore point ${time}, ${count(age_s)} s ago, in backup ${backup}`;
}
