/**
 * What a seal says about SQL (docs/internals/backup-format.md). Its version is that of the envelope.
 */
import type { Content, SourceServer } from '../../pg/backup/calls.ts';
import type { ObjectRef, Seal, SealPart } from '../repository/types.ts';

/** How far the log has been copied. */
export interface LogEnd {
  readonly lsn: string;
  /** Its last bytes, in base64. A primary that has others there is on another history. */
  readonly tail: string;
}

export interface SqlDetail {
  readonly server: SourceServer;
  readonly settings: Readonly<Record<string, string>>;
  readonly restorePoint: string;
  /** It has a base of its own, and needs no SQL of earlier seals. */
  readonly hasBase: boolean;
  /** One for each object. */
  readonly contents: readonly Content[];
  readonly end: LogEnd;
}

export interface Piece {
  readonly object: ObjectRef;
  readonly content: Content;
}

export function sqlPartOf(seal: Seal | null | undefined): SealPart<SqlDetail> | undefined {
  return seal?.parts['sql'] as SealPart<SqlDetail> | undefined;
}

/** The newest base, and the log from there on. */
export function piecesOf(lineage: readonly Seal[]): Piece[] {
  const parts = lineage.flatMap((seal) => sqlPartOf(seal) ?? []);
  return parts
    .slice(parts.findLastIndex(({ detail }) => detail.hasBase))
    .flatMap(({ objects, detail }) =>
      objects.map((object, at) => ({ object, content: detail.contents[at] as Content })),
    );
}
