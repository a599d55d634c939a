/**
 * Only Linux tells a node which account a peer on its machine runs as (node/peer-gate.ts). Elsewhere, the nodes of a local cluster with
 * users would refuse each other, so they share a secret.
 */
import { randomBytes } from 'node:crypto';
import { copyFileSync, existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { SECRET_LENGTH_MIN } from '../../cluster/transport/cluster-secret.ts';
import { SECRET_FILE } from '../tls/secret-file.ts';

/** The original lies beside the nodes' folders, for nodes that are added or emptied later. */
export function shareLocalSecret(dataFolder: string): void {
  const [original, copy] = [join(dirname(dataFolder), SECRET_FILE), join(dataFolder, SECRET_FILE)];
  if (process.platform === 'linux' || existsSync(copy)) return;
  mkdirSync(dataFolder, { recursive: true, mode: 0o711 });
  if (!existsSync(original))
    writeFileSync(original, randomBytes(SECRET_LENGTH_MIN).toString('hex'), { mode: 0o600, flag: 'wx' });
  copyFileSync(original, copy);
}
