/**
 * Gives a cluster the tablets of a backup, with their keys as they are (docs/internals/backup.md#a-whole-restore). It has no clock and no
 * I/O of its own, so the simulator runs it too.
 */
import { type Asker, NO_DATA } from '../cluster/backup/messages.ts';
import { METADATA_TABLET } from '../cluster/metadata/metadata.ts';
import type { TabletsRequest } from '../cluster/standby/restore-copy.ts';
import { joinSections } from './followed-tablets.ts';
import type { Progress } from './progress.ts';
import type { Seal } from './repository/types.ts';
import { cutRound, readRounds, roundsOf, sealedRounds } from './standby/rounds.ts';
import type { SurveyOptions } from './survey.ts';
import { bytesOfObjects, highestTerm, objectsOfTablets, tabletsPartOf } from './tablets-part.ts';

export interface CopyOptions extends Pick<SurveyOptions, 'repository' | 'signal'> {
  readonly link: Asker;
}

/** `number`: of the restore, which has begun. It goes on where an earlier run has ended. */
export async function copyTablets(
  { link, repository, signal }: CopyOptions,
  lineage: readonly Seal[],
  { number, tabletCount, preferredZones }: Pick<TabletsRequest, 'number' | 'tabletCount' | 'preferredZones'>,
  progress: Progress,
): Promise<void> {
  const ask = async <Result>(name: string, args: object, data = NO_DATA): Promise<Result> =>
    (await link.ask<Result>(name, { number, ...args }, { leaderOf: METADATA_TABLET, data })).result;
  const apply = async (round: number): Promise<void> => {
    while (await ask<boolean>('restore-apply', { round }));
  };
  const last = lineage.at(-1) as Seal;
  const spans = tabletsPartOf(last).detail.tablets;
  const starts = spans.map(({ slotFirst }) => slotFirst);
  const done = await ask<number>('restore-tablets', {
    tablets: joinSections(spans),
    term: highestTerm(last),
    tabletCount,
    preferredZones,
  });
  const rounds = roundsOf(objectsOfTablets(lineage));
  const sealed = sealedRounds(lineage, rounds);
  progress.skip(bytesOfObjects(rounds.slice(0, done).flat()));
  await readRounds(
    rounds,
    done,
    (object) => repository.get(object),
    async (round, pieces) => {
      for (const { data, ...part } of cutRound(round, pieces, starts, { takesFiles: true, takesCatalog: false })) {
        signal?.throwIfAborted();
        await ask('restore-stage', part, data);
      }
      if (sealed.has(round) && round < rounds.length) await apply(round);
      progress.add(bytesOfObjects(rounds[round - 1] ?? []));
      return true;
    },
  );
  await apply(rounds.length);
}
