/** What a seal says about tablets. Its objects are the pieces of the stream since the seal before, in order. */
import { FolkmootError } from '../base/errors.ts';
import { isStreamVersion, type TabletSpan } from '../cluster/backup/stream.ts';
import { ClusterVersion } from '../cluster/cluster-version.ts';
import type { Position } from './capture.ts';
import type { ObjectRef, Seal, SealPart } from './repository/types.ts';

export type TabletsPart = SealPart<{
  /** Of the stream's records. What the doors store in them follows the seal's `clusterVersion`. */
  readonly version: number;
  /** Each of their sections by itself. */
  readonly tablets: readonly TabletSpan[];
  readonly positions: readonly Position[];
}>;

export function tabletsPartOf({ parts, name, writtenBy }: Seal): TabletsPart {
  const part = parts['tablets'] as TabletsPart | undefined;
  if (part !== undefined && isStreamVersion(part.detail.version)) return part;
  throw new FolkmootError(
    'WRONG_VERSION',
    `${name} was written by Folkmoot ${writtenBy}, in a format that this version cannot read`,
    'Use that version or a later one.',
  );
}

/** The pieces of the stream, in order. */
export function objectsOfTablets(seals: readonly Seal[]): ObjectRef[] {
  return seals.flatMap((seal) => tabletsPartOf(seal).objects);
}

export function bytesOfObjects(objects: readonly ObjectRef[]): number {
  return objects.reduce((sum, { bytes }) => sum + bytes, 0);
}

/** Stamps and ids in the data contain terms up to this one. */
export function highestTerm(seal: Seal): number {
  return Math.max(...tabletsPartOf(seal).detail.positions.map(({ log }) => log.term));
}

/** Whether an empty cluster takes the bases of this lineage as files. One that may take the lineage at all then has cluster version 6. */
export function isCopiedAsFiles(lineage: readonly Seal[]): boolean {
  return (lineage.at(-1)?.clusterVersion ?? 0) >= ClusterVersion.v0_6;
}
