/** Which repository a command line means. */
import type { RepositoryOptions } from '../../backup/repository/types.ts';
import { FolkmootError } from '../../base/errors.ts';
import type { OptionValues } from '../../base/options.ts';
import { findPassword } from '../password.ts';

export async function repositoryOptionsOf(target: string, options: OptionValues): Promise<RepositoryOptions> {
  const { 's3-endpoint': endpoint, 's3-access-key': accessKey, 's3-secret-key': secretKey } = options;
  const s3 =
    endpoint && accessKey && secretKey
      ? {
          endpoint,
          region: options['s3-region'],
          accessKey,
          secretKey,
          sessionToken: options['s3-session-token'],
          isVirtualHosted: options['s3-virtual-hosted'],
        }
      : undefined;
  return { target, s3, passphrase: await passphraseOf(options) };
}

async function passphraseOf({ passphrase: given, 'passphrase-file': file }: OptionValues): Promise<string | undefined> {
  if (given === undefined && file === undefined) return undefined;
  const passphrase = await findPassword({ given, file, fileOption: 'passphrase-file', question: null });
  if (passphrase !== '') return passphrase;
  throw new FolkmootError('OPTION_INVALID', 'the passphrase is empty', 'Put it on the first line of its file.');
}
