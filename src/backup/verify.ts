/** Reads every seal and every object of a repository, and tells which moments can be restored. */
import { FolkmootError } from '../base/errors.ts';
import { checkedPiece } from './checked-piece.ts';
import { Progress, type Report } from './progress.ts';
import { damaged } from './repository/envelope.ts';
import { noBackup, objectsOf } from './repository/repository.ts';
import { inBatches } from './repository/target.ts';
import type { Repository, SealRef } from './repository/types.ts';
import { objectsOfTablets } from './tablets-part.ts';

const OBJECTS_AT_ONCE = 4;

export interface ChainVerdict {
  /** The newest seal that has all it needs. */
  readonly intact: SealRef | undefined;
  readonly problems: readonly string[];
  readonly bytes: number;
}

/** Oldest first, chains and seals alike. Throws NOT_FOUND when there is none. `warn`: as for `eachChain`. */
export async function* chainsOf(
  repository: Repository,
  warn?: (text: string) => void,
): AsyncGenerator<[string, SealRef[]]> {
  let isEmpty = true;
  for await (const seals of repository.eachChain(warn)) {
    isEmpty = false;
    yield [seals[0]?.chain ?? '', seals];
  }
  if (isEmpty) throw noBackup(repository.location);
}

export function verifyChain(repository: Repository, refs: readonly SealRef[], report: Report): Promise<ChainVerdict> {
  return repository.whileReading(refs[0]?.chain ?? '', () => readChain(repository, refs, report));
}

async function readChain(repository: Repository, refs: readonly SealRef[], report: Report): Promise<ChainVerdict> {
  const problems: string[] = [];
  const note = (error: unknown): null => {
    if (!(error instanceof FolkmootError && ['BACKUP_DAMAGED', 'BACKUP_WRONG_KEY'].includes(error.code))) throw error;
    problems.push(error.message);
    return null;
  };
  const seals = (await inBatches(refs, (ref) => repository.readSeal(ref).catch(note))).filter((seal) => seal !== null);
  // Throws for a format that is too new.
  const pieces = new Set(objectsOfTablets(seals));
  const objects = seals.flatMap(objectsOf);
  const bytes = objects.reduce((sum, object) => sum + object.bytes, 0);
  const progress = new Progress(report, `reading ${refs[0]?.chain}`, bytes);
  const good = new Set<string | null>([null]);
  await inBatches(
    objects,
    async (object) => {
      const read = pieces.has(object) ? checkedPiece(repository, object) : repository.get(object);
      if ((await read.catch(note)) !== null) good.add(object.name);
      progress.add(object.bytes);
    },
    OBJECTS_AT_ONCE,
  );
  const listed = new Set(refs.map(({ name }) => name));
  for (const seal of seals) {
    if (seal.parent !== null && !listed.has(seal.parent)) note(damaged(seal.parent, 'is missing'));
    if (good.has(seal.parent) && objectsOf(seal).every(({ name }) => good.has(name))) good.add(seal.name);
  }
  return { intact: refs.findLast(({ name }) => good.has(name)), problems, bytes };
}
