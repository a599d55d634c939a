/** Up to this a loop is faster than `set` with the view that it needs. */
const LOOP_BYTES_MAX = 80;
/** The same where no view is needed. */
const LOOP_WHOLE_BYTES_MAX = 24;

/** A part of a small source is copied fastest in two steps: all of the source to `stage`, and from there by a view that exists already. */
const STAGED_BYTES_MIN = 48;
const STAGED_BYTES_MAX = 256;
const STAGED_SOURCE_BYTES_MAX = 2_048;
const stage = new Uint8Array(2 * STAGED_SOURCE_BYTES_MAX);
const stagedBySize = Array.from(
  { length: STAGED_BYTES_MAX + 1 },
  (_, size) => new Uint8Array(stage.buffer, STAGED_SOURCE_BYTES_MAX, size),
);

/** Copies source[start, end) to target[at, ...), where there is room. Returns where it ends there. */
export function copyBytes(source: Uint8Array, start: number, end: number, target: Uint8Array, at: number): number {
  const size = end - start;
  if (size > LOOP_WHOLE_BYTES_MAX && size === source.length) target.set(source, at);
  else if (
    size >= STAGED_BYTES_MIN &&
    size <= STAGED_BYTES_MAX &&
    source.length <= STAGED_SOURCE_BYTES_MAX &&
    end <= source.length
  ) {
    stage.set(source, STAGED_SOURCE_BYTES_MAX - start);
    target.set(stagedBySize[size] as Uint8Array, at);
  } else if (size > LOOP_BYTES_MAX) target.set(source.subarray(start, end), at);
  else {
    let from = start;
    let to = at;
    // V8 checks both arrays anew in each round, which costs more than a byte: four at a time take less than half as long.
    for (; from + 4 <= end; from += 4, to += 4) {
      target[to] = source[from] as number;
      target[to + 1] = source[from + 1] as number;
      target[to + 2] = source[from + 2] as number;
      target[to + 3] = source[from + 3] as number;
    }
    for (; from < end; from += 1, to += 1) target[to] = source[from] as number;
  }
  return at + size;
}

/** Up to this a loop is faster than the call into native code. */
const LOOP_CHARS_MAX = 16;

/** As `copyBytes`, for a text with one char a byte. */
export function copyText(text: string, target: Buffer, at: number): number {
  if (text.length > LOOP_CHARS_MAX) target.latin1Write(text, at);
  else for (let index = 0; index < text.length; index += 1) target[at + index] = text.charCodeAt(index);
  return at + text.length;
}
