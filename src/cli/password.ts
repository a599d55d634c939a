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
    return passwordIn(decodeText(readFileSync(path)), path);
  } catch (error) {
    throw new FolkmootError('OPTION_INVALID', `cannot read ${path}`, `Correct --${option}.`, { cause: error });
  }
}

/** A command may read its file at every login. */
const warned = new Set<string>();

/** The first line of `text`. What looks like a slip gets a warning and stays: trimming would change passwords that exist. */
export function passwordIn(text: string, source: string): string {
  const line = text.split(/\r?\n/, 1)[0] ?? '';
  const problem = line === '' && text.trim() !== '' ? 'is empty, and only that line is read' : strayIn(line);
  const warning = `folkmoot: warning: the first line of ${source} ${problem}\n`;
  if (problem !== undefined && !warned.has(warning)) process.stderr.write(warning);
  warned.add(warning);
  return line;
}

function strayIn(line: string): string | undefined {
  const strays = [
    [/\r/, 'has a carriage return'],
    [/^\s/, 'begins with white space'],
    [/\s$/, 'ends with white space'],
    [/[\p{Cc}\p{Cf}]/u, 'has an invisible character'],
    [/^(["']).*\1$/, 'is in quotation marks'],
  ] as const;
  const found = strays.find(([pattern]) => pattern.test(line))?.[1];
  return found && `${found}; that counts as part of the password`;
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
