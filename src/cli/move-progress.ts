/** Bytes and time left of replicas that are being copied, from what the cluster says again and again. */
import type { MoveStatus } from '../admin/cluster-status.ts';
import { bytesText } from '../base/count.ts';

export class MoveProgress {
  /** When a tablet last arrived, or bytes were last copied. */
  advancedAt_ms: number;
  #first: { readonly bytes: number; readonly at_ms: number } | null = null;
  #least = { bytes: Number.POSITIVE_INFINITY, tablets: Number.POSITIVE_INFINITY };

  constructor(now_ms: number) {
    this.advancedAt_ms = now_ms;
  }

  /** A line for people. */
  note(moves: readonly MoveStatus[], now_ms: number): string {
    const bytes = moves.reduce((sum, { left_bytes }) => sum + left_bytes, 0);
    if (this.#first !== null && (bytes < this.#least.bytes || moves.length < this.#least.tablets))
      this.advancedAt_ms = now_ms;
    this.#least = { bytes: Math.min(bytes, this.#least.bytes), tablets: Math.min(moves.length, this.#least.tablets) };
    // Sizes become known, and grow, while it runs.
    if (this.#first === null || bytes > this.#first.bytes) {
      this.#first = { bytes, at_ms: now_ms };
      this.#least.bytes = bytes;
    }
    const line = `${moves.length} tablets and ${bytesText(bytes)} left`;
    const copied = this.#first.bytes - bytes;
    if (copied === 0 || bytes === 0) return line;
    const left_s = Math.ceil((bytes * (now_ms - this.#first.at_ms)) / copied / 1_000);
    return `${line}, about ${left_s < 120 ? `${left_s} s` : `${Math.round(left_s / 60)} min`}`;
  }
}
