/** The commands that only remove. They are taken when the disk is full, since they are its cure. */
import type { Request } from '../protocol/request.ts';

const REMOVALS: ReadonlySet<string> = new Set([
  ...['DEL', 'UNLINK', 'GETDEL', 'DELEX', 'DELIFEQ', 'FLUSHDB', '@FLUSH', '@EVICT', '@FT.PURGE'],
  ...['HDEL', 'HGETDEL', 'SREM', 'SPOP', 'XDEL', 'XDELEX', 'XACKDEL', 'XTRIM'],
  ...['LPOP', 'RPOP', 'LMPOP', 'BLPOP', 'BRPOP', 'BLMPOP', 'LREM', 'LTRIM'],
  ...['ZREM', 'ZREMRANGEBYLEX', 'ZREMRANGEBYRANK', 'ZREMRANGEBYSCORE'],
  ...['ZPOPMIN', 'ZPOPMAX', 'ZMPOP', 'BZPOPMIN', 'BZPOPMAX', 'BZMPOP'],
]);
/** Arguments of `@BLOCK` before the command that it carries. */
const BLOCK_HEAD = 4;

/** Also true for a transaction of nothing else: some clients wrap every pipeline in one. */
export function onlyRemoves(request: Request): boolean {
  const isRemoval = (at: number, count = request.count - at): boolean => {
    const name = request.string(at).toUpperCase();
    if (name !== 'JSON.DEL' && name !== 'JSON.FORGET') return REMOVALS.has(name);
    // With another path than the root, the rest of the document is written again.
    return count === 2 || (count === 3 && request.length(at + 2) === 1 && '$.'.includes(request.string(at + 2)));
  };
  if (request.string(0) === '@BLOCK') return isRemoval(BLOCK_HEAD);
  if (request.string(0) !== '@EXEC') return isRemoval(0);
  for (let at = 2 + 2 * Number(request.string(1)); at < request.count; at += 1 + Number(request.string(at))) {
    if (!isRemoval(at + 1, Number(request.string(at)))) return false;
  }
  return true;
}
