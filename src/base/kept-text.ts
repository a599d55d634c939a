/** No log that stays in memory needs more of a text that a client has chosen. */
export const KEPT_CHARS_MAX = 4_096;

/** The start of the text, as a copy: a slice would keep the whole of it alive, and the text may itself be one. */
export function keptText(text: string): string {
  return Buffer.from(text.slice(0, KEPT_CHARS_MAX)).toString();
}
