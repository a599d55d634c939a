/** A word that would become the name of a new folder, though an action or a bucket was probably meant. */

import { existsSync } from 'node:fs';
import { createInterface } from 'node:readline/promises';
import { FolkmootError } from '../../base/errors.ts';
import { nearest } from '../../base/option-values.ts';
import { shellLine } from '../../base/shell-line.ts';
import type { CommandContext } from '../command.ts';

/** What somebody means who writes such a word after `folkmoot backup`. */
const MEANINGS = new Map([
  ['create', 'backup create TARGET'],
  ['list', 'backup list TARGET'],
  ['show', 'backup list TARGET'],
  ['verify', 'backup verify TARGET'],
  ['check', 'backup verify TARGET'],
  ['status', 'backup status'],
  ['forget', 'backup forget TARGET'],
  ['follow', 'backup create TARGET --follow'],
  ['now', 'backup --now'],
  ['help', 'backup --help'],
  ['restore', 'restore TARGET'],
]);

/** The command that `word` is close to. */
export function commandLike(word: string): string | undefined {
  if (!/^[a-z]+$/i.test(word)) return undefined;
  const meaning = MEANINGS.get(nearest(word.toLowerCase(), [...MEANINGS.keys()]) ?? '');
  return meaning && `folkmoot ${meaning}`;
}

export function refuseMistypedBucket(target: string): void {
  const path = /^s3(?::(?!\/\/)|;|\/\/)\/*(.*)$/i.exec(target)?.[1];
  if (path === undefined || existsSync(target)) return;
  // A path with an @ may hold a password, and is not repeated.
  throw new FolkmootError(
    'OPTION_INVALID',
    'the target is not the URL of a bucket, and would become a local folder',
    `Did you mean s3://${path.includes('@') ? 'BUCKET/PREFIX' : path}? For a folder of that name, put ./ before it.`,
  );
}

/** Asks at a terminal. A script may well have a folder named `last` or `test`, so it only gets a warning. */
export async function confirmNewFolder({ argument: target, warn }: CommandContext): Promise<void> {
  const meant = /^[\w.@-]+:[a-z]/i.test(target) ? 's3://BUCKET/PREFIX' : commandLike(target);
  if (meant === undefined || existsSync(target)) return;
  const advice = `Did you mean ${meant}? To back up to that folder, write folkmoot backup create ${shellLine(target)}.`;
  if (process.stdin.isTTY !== true || process.stderr.isTTY !== true)
    return warn(`the backup goes to a new folder named "${target}". ${advice}`);
  if (await agrees(`Did you mean ${meant}?\nWrite a full backup to a new folder named "${target}"? [y/N] `)) return;
  throw new FolkmootError('OPTION_INVALID', 'no backup was made', advice);
}

async function agrees(question: string): Promise<boolean> {
  const lines = createInterface({ input: process.stdin, output: process.stderr });
  const closed = new Promise<string>((resolve) => lines.once('close', () => resolve('')));
  try {
    return /^\s*y(es)?\s*$/i.test(await Promise.race([lines.question(question).catch(() => ''), closed]));
  } finally {
    lines.close();
  }
}
