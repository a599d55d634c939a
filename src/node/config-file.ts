/** Reads a config file. It may hold passwords, so no error quotes its text. */
import { readFile } from 'node:fs/promises';
import stripJsonComments from 'strip-json-comments';
import { decodeText } from '../base/decode-text.ts';
import { FolkmootError } from '../base/errors.ts';

export async function readConfigFile(path: string): Promise<unknown> {
  let text: string;
  try {
    // Spaces take the place of comments and trailing commas, so each mistake stays in its line.
    text = stripJsonComments(decodeText(await readFile(path)), { trailingCommas: true });
  } catch (cause) {
    const cure = 'Check the path and its permissions.';
    throw new FolkmootError('CONFIG_FILE', `cannot read the config file ${path}`, cure, { cause });
  }
  try {
    return JSON.parse(text);
  } catch {
    throw new FolkmootError(
      'CONFIG_FILE',
      `${path} is not JSON: it cannot be understood at line ${lineOfMistake(text)}`,
      'Write it as {"name": "db-1", "redis-port": 6379}: text in double quotes, commas between the entries, and comments after // or between /* and */.',
    );
  }
}

/** V8 gives a position for only some mistakes. This finds the fewest lines that no continuation would make valid. */
function lineOfMistake(text: string): number {
  const lines = text.trimEnd().split('\n');
  let [low, high] = [1, lines.length];
  while (low < high) {
    const middle = Math.floor((low + high) / 2);
    if (beginsJson(`${lines.slice(0, middle).join('\n')}\n`)) low = middle + 1;
    else high = middle;
  }
  return low;
}

function beginsJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch (error) {
    const { message } = error as SyntaxError;
    return message.startsWith('Unexpected end') || Number(/at position (\d+)/.exec(message)?.[1]) === text.length;
  }
}
