/**
 * Who this node is, on its own disk: `node.json` in the data folder. The epoch goes up at every start and is durable before the
 * node says a word to its peers, so that they can tell one life of the node from the next.
 */
import { crc32 } from 'node:zlib';
import type { Disk } from '../../base/disk.ts';
import { FolkmootError } from '../../base/errors.ts';
import type { InitialAccess } from '../access/access-records.ts';
import { ClusterVersion, FIRST_VERSION, NEWEST_VERSION, SORTED_FILES_VERSION } from '../cluster-version.ts';
import type { RecoveryRecord } from '../metadata/metadata.ts';
import type { NodeId } from '../view.ts';
import type { Seed } from './cluster-messages.ts';
import type { Inventory } from './recovery/inventory.ts';

/** What `folkmoot recover` has marked the folder with. */
export interface Recovery extends Omit<RecoveryRecord, 'emptied'> {
  readonly inventory: Inventory;
  /** The storage has been rewritten. Other survivors may still ask for the inventory. */
  readonly isDone: boolean;
  /** The digest of the plan by which it was done. */
  readonly plan?: string;
  /** The cluster id from which the new one is derived. */
  readonly base: string;
}

export interface Identity {
  /** 32 hexadecimal digits; empty until the node belongs to a cluster. */
  readonly clusterId: string;
  /** 0 until the node belongs to a cluster. */
  readonly node: NodeId;
  readonly epoch: number;
  /**
   * Names this folder when it asks to be taken in: drawn in its first life and kept, because an answer can be lost together
   * with the process that asked, and the next one must be found to be the same node. Empty in folders of version 0.1.0.
   */
  readonly token: string;
  /** Nodes to answer to before the metadata has been heard of. */
  readonly seeds: readonly Seed[];
  /** The nodes that vote in the metadata group, as last heard. */
  readonly voters: readonly NodeId[];
  /** This node has had replicas: if its disk holds none, they are lost. */
  readonly begun: boolean;
  /**
   * Users of the cluster that this node has formed, until its first records hold them: a crash in between must not leave a
   * cluster that is open to everybody.
   */
  readonly firstAccess?: InitialAccess;
  /** Who does not know the cluster's secret is refused (secret-watch.ts). */
  readonly isStrict?: boolean;
  /** Who may form the cluster, while this node belongs to none (forming-votes.ts). */
  readonly vote?: { readonly founder: string; readonly attempt: number } | undefined;
  /** The folder is a copy from the cluster `origin`, and not all of its replicas have had a leader since (clone.ts). */
  readonly cloning?: { readonly origin: string } | undefined;
  /** The id that `folkmoot clone` has given it. While that is `clusterId`, the original may be running beside it. */
  readonly clonedAs?: string;
  /** The last recovery that this folder was a survivor of. */
  readonly recovery?: Recovery;
  /** As last heard; 1 when left out. Stored as the version of the file, so that older software does not open the folder. */
  readonly clusterVersion?: number;
  /**
   * Below cluster version 5: the folder may hold sorted files. Releases before 0.5 would take it for empty, and 0.5 would hand it on to
   * them. So the file has version 6, which they all refuse, and the cluster version in a field of its own. Release 0.6 reads that form, so
   * its `downgrade` can still take the folder back.
   */
  readonly hasSortedFiles?: boolean;
}

export const NOBODY_YET: Identity = {
  clusterId: '',
  node: 0,
  epoch: 0,
  token: '',
  seeds: [],
  voters: [],
  begun: false,
};

const FILE = 'node.json';

export function identityPath(folder: string): string {
  return `${folder}/${FILE}`;
}

/** The identity for this life: the stored one with the next epoch, already durable. `token` becomes a new folder's. */
export async function beginLife(disk: Disk, folder: string, token: string): Promise<Identity> {
  const stored = await readIdentity(disk, folder);
  const identity = { ...stored, epoch: stored.epoch + 1, token: stored.token === '' ? token : stored.token };
  await saveIdentity(disk, folder, identity);
  return identity;
}

export async function saveIdentity(disk: Disk, folder: string, identity: Identity): Promise<void> {
  const { clusterVersion = FIRST_VERSION, hasSortedFiles, ...rest } = identity;
  const isClosed = hasSortedFiles && clusterVersion < SORTED_FILES_VERSION;
  const contents = {
    ...(isClosed ? { version: ClusterVersion.v0_6, clusterVersion } : { version: clusterVersion }),
    ...rest,
  };
  const text = `${JSON.stringify({ ...contents, checksum: checksumOf(contents) }, null, 2)}\n`;
  await disk.replaceFile(`${folder}/${FILE}`, Buffer.from(text, 'utf8'));
}

export async function readIdentity(disk: Disk, folder: string): Promise<Identity> {
  let contents: Buffer;
  try {
    contents = await disk.readFile(`${folder}/${FILE}`);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return NOBODY_YET;
    throw error;
  }
  const parsed = parse(contents);
  if (!isIdentity(parsed)) {
    throw new FolkmootError(
      'DATA_DAMAGED',
      `${folder}/${FILE} is damaged, or not the identity of a node of this version`,
      'Put the file back from a backup; or remove this node from the cluster and start it with an empty folder.',
    );
  }
  if (parsed.version > NEWEST_VERSION) {
    throw new FolkmootError(
      'WRONG_VERSION',
      `${folder} belongs to a cluster that was upgraded to a newer Folkmoot`,
      'Install the version that the other nodes run.',
    );
  }
  const { clusterVersion = parsed.version } = parsed;
  const raised = clusterVersion > FIRST_VERSION ? { clusterVersion } : {};
  const { clusterId, node, epoch, token = '', seeds, voters = [], begun = node !== 0, firstAccess, isStrict } = parsed;
  const { vote, cloning, clonedAs, recovery } = parsed;
  const known = {
    clusterId,
    node,
    epoch,
    token,
    seeds,
    voters,
    begun,
    ...raised,
    ...(clusterVersion !== parsed.version && { hasSortedFiles: true }),
    ...(vote && { vote }),
    ...(cloning && { cloning }),
    ...(clonedAs && { clonedAs }),
    ...(recovery && { recovery }),
  };
  const identity = isStrict === true ? { ...known, isStrict } : known;
  return firstAccess === undefined ? identity : { ...identity, firstAccess };
}

function parse(contents: Buffer): unknown {
  try {
    const { checksum, ...parsed } = JSON.parse(contents.toString('utf8')) as Record<string, unknown>;
    // An epoch that has gone back would be taken for another process with this identity, or worse, not be.
    return checksum === undefined || checksum === checksumOf(parsed) ? parsed : null;
  } catch {
    // Not JSON: refused by the caller.
    return null;
  }
}

function checksumOf(contents: object): number {
  return crc32(JSON.stringify(contents));
}

type Stored = Omit<Identity, 'token' | 'voters' | 'begun'> & Partial<Identity> & { readonly version: number };

function isIdentity(value: unknown): value is Stored {
  if (typeof value !== 'object' || value === null) return false;
  const candidate = value as Record<string, unknown>;
  return (
    Number.isSafeInteger(candidate['version']) &&
    typeof candidate['clusterId'] === 'string' &&
    Number.isSafeInteger(candidate['node']) &&
    Number.isSafeInteger(candidate['epoch']) &&
    (candidate['token'] === undefined || typeof candidate['token'] === 'string') &&
    Array.isArray(candidate['seeds'])
  );
}
