/** Slips in a command line that Commander would carry out. */
import { existsSync } from 'node:fs';
import { FolkmootError } from '../base/errors.ts';
import type { CommandName, OptionSpec } from '../base/options/option-spec.ts';
import { namesOf, optionList, optionsOf } from '../base/options.ts';
import type { SingleCommand } from './command.ts';

/** The placeholders of values that may be any text, such as a generated password that begins with a dash. */
const FREE_TEXT = ['PASSWORD', 'SECRET', 'TOKEN', 'TEXT', 'PATTERN'];
const FLAGS = new Set([
  '-h',
  '--help',
  '-V',
  '--version',
  ...optionList.flatMap((option) => namesOf(...option).map((name) => `--${name}`)),
]);

/** Throws OPTION_INVALID. `words` follow the name of the command. */
export function refuseSlips(command: CommandName, words: readonly string[]): void {
  const specs = new Map<string, OptionSpec>(
    optionsOf(command).flatMap(([name, spec]) => namesOf(name, spec).map((each) => [`--${each}`, spec] as const)),
  );
  for (let at = 0; at < words.length && words[at] !== '--'; at++) {
    const word = words[at] ?? '';
    refuseTypographicDash(word);
    const spec = specs.get(word);
    if (spec !== undefined && spec.type !== 'boolean') refuseOptionAsValue(word, spec, words[++at] ?? '');
  }
}

/** `folkmoot export help` would write a file of that name. `words` are the arguments without the options. */
export function refuseHelpAsPath({ name, argument }: SingleCommand, words: readonly string[]): void {
  if (argument?.isPath !== true || words.join(' ') !== 'help' || existsSync('help')) return;
  const cure = `Did you mean folkmoot ${name} --help? For a path of that name, write ./help.`;
  throw new FolkmootError('OPTION_INVALID', `"help" is not taken as the ${argument.name}`, cure);
}

/** `folkmoot up 3` is a slip, and `folkmoot up -- $EMPTY` would run for ever. `words` are the arguments without the options. */
export function refuseStrayProgram(
  { name, argument }: SingleCommand,
  args: readonly string[],
  words: readonly string[],
): void {
  if (argument?.isProgram !== true) return;
  const behind = args.includes('--') ? args.slice(args.indexOf('--') + 1) : null;
  const cure = `To run a program with a cluster, write folkmoot ${name} [OPTIONS] -- PROGRAM [ARGUMENTS].`;
  if (words.length > (behind?.length ?? 0))
    throw new FolkmootError('OPTION_INVALID', 'too many arguments: only options may come before "--"', cure);
  if (behind !== null && !behind[0]) throw new FolkmootError('OPTION_INVALID', 'no program follows "--"', cure);
}

function refuseOptionAsValue(flag: string, { placeholder }: OptionSpec, value: string): void {
  const name = flagOf(value);
  if (!(FREE_TEXT.includes(placeholder) ? FLAGS.has(name) : /^--?[a-z]/i.test(name))) return;
  throw new FolkmootError(
    'OPTION_INVALID',
    `${flag} needs a value, but is followed by the option ${name}`,
    `Write ${flag}=${placeholder}. With "=", the value may also begin with a dash.`,
  );
}

/** Word processors and chat programs turn two hyphens into one long dash. */
function refuseTypographicDash(word: string): void {
  const flag = flagOf(word.replace(/^[\u2010-\u2015\u2212]+-?/, '--'));
  if (word.startsWith('-') || !FLAGS.has(flag)) return;
  throw new FolkmootError('OPTION_INVALID', `${flagOf(word)} begins with a typographic dash`, `Did you mean ${flag}?`);
}

/** Without the value, which may be a password. */
function flagOf(word: string): string {
  return word.split('=', 1)[0] ?? '';
}
