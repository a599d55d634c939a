/** Which pieces of a stretch of seals a standby's group needs, and where they lead it, as pure functions. */
import { assert } from '../../base/assert.ts';
import { FolkmootError } from '../../base/errors.ts';
import { STANDARD_DATABASES } from '../../pg/databases/directory.ts';
import type { GroupPoint, SqlPoint } from '../../pg/feed/sql-point.ts';
import type { GroupId } from '../../pg/group/group-record.ts';
import type { Seal } from '../repository/types.ts';
import { groupsIn, type Piece, piecesIn, sqlPartOf } from './detail.ts';

export interface GroupStep {
  readonly point: GroupPoint;
  readonly pieces: readonly Piece[];
}

/** A part stays in its group, and new parts take the other groups in their order. */
export function placeParts(
  parts: readonly GroupId[],
  groups: readonly GroupId[],
  before: SqlPoint,
): Map<GroupId, GroupId> {
  const free = groups.filter((id) => !parts.includes(before[id]?.part ?? 0));
  return new Map(
    parts.map((part) => {
      const group = groups.find((id) => before[id]?.part === part) ?? free.shift();
      assert(group !== undefined, 'there is a group for each part');
      return [group, part];
    }),
  );
}

/** The point's base is `step` when the pieces have a base backup. Null when the seals do not go on from `before`. */
export function planStep(step: number, seals: readonly Seal[], part: GroupId, before?: GroupPoint): GroupStep | null {
  let base = before?.base ?? 0;
  let end = BigInt(before?.end ?? 0);
  let pieces: Piece[] = [];
  for (const each of seals.flatMap((seal) => sqlPartOf(seal, part) ?? [])) {
    if (each.detail.hasBase) [base, end, pieces] = [step, 0n, []];
    for (const piece of piecesIn(each)) {
      const from = 'lsn' in piece.content ? BigInt(piece.content.lsn) : null;
      // The log of a new chain overlaps that of the old one.
      if (from !== null && from + BigInt(piece.object.bytes) <= end) continue;
      if (from !== null && end !== 0n && from > end) base = 0;
      if (from !== null) end = from + BigInt(piece.object.bytes);
      pieces.push(piece);
    }
  }
  return base === 0 ? null : { point: { ...pointOf(seals.at(-1), part), base, end: String(end) }, pieces };
}

function pointOf(seal: Seal | undefined, part: GroupId): Omit<GroupPoint, 'base' | 'end'> {
  const detail = sqlPartOf(seal, part)?.detail;
  if (detail?.mark === undefined) {
    const text = 'a standby cannot follow the SQL of this restore point, which an older version has made';
    throw new FolkmootError('WRONG_VERSION', text, 'Upgrade the primary, and let it make another one.');
  }
  const { server, mark, settings } = detail;
  const { systemIdentifier, version, segmentBytes, timeline, history } = server;
  const databases =
    groupsIn(seal).length > 1 ? server.databases.filter((name) => !STANDARD_DATABASES.includes(name)) : [];
  return { systemIdentifier, version, segmentBytes, timeline, history, part, mark, settings, databases };
}
