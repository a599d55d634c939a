/** Opens a repository, and reads from it. What it promises is in types.ts. */
import { decodeText } from '../../base/decode-text.ts';
import { FolkmootError } from '../../base/errors.ts';
import { type History, NO_HISTORY } from '../../cluster/backup/schedules.ts';
import { ChainIndex } from './chain-index.ts';
import { checkFormat, damaged, Envelope, FIRST_FORMAT, PLAIN_FORMAT } from './envelope.ts';
import { DESCRIPTION, Files, objectName, sealsAmong } from './files.ts';
import { FolderTarget } from './folder-target.ts';
import { checkDescribed, checkHistory } from './history.ts';
import { byPlace, sealAt, wrongTimes } from './order.ts';
import { Outline } from './outline.ts';
import { standbyClaim, whileClaimed } from './reader-claims.ts';
import { PAGE_SEALS } from './seal-search.ts';
import { inBatches, SEAL_READS_MAX, type Target } from './target.ts';
import type { ObjectRef, Repository, RepositoryOptions, Seal, SealRef } from './types.ts';
import { watchedTarget } from './watched-target.ts';
import { Writer } from './writer.ts';
import { markPromoted, writersOf } from './writer-epoch.ts';

/** So many seals take seconds to read, and many megabytes to hold. */
export const LONG_CHAIN = 1_000;

interface Description {
  readonly format: number;
  /** Of an encrypted repository: an empty file in its envelope, in base64. */
  readonly keyCheck?: string;
}

interface OpenOptions {
  /** For a writer: makes the repository if there is none. */
  readonly create?: boolean;
  /** Asked anew each time. A target that has lost it is refused instead of being made anew. */
  readonly history?: () => Promise<History>;
  /** Told every minute for which a request to the target has not ended. */
  readonly onSilence?: (error: FolkmootError) => void;
}

export async function openRepository(options: RepositoryOptions, how: OpenOptions = {}): Promise<Repository> {
  return repositoryOn(await openTarget(options, how.create ? DESCRIPTION : undefined), options.passphrase, how);
}

export async function repositoryOn(
  plain: Target,
  passphrase: string | undefined,
  { create = false, history, onSilence }: OpenOptions,
): Promise<Repository> {
  const target = onSilence === undefined ? plain : watchedTarget(plain, onSilence);
  const envelope = new Envelope(passphrase);
  const files = new Files(target, envelope);
  const index = new ChainIndex(files);
  const checkExpected = async (): Promise<void> => checkHistory(target, index, (await history?.()) ?? NO_HISTORY);
  await checkExpected();
  const description = await target.read(DESCRIPTION);
  if (description !== null) await checkDescription(parseDescription(description), target.location, envelope);
  else {
    // Without its description, the newest seal shows whether format and passphrase are right.
    const newest = (await index.landmarks()).at(-1);
    if (newest !== undefined) await files.getJson(newest.name);
    else if (!create) throw noBackup(target.location);
    if (create) await describe(target, envelope);
  }
  return {
    location: target.location,
    isEncrypted: envelope.isEncrypted,
    put: (chain, label, bytes, isCompressed) =>
      files.put(objectName(chain, label), bytes, isCompressed ? PLAIN_FORMAT : FIRST_FORMAT),
    get: (object) => files.get(object),
    seals: async () => (await inBatches(await files.chains(), (chain) => files.seals(chain))).flat().sort(byPlace),
    eachChain: (warn) => eachChain(index, warn),
    chains: () => files.chains(),
    sealsFrom: async (chain, number, count_max) => (await files.page(chain, number, count_max)).seals,
    lastSeal: (chain) => index.lastOf(chain),
    readSeal: ({ name }) => readSeal(files, name),
    findSeal: (time_ms, warn) => findSeal(index, target.location, time_ms, warn),
    lineage: (seal, known = []) => lineageOf(files, seal, known),
    checkPresent: (lineage) => files.checkPresent(lineage[0]?.chain ?? '', lineage.flatMap(objectsOf)),
    storedBytes: async (chain) => [...(await target.list(`data/${chain}`)).values()].reduce((a, b) => a + b, 0),
    whileReading: (chain, work) => whileClaimed(target, chain, work),
    claimFrom: standbyClaim(target),
    writers: () => writersOf(target),
    markPromoted: (promotion) => markPromoted(target, promotion),
    checkHistory: checkExpected,
    checkDescribed: () => checkDescribed(target),
    openWriter: (clusterId, generation, lease) => Writer.open(files, clusterId, generation, index, lease),
  };
}

