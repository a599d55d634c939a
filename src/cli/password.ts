/** A password from where it was left for a command: an option, the first line of a file, or the person in front of the terminal. */
import { readFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { Writable } from 'node:stream';
import { decodeText } from '../base/decode-text.ts';
import { FolkmootError } from '../base/errors.ts';

export interface PasswordPlaces {
  readonly given: string | undefined;
  readonly file: string | undefined;
  /** The option that names the file, for the error. */
  readonly fileOption: string;
  /** What the person is asked; null when nobody may be asked. */
  readonly question: string | null;
  /** At a terminal it is typed twice, since a mistake would not be noticed. */
  readonly isNew?: boolean;
}

/** Empty when it is nowhere. */
export async function findPassword({ given, file, fileOption, question, isNew }: PasswordPlaces): Promise<string> {
  if (given !== undefined) return given;
  if (file !== undefined) return firstLine(file, fileOption);
  if (question === null) return '';
  const password = await ask(question);
  if (isNew !== true || process.stdin.isTTY !== true || password === (await ask('Once more: '))) return password;
  throw new FolkmootError('OPTION_INVALID', 'the two passwords differ', 'Try again.');
}

function firstLine(path: string, option: string): string {
  try {
    return decodeText(readFileSync(path)).split(/\r?\n/, 1)[0] ?? '';
  } catch (error) {
    throw new FolkmootError('OPTION_INVALID', `cannot read ${path}`, `Correct --${option}.`, { cause: error });
  }
}

/** What is typed does not show. */
async function ask(question: string): Promise<string> {
  process.stderr.write(question);
  const silent = new Writable({ write: (_chunk, _encoding, done) => done() });
  const lines = createInterface({ input: process.stdin, output: silent, terminal: true });
  try {
    return await new Promise<string>((resolve) => {
      lines.once('line', resolve);
      lines.once('close', () => resolve(''));
    });
  } finally {
    lines.close();
    process.stderr.write('\n');
  }
}
