/** The parameters of a Bind, for the few statements whose effects depend on them. */
import { isTrueParameter } from '../sql/local-flag.ts';
import type { Effects } from '../sql/statement-effects.ts';

const HEADER_BYTES = 5;
const LENGTH_BYTES = 4;

/** What a statement does with these parameters. Of a Bind that has not come whole, the worst is assumed. */
export function effectsWhenBound(effects: Effects, bind: Buffer): Effects {
  const { whenLocal } = effects;
  if (whenLocal === null) return effects;
  const nameEnd = bind.indexOf(0, bind.indexOf(0, HEADER_BYTES) + 1);
  const bounds = parameterBounds(bind, nameEnd + 1);
  for (const flag of whenLocal.flags) if (!isTrueParameter(parameterText(bind, bounds, flag))) return effects;
  return whenLocal.effects;
}

/** `parameter` counts from 1. Empty for NULL, and for one that is missing. */
export function parameterText(bind: Buffer, bounds: readonly number[], parameter: number): string {
  const [start, end] = [bounds[parameter - 1], bounds[parameter]];
  return start === undefined || end === undefined ? '' : bind.latin1Slice(start + LENGTH_BYTES, end);
}

/** Where each parameter begins, and where the last one ends. None in a malformed message, which PostgreSQL refuses. */
export function parameterBounds(bind: Buffer, formats: number): number[] {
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
