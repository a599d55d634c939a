/** The first user of a cluster, from the options of `init` and `start`. What leaves this process is not the password. */
import type { FirstAccess } from '../admin/admin-source.ts';
import { FolkmootError } from '../base/errors.ts';
import type { OptionValues } from '../base/options.ts';
import { makeVerifier, verifierText } from '../cluster/access/scram.ts';
import type { CommandContext } from './command.ts';
import { findPassword } from './password.ts';

type Given = Pick<CommandContext, 'options' | 'given'>;

/** `mayAsk`: somebody sits in front of this terminal. */
export async function accessRequest(context: Given, mayAsk: boolean): Promise<FirstAccess> {
  const access = accessWithoutUser(context);
  const name = context.options.superuser;
  if (name === undefined) return access;
  const password = await passwordOf(context.options, mayAsk);
  return { ...access, superuser: { name, verifier: verifierText(await makeVerifier(password)) } };
}

/** Reads no password. */
export function accessWithoutUser({ options, given }: Given): FirstAccess {
  const redisKeys = given.has('redis-keys') ? (options['redis-keys'] as FirstAccess['redisKeys']) : undefined;
  return { auth: options.auth as FirstAccess['auth'], local: options['local-users'], redisKeys };
}

async function passwordOf(options: OptionValues, mayAsk: boolean): Promise<string> {
  const password = await findPassword({
    given: options['superuser-password'],
    file: options['superuser-password-file'],
    fileOption: 'superuser-password-file',
    question: mayAsk ? 'Password of the first user: ' : null,
    isNew: true,
  });
  if (password !== '') return password;
  throw new FolkmootError(
    'OPTION_INVALID',
    '--superuser without a password',
    'Set FOLKMOOT_SUPERUSER_PASSWORD or --superuser-password-file=FILE.',
  );
}
