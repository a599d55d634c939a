/**
 * How far one database is recovered. PostgreSQL's own `recovery_target_time` would go on up to the next commit: it would replay the
 * removal of a database's files, which precedes the commit of DROP DATABASE, and fail where no commit follows. So the last commit
 * up to the time is looked for in the backup, and recovery stops just behind it.
 */
import { assert } from '../../base/assert.ts';
import { FolkmootError } from '../../base/errors.ts';
import { ClusterVersion } from '../../cluster/cluster-version.ts';
import type { GroupId } from '../../pg/group/group-record.ts';
import { checkCovered } from '../covered-time.ts';
import type { Repository, Seal } from '../repository/types.ts';
import type { SqlOptions } from './capture.ts';
import { groupsIn, type Piece, piecesOf, sqlPartOf } from './detail.ts';
import { commitsIn } from './log-commits.ts';

const LOG_ENDS = 'the log in the backup ends there; a running backup has more after its next restore point';

export interface DatabaseMoment {
  readonly time_ms: number;
  readonly chain: string;
  /** The id that the database's group had. */
  readonly part: GroupId;
  readonly lineage: readonly Seal[];
  /** Where the last commit begins that is replayed. Left out: recovery stops at the restore point of the last seal. */
  readonly lastCommit?: bigint;
}

/** The log between two seals, held against a time. */
interface Stretch {
  readonly part: GroupId;
  /** Where the last commit up to the time begins. */
  readonly lastCommit: bigint | undefined;
  readonly hasLaterCommit: boolean;
}

/** `time_us`: without it, the newest restore point. */
export async function findMoment(options: SqlOptions, name: string, time_us?: number): Promise<DatabaseMoment> {
  const { repository, report } = options;
  const time_ms = time_us === undefined ? undefined : Math.floor(time_us / 1_000);
  const found = await repository.findSeal(time_ms, (line) => report(`warning: ${line}`));
  const earlier = await repository.lineage(found);
  const isBetween = time_us !== undefined && time_us > found.time_ms * 1_000;
  const instant = isBetween ? await findInstant(options, name, time_us, earlier) : { lineage: earlier };
  if ('part' in instant) return instant;
  const seal = lastOf(instant.lineage);
  checkCovered(time_ms, seal);
  const part = partWith(seal, name);
  if (part === undefined) throw noDatabase(name, seal);
  if ('obstacle' in instant) report(`warning: the restore point before --time is used, since ${instant.obstacle}`);
  return { time_ms: seal.time_ms, chain: seal.chain, part, lineage: instant.lineage };
}

/**
 * Or the restore point before it, and why the backup cannot give more. A seal's time is read after its mark, and from another machine's
 * clock than the times of commits. So it says only where the search begins.
 */
async function findInstant(
  { repository, link }: SqlOptions,
  name: string,
  time_us: number,
  start: readonly Seal[],
): Promise<DatabaseMoment | { readonly lineage: readonly Seal[]; readonly obstacle: string }> {
  let lineage = start;
  if ((link.clusterVersion ?? 0) < ClusterVersion.v0_7)
    return { lineage, obstacle: 'a restore to an instant needs cluster version 7' };
  for (; lineage.length > 1; lineage = lineage.slice(0, -1)) {
    const stretch = await lastStretch(repository, lineage, name, time_us);
    if (typeof stretch !== 'object' || !stretch.hasLaterCommit) break;
  }
  for (;;) {
    const seal = lastOf(lineage);
    const [next] = await repository.sealsFrom(seal.chain, seal.number + 1, 1);
    if (next === undefined) return { lineage, obstacle: LOG_ENDS };
    const longer = await repository.lineage(next, lineage);
    const stretch = await lastStretch(repository, longer, name, time_us);
    if (stretch === undefined) throw noDatabase(name, seal);
    if (typeof stretch === 'string') return { lineage, obstacle: stretch };
    const { part, lastCommit, hasLaterCommit } = stretch;
    const moment = { time_ms: Math.floor(time_us / 1_000), chain: seal.chain, part };
    if (lastCommit === undefined) {
      // The backup itself commits just behind each mark, so the time may well lie before this one.
      if (hasLaterCommit && sqlPartOf(seal, part)?.detail.hasBase) throw beforeBase(seal);
      return { ...moment, lineage };
    }
    if (hasLaterCommit) return { ...moment, lineage: longer, lastCommit };
    lineage = longer;
  }
}

/** Between the last two seals, or why it cannot be read. Undefined if neither has the database. */
async function lastStretch(
  repository: Repository,
  lineage: readonly Seal[],
  name: string,
  time_us: number,
): Promise<Stretch | string | undefined> {
  const ends = [lineage.at(-2), lineage.at(-1)];
  const [before, after] = ends.map((seal) => partWith(seal, name));
  const part = before ?? after;
  if (part === undefined) return undefined;
  if ((after ?? part) !== part) return 'the database was moved to another group just then';
  const [from, to] = ends.map((seal) => sqlPartOf(seal, part)?.detail);
  if (from?.mark === undefined || to?.mark === undefined || to.hasBase) return 'the log in the backup has a gap there';
  const [first, end] = [BigInt(from.mark), BigInt(to.mark)];
  let lastCommit: bigint | undefined;
  for await (const commit of commitsIn(first, logFrom(repository, piecesOf(lineage, part), first))) {
    if (commit.lsn >= end) break;
    if (commit.time_us > time_us) return { part, lastCommit, hasLaterCommit: true };
    lastCommit = commit.lsn;
  }
  return { part, lastCommit, hasLaterCommit: false };
}

function lastOf(lineage: readonly Seal[]): Seal {
  const seal = lineage.at(-1);
  assert(seal !== undefined, 'a lineage has a seal');
  return seal;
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

function beforeBase({ time_ms }: Seal): FolkmootError {
  const time = new Date(time_ms).toISOString();
  const text = `the full copy of SQL as of ${time} may have later commits than --time, by the primary's clock`;
  return new FolkmootError('NOT_FOUND', text, `Name an earlier time. To use that copy, write --time ${time}`);
}

function noDatabase(name: string, seal: Seal): FolkmootError {
  const all = [...new Set(groupsIn(seal).flatMap((part) => databasesIn(seal, part)))].join(', ');
  const text = `the backup has no database "${name}" as of ${new Date(seal.time_ms).toISOString()}`;
  return new FolkmootError(
    'NOT_FOUND',
    text,
    `It has ${all || 'no SQL'}. Choose an earlier restore point with --time.`,
  );
}
