/** Opens a target as a follower or a backup would, and says what is there. It takes no lease, so it disturbs no backup. */
import { createHash } from 'node:crypto';
import { errnoOf } from '../../base/errors.ts';
import type { History } from '../../cluster/backup/schedules.ts';
import type { TargetReport } from '../../cluster/standby/survey.ts';
import { openTarget, repositoryOn } from '../repository/repository.ts';
import type { Target } from '../repository/target.ts';
import type { RepositoryOptions, SealRef } from '../repository/types.ts';
import { writersOf } from '../repository/writer-epoch.ts';
import { nullIfDamaged } from '../repository/writer-lease.ts';

/** The one file that a standby writes to its own target. No release reads it as part of a backup. */
const TOKEN = 'standby-trial';

/** Of each chain, so many are tried in place of a damaged one. */
const SPARE_SEALS = 10;

export type Findings = Pick<TargetReport, 'owner' | 'mark' | 'token'>;

/** Plain data, so that another process can run it. */
export type Trial = { readonly options: RepositoryOptions } & (
  | { readonly kind: 'read' | 'mark' }
  | { readonly kind: 'own'; readonly clusterId: string; readonly history: History }
);

export async function runTrial(trial: Trial): Promise<Findings> {
  const { options } = trial;
  if (trial.kind === 'own') return tryOwnTarget(options, trial.clusterId, trial.history);
  const target = await openTarget(options);
  if (trial.kind === 'read') return findingsAt(target, options, {});
  return { owner: null, mark: (await writersOf(target)).promotion, token: null };
}

/** Of the target that this cluster will back up to. Nothing is written where another cluster has its backups. */
async function tryOwnTarget(options: RepositoryOptions, clusterId: string, history: History): Promise<Findings> {
  const target = await openTarget(options, TOKEN);
  const found = await findingsAt(target, options, { history: async () => history });
  if (found.owner !== null && found.owner.clusterId !== clusterId) return { ...found, token: null };
  const token = `${clusterId} ${createHash('sha256').update(target.location).digest('hex').slice(0, 16)}`;
  await target.write(TOKEN, Buffer.from(token));
  return { ...found, token };
}

async function findingsAt(
  target: Target,
  { passphrase }: RepositoryOptions,
  how: Parameters<typeof repositoryOn>[2],
): Promise<Findings> {
  const newestSeal = async () => {
    const repository = await repositoryOn(target, passphrase, how);
    const read = (ref: SealRef) => repository.readSeal(ref).catch(nullIfDamaged);
    let seal = await read(await repository.findSeal());
    // A damaged one does not make the target empty. Any other says whose it is.
    for (const chain of seal === null ? (await repository.chains()).reverse() : []) {
      for (const ref of seal === null ? await repository.sealsFrom(chain, 1, SPARE_SEALS) : [])
        seal ??= await read(ref);
    }
    return seal;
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
