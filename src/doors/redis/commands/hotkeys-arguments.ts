/** The arguments of HOTKEYS START. */
import { SLOT_COUNT } from '../../../cluster/view.ts';
import { ErrorText, replyError } from '../protocol/errors.ts';
import type { Request } from '../protocol/request.ts';
import { HOT_KEYS_MAX, type ProfileOptions } from '../stats/key-profile.ts';

const COUNT_DEFAULT = 10;
const DURATION_S_MAX = 1_000_000;

/** Throws `ReplyError`. */
export function profileOptions(request: Request): ProfileOptions {
  let at = 2;
  const word = (): string => {
    if (at >= request.count) throw replyError(ErrorText.syntax);
    at += 1;
    return request.word(at - 1);
  };
  const number = (min: number, max: number, refusal: string): number => {
    const given = word();
    if (!/^\d{1,10}$/.test(given) || Number(given) < min || Number(given) > max) throw replyError(`ERR ${refusal}`);
    return Number(given);
  };
  if (request.count < 4 || word() !== 'METRICS') throw replyError('ERR METRICS parameter is required');
  const metrics = Array.from({ length: number(1, 2, 'METRICS count must be > 0 and <= 2') }, word);
  const [byCpu, byNet] = [metrics.includes('CPU'), metrics.includes('NET')];
  if (!byCpu && !byNet) throw replyError('ERR METRICS no valid metrics passed. Supported: CPU|NET');
  if (metrics[0] === metrics[1]) throw replyError(`ERR METRICS ${metrics[0]} defined more than once!`);
  let [count, duration_ms, ratio] = [COUNT_DEFAULT, Number.POSITIVE_INFINITY, 1];
  let slots: Set<number> | undefined;
  const slot = (): number => number(0, SLOT_COUNT - 1, 'Invalid or out of range slot');
  while (at < request.count) {
    const option = word();
    if (option === 'COUNT') count = number(1, HOT_KEYS_MAX, `COUNT must be between 1 and ${HOT_KEYS_MAX}`);
    else if (option === 'DURATION')
      duration_ms = 1_000 * number(1, DURATION_S_MAX, `DURATION must be between 1 and ${DURATION_S_MAX}`);
    else if (option === 'SAMPLE') ratio = number(1, 2 ** 31 - 1, 'SAMPLE ratio must be positive');
    else if (option === 'SLOTS')
      slots = new Set(
        Array.from({ length: number(1, SLOT_COUNT, `SLOTS count must be between 1 and ${SLOT_COUNT}`) }, slot),
      );
    else throw replyError(ErrorText.syntax);
  }
  return { byCpu, byNet, count, duration_ms, ratio, slots };
}
