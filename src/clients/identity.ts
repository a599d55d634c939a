/** The certificate that a client logs in with. */
import { readFileSync } from 'node:fs';
import { createSecureContext } from 'node:tls';
import { FolkmootError } from '../base/errors.ts';

export interface Identity {
  readonly cert: Buffer;
  readonly key: Buffer;
}

/** Without `keyFile`, the key is in the certificate's file. Throws OPTION_INVALID with `cure`. */
export function readIdentity(certFile: string, keyFile: string | undefined, cure: string): Identity {
  try {
    const identity = { cert: readFileSync(certFile), key: readFileSync(keyFile ?? certFile) };
    createSecureContext(identity);
    return identity;
  } catch (cause) {
    const text = `cannot use the certificate ${certFile}: ${(cause as Error).message}`;
    throw new FolkmootError('OPTION_INVALID', text, cure, { cause });
  }
}

/** Takes `sslcert` and `sslkey`, as PostgreSQL's URLs call them, out of the parameters of a URL. */
export function takeIdentity(parameters: URLSearchParams, isTls: boolean): Identity | undefined {
  const [certFile, keyFile] = [parameters.get('sslcert'), parameters.get('sslkey')];
  if (certFile === null && keyFile === null) return undefined;
  parameters.delete('sslcert');
  parameters.delete('sslkey');
  const cure = 'Write rediss:// or cassandras://, and end the URL with ?sslcert=FILE&sslkey=FILE.';
  if (!isTls) throw new FolkmootError('OPTION_INVALID', 'a certificate can be shown only over TLS', cure);
  if (certFile === null) throw new FolkmootError('OPTION_INVALID', 'the URL has sslkey without sslcert', cure);
  return readIdentity(certFile, keyFile ?? undefined, cure);
}
