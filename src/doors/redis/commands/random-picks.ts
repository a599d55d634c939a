/** How SRANDMEMBER, HRANDFIELD, ZRANDMEMBER and SPOP draw. */
import { ElementGathering } from '../collections/gathering.ts';
import type { CommandContext } from '../execution/context.ts';
import { ErrorText, ReplyTooLongError, replyError } from '../protocol/errors.ts';
import { REPLY_BYTES_MAX } from '../protocol/reply-writer.ts';

const INT64_MAX = 0x7fff_ffff_ffff_ffffn;

/** Picks with repetitions that one reply may hold; Redis goes on until its memory is used up. */
const REPEATED_MAX = 10_000_000;
const SAMPLES = 4;
const SAMPLE_PICKS = 256;

/** A count argument: negative ones allow repetitions. With `pairs` each pick is two elements of the reply. */
export function randomCount(context: CommandContext, index: number, pairs: boolean): number {
  const value = context.integer(index);
  if (value === -INT64_MAX - 1n) {
    throw replyError(`ERR value is out of range, value must between -${INT64_MAX} and ${INT64_MAX}`);
  }
  if (pairs && (value > INT64_MAX / 2n || value < -INT64_MAX / 2n)) throw replyError(ErrorText.outOfRange);
  if (value < -REPEATED_MAX) throw replyError(ErrorText.outOfRange);
  return context.number(index);
}

/**
 * Has `write` add so many picks to the reply. One that would be far too long is refused after its first picks, and not after all that fit.
 * The least of several samples counts, since a single one may have met a huge member.
 */
export function writePicks({ reply }: CommandContext, count: number, write: (index: number) => void): void {
  let [sampleStart, least_bytes] = [reply.mark(), Number.POSITIVE_INFINITY];
  for (let index = 0; index < count; index += 1) {
    write(index);
    if (index >= SAMPLES * SAMPLE_PICKS || (index + 1) % SAMPLE_PICKS !== 0) continue;
    least_bytes = Math.min(least_bytes, reply.mark() - sampleStart);
    sampleStart = reply.mark();
    if (index + 1 === SAMPLES * SAMPLE_PICKS && (least_bytes / SAMPLE_PICKS) * count > 2 * REPLY_BYTES_MAX)
      throw new ReplyTooLongError('the picks would not fit into a reply');
  }
}

/** `count` different numbers from 0 to size - 1, in random order. */
export function distinctRanks(context: CommandContext, size: number, count: number): number[] {
  new ElementGathering().hold(count);
  // Few of many: drawn again when drawn already. Many: a shuffle, cut off when there are enough.
  if (count * 4 < size) {
    const drawn = new Set<number>();
    while (drawn.size < count) drawn.add(context.draw(size));
    return [...drawn];
  }
  const all = Array.from({ length: size }, (_, index) => index);
  for (let index = 0; index < count; index += 1) {
    const other = index + context.draw(size - index);
    const moved = all[other] as number;
    all[other] = all[index] as number;
    all[index] = moved;
  }
  return all.slice(0, count);
}
