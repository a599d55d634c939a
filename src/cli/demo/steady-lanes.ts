/** Lanes that take turns, at a steady rate. */
import { type Lane, valueFor, type Writer } from '../../testing/writes/write-load.ts';

/** `rate`: writes a second, of all lanes together. */
export function steadyLanes(
  writers: readonly Writer[],
  prefix: string,
  rate: number,
  tabletOf: (key: string) => number,
): Lane[] {
  return writers.map((writer, lane) => {
    let due_ms = performance.now() + (1_000 * lane) / rate;
    return {
      writer,
      next(number) {
        const key = `${prefix}:${lane}:${number}`;
        return { key, value: valueFor(key), tablet: tabletOf(key) };
      },
      pause_ms() {
        // What was missed in a gap is not made up for: the load after it stays the same as before.
        const now_ms = performance.now();
        const ahead_ms = due_ms - now_ms;
        due_ms = Math.max(due_ms, now_ms) + (1_000 * writers.length) / rate;
        return ahead_ms;
      },
    };
  });
}
