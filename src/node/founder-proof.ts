/** How an operator on another machine shows a waiting node that it may form the cluster: by the peer secret, or by a certificate. */
import { hash, timingSafeEqual } from 'node:crypto';
import type { IncomingMessage } from 'node:http';
import { founderProofOf } from '../cluster/transport/cluster-secret.ts';
import { hasClusterCertificate } from './tls/door-server.ts';
import type { SecretFile } from './tls/secret-file.ts';

/** `given`: the secret of the node's options, which comes before that of its file. */
export async function isFounder(
  { socket, headers }: IncomingMessage,
  given: string | undefined,
  file: SecretFile,
): Promise<boolean> {
  if (hasClusterCertificate(socket)) return true;
  const proof = /^secret +(\S+)$/i.exec(headers.authorization ?? '')?.[1];
  if (proof === undefined) return false;
  const secret = given ?? (await file.read());
  return secret !== null && timingSafeEqual(digestOf(proof), digestOf(founderProofOf(secret)));
}

function digestOf(text: string): Buffer {
  return hash('sha256', text, 'buffer');
}