/** Asks nothing of the target yet. `marker`: see `FolderTarget`. */
export async function openTarget({ target, s3 }: RepositoryOptions, marker?: string): Promise<Target> {
  if (target !== '' && !/^\w+:\//.test(target)) return new FolderTarget(target, marker);
  if (!target.startsWith('s3://')) {
    throw new FolkmootError(
      'OPTION_INVALID',
      'the target is of no known kind',
      'Name a folder, or s3://BUCKET/PREFIX.',
    );
  }
  if (s3 === undefined) {
    const cure =
      'Set --s3-endpoint, FOLKMOOT_S3_ACCESS_KEY and FOLKMOOT_S3_SECRET_KEY. Keys that rotate come from --s3-credentials-file, --s3-credentials-command or --s3-web-identity-token-file.';
    throw new FolkmootError('OPTION_INVALID', 'a bucket needs the address of its server and both keys', cure);
  }
  const { S3Target } = await import('./s3-target.ts');
  return new S3Target(target, s3);
}

async function describe(target: Target, envelope: Envelope): Promise<void> {
  const keyCheck = (await envelope.wrap(DESCRIPTION, Buffer.alloc(0))).toString('base64');
  const description: Description = { format: FIRST_FORMAT, ...(envelope.isEncrypted ? { keyCheck } : {}) };
  await target.write(DESCRIPTION, Buffer.from(`${JSON.stringify(description)}\n`));
}

function parseDescription(bytes: Buffer): Description {
  try {
    const description = JSON.parse(decodeText(bytes)) as Description;
    if (Number.isInteger(description.format)) return description;
    throw new TypeError('no format');
  } catch (cause) {
    const cure = 'Delete it: the backups can be read without it.';
    throw new FolkmootError('BACKUP_DAMAGED', `the backup's file ${DESCRIPTION} is damaged`, cure, { cause });
  }
}

async function checkDescription(
  { format, keyCheck }: Description,
  location: string,
  envelope: Envelope,
): Promise<void> {
  checkFormat(format, location);
  if (keyCheck === undefined) {
    if (!envelope.isEncrypted) return;
    const cure = 'Leave out the passphrase, or use a new target for encrypted backups.';
    throw new FolkmootError('BACKUP_WRONG_KEY', `the backups in ${location} are not encrypted`, cure);
  }
  if (!envelope.isEncrypted) {
    const cure = 'Set --passphrase-file or FOLKMOOT_PASSPHRASE.';
    throw new FolkmootError('BACKUP_WRONG_KEY', `the backups in ${location} are encrypted`, cure);
  }
  await envelope.unwrap(DESCRIPTION, Buffer.from(keyCheck, 'base64'));
}

async function* eachChain(index: ChainIndex, warn?: (text: string) => void): AsyncGenerator<SealRef[]> {
  const outline = new Outline(Number.POSITIVE_INFINITY);
  for (const chain of await index.names()) {
    const seals = await index.whole(chain);
    outline.add(seals);
    if (seals.length > 0) yield seals;
  }
  for (const line of wrongTimes(outline.seals(), Date.now())) warn?.(line);
}

async function findSeal(
  index: ChainIndex,
  location: string,
  time_ms?: number,
  warn?: (text: string) => void,
): Promise<SealRef> {
  const seals = await (time_ms === undefined ? index.landmarks() : index.landmarksAround(time_ms));
  if (seals.length === 0) throw noBackup(location);
  if (warn !== undefined) for (const line of wrongTimes(seals, Date.now())) warn(line);
  const found = time_ms === undefined ? seals.at(-1) : sealAt(seals, time_ms);
  if (found !== undefined) return found;
  const oldest_ms = seals.reduce((oldest, seal) => Math.min(oldest, seal.time_ms), Number.POSITIVE_INFINITY);
  const text = `the oldest moment in ${location} is ${new Date(oldest_ms).toISOString()}`;
  throw new FolkmootError('NOT_FOUND', text, 'Name that time or a later one.');
}

async function readSeal(files: Files, name: string): Promise<Seal> {
  const seal = await files.getJson<Seal>(name);
  if (seal === null) throw damaged(name, 'is missing');
  return seal;
}

async function lineageOf(files: Files, last: SealRef, known: readonly Seal[]): Promise<Seal[]> {
  const byName = new Map(known.map((seal) => [seal.name, seal]));
  const unknown = (await files.seals(last.chain)).filter(
    ({ name, number }) => number <= last.number && !byName.has(name),
  );
  // Read ahead, since a chain has thousands. One that fails matters only if it is needed, and is read again then.
  const readAhead = async ({ name, number }: SealRef): Promise<void> => {
    const seal = await readSeal(files, name).catch(() => null);
    if (seal !== null) byName.set(name, last.number - number < LONG_CHAIN ? seal : withoutTablets(seal));
  };
  await inBatches(unknown, readAhead, SEAL_READS_MAX);
  const lineage: Seal[] = [];
  for (let name: string | null = last.name; name !== null;) {
    const seal: Seal = byName.get(name) ?? (await readSeal(files, name));
    lineage.push(seal);
    name = seal.parent;
  }
  return lineage.reverse();
}

/** Most of a seal lists the tablets and their positions, which count only at the end of a lineage. */
function withoutTablets(seal: Seal): Seal {
  const part = seal.parts['tablets'];
  if (part === undefined) return seal;
  const detail = { ...(part.detail as object), tablets: [], positions: [] };
  return { ...seal, parts: { ...seal.parts, tablets: { ...part, detail } } };
}

/** Undefined when the target no longer has it. */
export async function listedSeal(repository: Repository, name: string): Promise<SealRef | undefined> {
  const [wanted] = sealsAmong([name]);
  const seals = wanted && (await repository.sealsFrom(wanted.chain, wanted.number, PAGE_SEALS));
  return seals?.find((seal) => seal.name === name);
}

export function objectsOf({ parts }: Pick<Seal, 'parts'>): ObjectRef[] {
  return Object.values(parts).flatMap(({ objects }) => objects);
}

export function noBackup(location: string): FolkmootError {
  const cure = 'Check the name, or make one with folkmoot backup.';
  return new FolkmootError('NOT_FOUND', `there is no complete backup in ${location}`, cure);
}
