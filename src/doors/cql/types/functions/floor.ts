/** floor(): a time rounded down to a multiple of a duration, by the calendar in UTC. */
import { invalidRequest } from '../../errors.ts';
import type { NativeName } from '../data-type.ts';
import { type Duration, decodeDuration, durationText } from '../duration.ts';
import { addToTimestamp } from '../duration-arithmetic.ts';
import type { ScalarFunction } from '../function.ts';
import { calendarOf, dateOfTimestamp } from '../time.ts';
import { eightBytes, fourBytes, nativeFunction } from './native.ts';
import { milliseconds } from './times.ts';

const DAY_MS = 86_400_000n;
const MILLISECOND_NS = 1_000_000n;

export function floorFunctions(): ScalarFunction[] {
  return [
    ...instantFloors('timestamp', 'timestamp'),
    ...instantFloors('timeuuid', 'timestamp'),
    ...instantFloors('date', 'date'),
    floorFunction(['time', 'duration'], 'time', floorTime),
  ];
}

type Floor = (value: Buffer, step: Duration, start: Buffer | undefined) => Buffer;

function floorFunction(argumentTypes: readonly NativeName[], returnType: NativeName, floor: Floor): ScalarFunction {
  return nativeFunction('floor', argumentTypes, returnType, (value, duration, start?: Buffer) => {
    if (value.length === 0 || duration.length === 0 || start?.length === 0) return null;
    const step = decodeDuration(duration);
    if (step.months < 0 || step.days < 0 || step.nanoseconds < 0n)
      throw invalidRequest('Negative durations are not supported by the floor function');
    return floor(value, step, start);
  });
}

/** One counts from 1970, and the other from its third argument. */
function instantFloors(from: 'timestamp' | 'timeuuid' | 'date', to: 'timestamp' | 'date'): ScalarFunction[] {
  const floor: Floor = (value, step, start) => {
    checkPrecision(to, step);
    const floor_ms = floorInstant(milliseconds(from, value), step, start === undefined ? 0n : milliseconds(to, start));
    return to === 'date' ? fourBytes(dateOfTimestamp(Number(floor_ms))) : eightBytes(floor_ms);
  };
  return [floorFunction([from, 'duration'], to, floor), floorFunction([from, 'duration', to], to, floor)];
}

function checkPrecision(type: 'timestamp' | 'date', step: Duration): void {
  if (type === 'date' ? step.nanoseconds === 0n : step.nanoseconds % MILLISECOND_NS === 0n) return;
  const [what, unit] = type === 'date' ? ['floor on date values', 'day'] : ['floor', 'millisecond'];
  throw invalidRequest(
    `The ${what} cannot be computed for the ${durationText(step)} duration as precision is below 1 ${unit}`,
  );
}

function floorInstant(time_ms: bigint, { months, days, nanoseconds }: Duration, start_ms: bigint): bigint {
  if (start_ms > time_ms) throw invalidRequest('The floor function starting time is greater than the provided time');
  const fixed_ms = BigInt(days) * DAY_MS + nanoseconds / MILLISECOND_NS;
  if (months === 0) return fixed_ms === 0n ? time_ms : time_ms - ((time_ms - start_ms) % fixed_ms);
  const after = (steps: number): bigint =>
    addToTimestamp(start_ms, { months: steps * months, days: 0, nanoseconds: 0n }, 1) + BigInt(steps) * fixed_ms;
  let most = Math.floor((monthOf(time_ms) - monthOf(start_ms)) / months);
  // Cassandra keeps a calendar month together, even where a start in mid-month puts the result after the time.
  if (fixed_ms === 0n) return after(most);
  // A timestamp spans billions of months, so the number of steps is found by bisection.
  let least = 0;
  while (least < most) {
    const middle = Math.ceil((least + most) / 2);
    if (after(middle) <= time_ms) least = middle;
    else most = middle - 1;
  }
  return after(least);
}

function monthOf(time_ms: bigint): number {
  const [year, month] = calendarOf(Number(time_ms / DAY_MS) - (time_ms % DAY_MS < 0n ? 1 : 0));
  return year * 12 + month;
}

function floorTime(value: Buffer, { months, days, nanoseconds }: Duration): Buffer {
  if (months !== 0 || days !== 0 || nanoseconds > DAY_MS * MILLISECOND_NS)
    throw invalidRequest('For time values, the floor can only be computed for durations smaller that a day');
  const time_ns = value.readBigInt64BE(0);
  return nanoseconds === 0n ? value : eightBytes(time_ns - (time_ns % nanoseconds));
}
