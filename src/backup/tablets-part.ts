/** What a seal says about tablets. Its objects are the pieces of the stream since the seal before, in order. */
import { FolkmootError } from '../base/errors.ts';
import { isStreamVersion, type TabletSpan } from '../cluster/backup/stream.ts';
import type { Position } from './capture.ts';
import type { Seal, SealPart } from './repository/types.ts';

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
