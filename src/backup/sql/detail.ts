/**
 * What a seal says about SQL (docs/internals/backup-format.md). Its version is that of the envelope.
 */
import type { Content, SourceServer } from '../../pg/backup/calls.ts';
import { FIRST_GROUP, type GroupId, inGroup } from '../../pg/group/group-record.ts';
import type { ObjectRef, Seal, SealPart } from '../repository/types.ts';

const PART = 'sql';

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
  /** The LSN at which the record of the restore point ends. Releases before 0.5 leave it out. */
  readonly mark?: string | undefined;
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

export function partName(group: GroupId): string {
  return inGroup(PART, group);
}

export function sqlPartOf(seal: Seal | null | undefined, group = FIRST_GROUP): SealPart<SqlDetail> | undefined {
  return seal?.parts[partName(group)] as SealPart<SqlDetail> | undefined;
}

/** In order of their ids. */
export function groupsIn(seal: Seal | undefined): GroupId[] {
  const names = Object.keys(seal?.parts ?? {}).map((name) => name.split('.'));
  return names.flatMap(([name, id = FIRST_GROUP]) => (name === PART ? [Number(id)] : [])).sort((a, b) => a - b);
}

/** The newest base, and the log from there on. */
export function piecesOf(lineage: readonly Seal[], group: GroupId): Piece[] {
  const parts = lineage.flatMap((seal) => sqlPartOf(seal, group) ?? []);
  return parts.slice(parts.findLastIndex(({ detail }) => detail.hasBase)).flatMap(piecesIn);
}

export function piecesIn({ objects, detail }: SealPart<SqlDetail>): Piece[] {
  return objects.map((object, at) => ({ object, content: detail.contents[at] as Content }));
}

export function bytesOf(pieces: readonly Piece[]): number {
  return pieces.reduce((sum, { object }) => sum + object.bytes, 0);
}
