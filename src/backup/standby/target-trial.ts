/** Opens a target as a follower or a backup would, and says what is there. It takes no lease, so it disturbs no backup. */
import { createHash } from 'node:crypto';
import { errnoOf } from '../../base/errors.ts';
import type { History } from '../../cluster/backup/schedules.ts';
import type { TargetReport } from '../../cluster/standby/survey.ts';
import { openTarget, repositoryOn } from '../repository/repository.ts';
import type { Target } from '../repository/target.ts';
import type { RepositoryOptions } from '../repository/types.ts';
import { writersOf } from '../repository/writer-epoch.ts';
import { nullIfDamaged } from '../repository/writer-lease.ts';

/** The one file that a standby writes to its own target. No release reads it as part of a backup. */
const TOKEN = 'standby-trial';

export type Findings = Pick<TargetReport, 'owner' | 'mark' | 'token'>;

export async function readTarget(options: RepositoryOptions): Promise<Findings> {
  return findingsAt(await openTarget(options), options, {});
}

/** Of the target that this cluster will back up to. Nothing is written where another cluster has its backups. */
export async function tryOwnTarget(
  options: RepositoryOptions,
  clusterId: string,
  history: () => Promise<History>,
): Promise<Findings> {
  const target = await openTarget(options, TOKEN);
  const found = await findingsAt(target, options, { history });
  if (found.owner !== null && found.owner.clusterId !== clusterId) return { ...found, token: null };
  const token = `${clusterId} ${createHash('sha256').update(target.location).digest('hex').slice(0, 16)}`;
  await target.write(TOKEN, Buffer.from(token));
  return { ...found, token };
}

export async function readMark(options: RepositoryOptions): Promise<TargetReport['mark']> {
  return (await writersOf(await openTarget(options))).promotion;
}

async function findingsAt(
  target: Target,
  { passphrase }: RepositoryOptions,
  how: Parameters<typeof repositoryOn>[2],
): Promise<Findings> {
  const newestSeal = async () => {
    const repository = await repositoryOn(target, passphrase, how);
    return repository.readSeal(await repository.findSeal()).catch(nullIfDamaged);
  };
  const [seal, { promotion }, token] = await Promise.all([
    newestSeal().catch(nullIfEmpty),
    writersOf(target),
    target.read(TOKEN),
  ]);
  const owner = seal && {
    clusterId: seal.clusterId,
    generation: seal.generation ?? 0,
    time_ms: seal.time_ms,
    clusterVersion: seal.clusterVersion ?? 0,
  };
  return { owner, mark: promotion, token: token?.toString('utf8', 0, 200) ?? null };
}

function nullIfEmpty(error: unknown): null {
  if (errnoOf(error) === 'NOT_FOUND') return null;
  throw error;
}
