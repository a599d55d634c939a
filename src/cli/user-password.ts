/** A new password: typed twice at a terminal, else the first line of the standard input. Never an argument, which others can read. */
import { text } from 'node:stream/consumers';
import { FolkmootError } from '../base/errors.ts';
import { findPassword, passwordIn } from './password.ts';

export async function readNewPassword(user: string): Promise<string> {
  const password = process.stdin.isTTY === true ? await typedTwice(user) : await firstLine();
  if (password !== '') return password;
  throw new FolkmootError(
    'OPTION_INVALID',
    `no password for ${user}`,
    'Type it when you are asked, or write it to the standard input.',
  );
}

function typedTwice(user: string): Promise<string> {
  return findPassword({
    given: undefined,
    file: undefined,
    fileOption: '',
    question: `New password of ${user}: `,
    isNew: true,
  });
}

async function firstLine(): Promise<string> {
  return passwordIn(await text(process.stdin), 'the standard input');
}
