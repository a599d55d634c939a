/**
 * One operation on huge varints or decimals takes milliseconds, and a short statement can ask for hundreds in each row. So
 * slow operations share a budget in each turn of the event loop.
 */
import { invalidRequest } from '../errors.ts';
import type { DataType } from './data-type.ts';

const TURN_MS_MAX = 1_500;
/** Operations on ordinary numbers take microseconds, and do not count. */
const SLOW_MS = 0.2;

let spent_ms = 0;

export function isUnboundedNumber(type: DataType): boolean {
  return type.kind === 'native' && (type.name === 'varint' || type.name === 'decimal');
}

/** Throws InvalidRequest when the budget is used up. */
export function chargeArithmetic(duration_ms: number): void {
  if (duration_ms < SLOW_MS) return;
  if (spent_ms === 0) setImmediate(renew);
  // A pause of the whole process is not the statement's fault.
  spent_ms += Math.min(duration_ms, TURN_MS_MAX / 10);
  if (spent_ms <= TURN_MS_MAX) return;
  throw invalidRequest(`Arithmetic ran longer than ${TURN_MS_MAX} ms at a time: use fewer digits, or smaller pages`);
}

function renew(): void {
  spent_ms = 0;
}
