/** A `synchronous_commit` below `on` that comes as a parameter of `set_config` (sql/commit-level.ts). */
import { Client } from '../protocol/codes.ts';
import { message } from '../protocol/messages.ts';
import { type BoundSetting, isCommitSetting, isLowerLevel } from '../sql/commit-level.ts';
import { parameterBounds, parameterText } from './bind-values.ts';

const HEADER_BYTES = 5;
/** With its length. A text is the same in both formats. */
const ON = Buffer.from('\0\0\0\x02on');

/** The Bind with `on` for each lower value; null when it has none. `nameEnd`: of the statement's name in it. */
export function raisedBind(bind: Buffer, nameEnd: number, settings: readonly BoundSetting[]): Buffer | null {
  const bounds = parameterBounds(bind, nameEnd + 1);
  const textOf = (parameter: number): string => parameterText(bind, bounds, parameter);
  const lower = settings
    .filter(({ name, value }) => isLowerLevel(textOf(value)) && (name === 0 || isCommitSetting(textOf(name))))
    .sort((one, other) => one.value - other.value);
  if (lower.length === 0) return null;
  const pieces: Buffer[] = [];
  let from: number | undefined = HEADER_BYTES;
  for (const { value } of lower) {
    pieces.push(bind.subarray(from, bounds[value - 1]), ON);
    from = bounds[value];
  }
  pieces.push(bind.subarray(from));
  return message(Client.bind, Buffer.concat(pieces));
}
