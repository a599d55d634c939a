/** A `synchronous_commit` below `on` that comes as a parameter of `set_config` (sql/commit-level.ts). */
import { Client } from '../protocol/codes.ts';
import { message } from '../protocol/messages.ts';
import { type BoundSetting, isCommitSetting, isLowerLevel } from '../sql/commit-level.ts';

const HEADER_BYTES = 5;
const LENGTH_BYTES = 4;
/** With its length. A text is the same in both formats. */
const ON = Buffer.from('\0\0\0\x02on');

/** The Bind with `on` for each lower value; null when it has none. `nameEnd`: of the statement's name in it. */
export function raisedBind(bind: Buffer, nameEnd: number, settings: readonly BoundSetting[]): Buffer | null {
  const bounds = parameterBounds(bind, nameEnd + 1);
  const textOf = (parameter: number): string => {
    const [start, end] = [bounds[parameter - 1], bounds[parameter]];
    return start === undefined || end === undefined ? '' : bind.latin1Slice(start + LENGTH_BYTES, end);
  };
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

/** Where each parameter begins, and where the last one ends. None in a malformed message, which PostgreSQL refuses. */
function parameterBounds(bind: Buffer, formats: number): number[] {
  if (formats + 2 > bind.length) return [];
  let at = formats + 2 + 2 * bind.readUInt16BE(formats) + 2;
  if (at > bind.length) return [];
  const bounds = [at];
  for (let left = bind.readUInt16BE(at - 2); left > 0; left -= 1) {
    if (at + LENGTH_BYTES > bind.length) return [];
    at += LENGTH_BYTES + Math.max(0, bind.readInt32BE(at));
    bounds.push(at);
  }
  return at > bind.length ? [] : bounds;
}
