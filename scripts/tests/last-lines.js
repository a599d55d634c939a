// Of a long run only the end of the log may be kept. So what a reader must see also goes into the file that LAST_LINES_FILE
// names, which .ci/run prints last.
import { appendFileSync } from 'node:fs';

export const DETAILS_CHARACTERS_MAX = 1_200;

/** @param {string} text */
export function keepForLast(text) {
  const file = process.env['LAST_LINES_FILE'];
  if (file !== undefined) appendFileSync(file, `${text}\n`);
}

/** @type {(title: string, output: string) => void} A script says last why it failed. */
export function recordFailedScript(title, output) {
  keepForLast(`FAILED ${title}\n${output.trim().slice(-DETAILS_CHARACTERS_MAX)}`);
}
