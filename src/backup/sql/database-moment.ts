/**
 * How far one database is recovered. PostgreSQL's own `recovery_target_time` would go on up to the next commit: it would replay the
 * removal of a database's files, which precedes the commit of DROP DATABASE, and fail where no commit follows. So the last commit
 * up to the time is looked for in the backup, and recovery stops just behind it.
 */
import { FolkmootError } from '../../base/errors.ts';
import { ClusterVersion } from '../../cluster/cluster-version.ts';
import type { GroupId } from '../../pg/group/group-record.ts';
import { checkCovered } from '../covered-time.ts';
import type { Repository, Seal, SealRef } from '../repository/types.ts';
import type { SqlOptions } from './capture.ts';
import { groupsIn, type Piece, piecesOf, sqlPartOf } from './detail.ts';
import { commitsIn } from './log-commits.ts';

export interface DatabaseMoment {
  readonly time_ms: number;
  readonly chain: string;
  /** The id that the database's group had. */
  readonly part: GroupId;
  readonly lineage: readonly Seal[];
  /** Where the last commit begins that is replayed. Left out: recovery stops at the restore point of the last seal. */
  readonly lastCommit?: bigint;
}

/** `time_us`: without it, the newest restore point. */
export async function findMoment(options: SqlOptions, name: string, time_us?: number): Promise<DatabaseMoment> {
  const { repository, report } = options;
  const time_ms = time_us === undefined ? undefined : Math.floor(time_us / 1_000);
  const seal = await repository.findSeal(time_ms, (line) => report(`warning: ${line}`));
  const lineage = await repository.lineage(seal);
  const isBetween = time_us !== undefined && time_us > seal.time_ms * 1_000;
  const instant = isBetween ? await findInstant(options, name, time_us, seal, lineage) : undefined;
  if (typeof instant === 'object') return instant;
  checkCovered(time_ms, seal);
  const part = partWith(lineage.at(-1), name);
  if (part === undefined) throw noDatabase(name, seal, lineage.at(-1));
  if (instant !== undefined) report(`warning: the restore point before --time is used, since ${instant}`);
  return { time_ms: seal.time_ms, chain: seal.chain, part, lineage };
}

/** Or why the backup cannot give it. */
async function findInstant(
  { repository, link }: SqlOptions,
  name: string,
  time_us: number,
  seal: SealRef,
  earlier: readonly Seal[],
): Promise<DatabaseMoment | string> {
  if ((link.clusterVersion ?? 0) < ClusterVersion.v0_7) return 'a restore to an instant needs cluster version 7';
  const [next] = await repository.sealsFrom(seal.chain, seal.number + 1, 1);
  if (next === undefined)
    return 'the log in the backup ends there; a running backup has more after its next restore point';
  const lineage = await repository.lineage(next, earlier);
  const [before, after] = [partWith(earlier.at(-1), name), partWith(lineage.at(-1), name)];
  const part = before ?? after;
  if (part === undefined) throw noDatabase(name, seal, earlier.at(-1));
  if ((after ?? part) !== part) return 'the database was moved to another group just then';
  const [from, to] = [earlier, lineage].map((seals) => sqlPartOf(seals.at(-1), part)?.detail);
  if (from?.mark === undefined || to?.mark === undefined || to.hasBase) return 'the log in the backup has a gap there';
  const [first, end] = [BigInt(from.mark), BigInt(to.mark)];
  let lastCommit: bigint | undefined;
  for await (const commit of commitsIn(first, logFrom(repository, piecesOf(lineage, part), first))) {
    if (commit.lsn >= end || commit.time_us > time_us) break;
    lastCommit = commit.lsn;
  }
  const moment = { time_ms: Math.floor(time_us / 1_000), chain: seal.chain, part };
  return lastCommit === undefined ? { ...moment, lineage: earlier } : { ...moment, lineage, lastCommit };
}

async function* logFrom(repository: Repository, pieces: readonly Piece[], first: bigint): AsyncGenerator<Buffer> {
  const logs = pieces.flatMap(({ object, content }) => ('lsn' in content ? { object, lsn: BigInt(content.lsn) } : []));
  for (const { object, lsn } of logs.slice(logs.findLastIndex(({ lsn }) => lsn <= first)))
    yield (await repository.get(object)).subarray(Math.max(0, Number(first - lsn)));
}

function databasesIn(seal: Seal | undefined, part: GroupId): readonly string[] {
  return sqlPartOf(seal, part)?.detail.server.databases ?? [];
}

function partWith(seal: Seal | undefined, name: string): GroupId | undefined {
  return groupsIn(seal).find((part) => databasesIn(seal, part).includes(name));
}

function noDatabase(name: string, { time_ms }: SealRef, seal: Seal | undefined): FolkmootError {
  const all = [...new Set(groupsIn(seal).flatMap((part) => databasesIn(seal, part)))].join(', ');
  const text = `the backup has no database "${name}" as of ${new Date(time_ms).toISOString()}`;
  return new FolkmootError(
    'NOT_FOUND',
    text,
    `It has ${all || 'no SQL'}. Choose an earlier restore point with --time.`,
  );
}
