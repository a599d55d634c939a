/** What a database holds, in a form that can be compared. Each server sums up its own rows, so that none cross the network. */
import { quotedName } from '../database-facts.ts';
import type { Relation } from './relations.ts';
import { literal } from './side.ts';

const PIECE_BYTES = 4 * 1024 * 1024;

export interface Content {
  readonly label: string;
  /** Of a sequence, its last value. */
  readonly rows: string;
  /** Of a sequence, whether that value is used. */
  readonly digest: string;
}

/** Text is summed up in one encoding, whichever the side has. The order of rows does not count, but their number does. */
function sumOf(text: string, encoding: string): string {
  return `coalesce(sum(('x' || left(md5(convert_to(${text}, ${literal(encoding)})), 16))::bit(64)::bigint), 0)::text`;
}

/** Of tables and sequences. `encoding`: the source's; undefined to count rows only. */
export function queriesOf(relations: readonly Relation[], encoding: string | undefined): string[] {
  return relations.map(({ kind, label, sql, columns, filter }) => {
    const start = `SELECT ${literal(label)} AS label`;
    if (kind === 'sequence') return `${start}, last_value::text AS rows, is_called::text AS digest FROM ${sql}`;
    const row = `ROW(${Object.keys(columns).map(quotedName).join(', ')})::text`;
    const digest = encoding === undefined ? "''" : sumOf(row, encoding);
    return `${start}, count(*)::text AS rows, ${digest} AS digest FROM ONLY ${sql} ${filter ?? ''}\n`;
  });
}

/** In pieces, since one may be larger than a value can be. */
export const LARGE_OBJECTS = `WITH RECURSIVE piece AS (
    SELECT oid, -1::bigint AS number, ${PIECE_BYTES} AS length, '' AS hash FROM pg_largeobject_metadata
    UNION ALL SELECT oid, number + 1, length(bytes), md5(bytes)
      FROM piece, lo_get(oid, (number + 1) * ${PIECE_BYTES}, ${PIECE_BYTES}) bytes WHERE length = ${PIECE_BYTES})
  SELECT 'large objects' AS label, count(DISTINCT oid)::text AS rows, ${sumOf('ROW(oid, number, hash)::text', 'UTF8')} AS digest FROM piece`;

/** Both are answers to the same queries. */
export function differingContents(source: readonly Content[], target: readonly Content[]): string[] {
  return source.flatMap(({ label, rows, digest }, index) => {
    const other = target[index];
    if (other?.rows !== rows) return `${label}: ${rows} in the source, ${other?.rows} in the target`;
    return other.digest === digest ? [] : `${label}: ${rows} on both sides, but with other values`;
  });
}
