/** From the command line of `folkmoot standby` to what it does. */

import { setTimeout as sleep } from 'node:timers/promises';
import { PostgresRole } from '../../backup/sql/role.ts';
import { afterDemotion, beforeFollowing, beforePromotion, beforeSwitch } from '../../backup/standby/gather.ts';
import {
  checkPromotion,
  checkSwitch,
  follow,
  hasHandedOver,
  promote,
  switchOver,
} from '../../backup/standby/promotion.ts';
import { StandbyLink } from '../../backup/standby/standby-link.ts';
import { FolkmootError } from '../../base/errors.ts';
import { type Obstacle, passObstacles } from '../../base/obstacles.ts';
import type { OptionValues } from '../../base/options.ts';
import type { StandbyRecord } from '../../cluster/catalog/standby-record.ts';
import { standbyHealth } from '../../cluster/standby/standby-health.ts';
import { FIRST_PRIMARY } from '../../cluster/standby/transitions.ts';
import { adminClient } from '../admin-host.ts';
import { openLink } from '../backup/link.ts';
import { type CommandContext, ExitCode } from '../command.ts';
import { isConfirmed } from '../confirmation.ts';
import { cutOffLines } from '../status.ts';
import { promotionRequest } from './promotion-request.ts';
import { standbyLines } from './standby-lines.ts';
import { standbyTargetOf } from './standby-target.ts';

export async function showStandby({ options, print }: CommandContext): Promise<ExitCode> {
  const status = await adminClient(options).formedStatus();
  const health = status.standby ?? standbyHealth(FIRST_PRIMARY, undefined, 0);
  if (options.json) print(JSON.stringify(health, undefined, 2));
  else for (const line of [...cutOffLines(status), ...standbyLines(health)]) print(line);
  return health.state === 'ok' && health.replacedBy === undefined ? ExitCode.ok : ExitCode.failed;
}

export async function promoteStandby(context: CommandContext): Promise<ExitCode> {
  const { options, print, warn } = context;
  const standby = await connect(context, options);
  const { record, note, now_ms } = await standby.state();
  if (record.phase === 'primary' && record.promotion === undefined)
    throw new FolkmootError('BAD_REQUEST', 'this cluster is not a standby', 'Name a node of the standby with --host.');
  const health = standbyHealth(record, note, now_ms);
  for (const line of standbyLines(health)) print(line);
  const request = promotionRequest(options, health);
  const { marks } = request;
  if (options['dry-run']) await checkPromotion(standby, request);
  if (!mayGoOn(context, await beforePromotion(standby, record.phase, !marks))) return ExitCode.ok;
  if (record.phase !== 'primary' && record.phase !== 'copying') {
    const risk = "Writes that have not reached the target stay behind, and the old primary's clients must be stopped. ";
    await confirm(options, `${marks && record.phase === 'following' ? risk : ''}Open this cluster for writes?`);
  }
  const promoted = await promote(standby, request, { sleep, report: print });
  if (promoted.promotion?.shortfall) warn(`the target may have later restore points: ${promoted.promotion.shortfall}`);
  print(promotedLine(promoted));
  return ExitCode.ok;
}

export async function switchClusters(context: CommandContext): Promise<ExitCode> {
  const { options, print } = context;
  if (options.primary === undefined)
    throw new FolkmootError(
      'OPTION_INVALID',
      '--primary is missing',
      'Write folkmoot standby switch --host=STANDBY --primary=PRIMARY.',
    );
  const standby = await connect(context, options);
  const primary = await connect(context, {
    ...options,
    host: options.primary,
    ca: options['primary-ca'] ?? options.ca,
  });
  const [own, other] = await Promise.all([standby.state(), primary.state()]);
  const target = checkSwitch(own, other, { standby: standby.clusterId, primary: primary.clusterId });
  if (other.record.phase === 'demoting' || other.record.phase === 'demoted')
    context.warn('the primary refuses writes until the switch is finished, or "folkmoot standby promote" is run on it');
  const isHandedOver = hasHandedOver(other.record, standby.clusterId);
  if (!isHandedOver) await standby.checkWhole();
  // After the handover nothing can be saved any more, and only finishing brings the writes back.
  const { obstacles, isTargetNamed } = isHandedOver
    ? { obstacles: [], isTargetNamed: true }
    : await beforeSwitch(standby, primary, target);
  if (!mayGoOn(context, obstacles)) return ExitCode.ok;
  const passed = [...obstacles];
  const checkAgain = async (): Promise<void> => {
    const known = passed.map(({ problem }) => problem);
    const late = (await afterDemotion(primary)).filter(({ problem }) => !known.includes(problem));
    passObstacles(late, { force: options.force, onWarning: context.warn });
    passed.push(...late);
  };
  await confirm(options, `Stop the writes at ${options.primary}, and take them at ${options.host}?`);
  print(promotedLine(await switchOver(standby, primary, { isTargetNamed, checkAgain }, { sleep, report: print })));
  const unforced = isHandedOver ? 'the switch is finished' : 'no write was lost';
  const outcome = passed.some(({ isBlocking }) => isBlocking) ? 'switched in spite of the warnings' : unforced;
  print(`${outcome}; the cluster at ${options.primary} is now a standby of ${target}`);
  return ExitCode.ok;
}

export async function followTarget(context: CommandContext): Promise<ExitCode> {
  const { options, words, print } = context;
  const target = standbyTargetOf(words[0] ?? '');
  const cluster = await connect(context, options);
  const { obstacles, owner, now_ms } = await beforeFollowing(cluster, target);
  if (owner !== null) {
    const age_s = Math.max(0, Math.round((now_ms - owner.time_ms) / 1_000));
    print(`${target} holds the backups of the cluster ${owner.clusterId}; its newest restore point is ${age_s} s old`);
  }
  if (!mayGoOn(context, obstacles)) return ExitCode.ok;
  await confirm(options, `Stop the writes at ${options.host}, and replace all its data by the backup in ${target}?`);
  await follow(cluster, target, { sleep, report: print });
  print(`the cluster is now a standby of ${target}; see folkmoot standby status`);
  return ExitCode.ok;
}

/** Throws for what blocks, and warns of the rest. False after `--dry-run`. */
function mayGoOn({ options, print, warn }: CommandContext, obstacles: readonly Obstacle[]): boolean {
  passObstacles(obstacles, { force: options.force, onWarning: warn });
  if (options['dry-run']) print('the command would go on; nothing was changed');
  return !options['dry-run'];
}

async function connect({ print }: CommandContext, options: OptionValues): Promise<StandbyLink> {
  const link = await openLink(options);
  return new StandbyLink(
    link,
    new PostgresRole({ link, report: (line) => print(line), signal: new AbortController().signal }),
  );
}

async function confirm({ yes }: OptionValues, question: string): Promise<void> {
  if (yes || (await isConfirmed(question))) return;
  throw new FolkmootError('OPTION_INVALID', 'nothing was changed', 'Answer "yes", or give --yes.');
}

function promotedLine({ point }: StandbyRecord): string {
  const at = point === null ? 'with its own data' : `at the restore point of ${new Date(point.time_ms).toISOString()}`;
  return `promoted ${at}: the cluster takes writes`;
}
