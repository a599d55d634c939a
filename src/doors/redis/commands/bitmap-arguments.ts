/** What the commands on bits share: reading an offset. */
import type { CommandContext } from '../execution/context.ts';
import { replyError } from '../protocol/errors.ts';
import { parseInteger } from '../protocol/request.ts';

const OFFSET_TEXT = 'ERR bit offset is not an integer or out of range';
const HASH_SIGN = 0x23;

/**
 * A bit offset. With `fieldWidth` above 0 it may be written `#3`: the fourth field of that width.
 */
export function bitOffset(context: CommandContext, index: number, fieldWidth = 0): number {
  const { request, limits } = context;
  const start = request.start(index);
  const counted = fieldWidth > 0 && request.length(index) > 0 && request.buffer[start] === HASH_SIGN;
  const number = parseInteger(request.buffer, counted ? start + 1 : start, request.end(index));
  if (number === undefined) throw replyError(OFFSET_TEXT);
  const offset = counted ? number * BigInt(fieldWidth) : number;
  if (offset < 0n || offset >= BigInt(limits.bulkBytes_max) * 8n) throw replyError(OFFSET_TEXT);
  return Number(offset);
}
