/**
 * A repository holds the backups of one cluster in a folder or a bucket (docs/internals/backup-format.md).
 *
 * 1. A chain is a full backup and what was added to it. It needs nothing of other chains, and is deleted as a whole.
 * 2. Objects and seals are written once, under names that nobody else picks. Two writers cannot damage each other's work.
 * 3. A seal is written after the objects that it lists, and names its parent. What no seal lists does not count.
 * 4. Seals are in the order of their moments, whatever any clock says (order.ts).
 * 5. A chain is deleted only in favour of a newer one that is whole, and that no writer can still be deleting (writer-epoch.ts).
 */

/** Nothing is taken from the environment below this point. */
export interface RepositoryOptions {
  /** A folder, or `s3://BUCKET/PREFIX`. */
  readonly target: string;
  readonly s3?: S3Options | undefined;
  /** Encrypts a new repository, and opens an encrypted one. */
  readonly passphrase?: string | undefined;
}

export type S3Options = S3Server & S3Access;
export type S3Access =
  S3Keys | { readonly credentialsFile: string } | { readonly credentialsCommand: string } | WebIdentity;

export interface S3Keys {
  readonly accessKey: string;
  readonly secretKey: string;
  readonly sessionToken?: string | undefined;
}

export interface WebIdentity {
  readonly tokenFile: string;
  readonly roleArn: string;
  readonly stsEndpoint: string;
}

/** What the server is asked to do with each file that it stores. */
export interface S3Encryption {
  readonly method: string;
  readonly kmsKey?: string | undefined;
}

interface S3Server {
  readonly endpoint: string;
  readonly region: string;
  /** The bucket is named in the host, not in the path. */
  readonly isVirtualHosted?: boolean;
  readonly encryption?: S3Encryption | undefined;
  /** Told of each attempt, since a read that fails is repeated for minutes before its caller hears of it. */
  readonly reads?: ReadObserver;
  /** Gets a line for the operator, at most twice a minute, while a request is being repeated. */
  readonly onRepeat?: (line: string) => void;
}

/** `read` is the same for all attempts at the same object or listing. */
export interface ReadObserver {
  succeeded(read: string): void;
  failed(read: string, error: unknown): void;
}

/** Where an object is and what it must be. Plain JSON. */
export interface ObjectRef {
  readonly name: string;
  /** Before compression. */
  readonly bytes: number;
  readonly storedBytes: number;
  /** Of what is stored. */
  readonly sha256: string;
}

/** What one source of data (the tablets, SQL) has added since the parent seal. */
export interface SealPart<Detail = unknown> {
  /** Every new object: `verify` reads these. */
  readonly objects: readonly ObjectRef[];
  /** The source's own JSON: what the objects are, and where it goes on. */
  readonly detail: Detail;
}

/** What the name of a seal tells, without reading it. */
export interface SealRef {
  readonly name: string;
  readonly chain: string;
  /** 1 for the full backup. */
  readonly number: number;
  /** By the cluster's clock, which may have been wrong. */
  readonly time_ms: number;
  /** Sorts as the moments do. */
  readonly place: string;
}

/** A bridge is one moment that is sealed in two chains, so that a standby gets from the old one into the new one without a copy. */
export interface BridgeLinks {
  /** In a full backup: the writer will try a bridge from that chain. */
  readonly previousChain?: string;
  /** In the old chain's seal of a bridge. Its writer may have ended before it stored the other one. */
  readonly nextChain?: string;
  /** In the new chain's seal of a bridge, which is its second: the name of the old chain's. */
  readonly twin?: string;
}

/** A standby has been promoted in place of the cluster that writes to a target. */
export interface Promotion {
  readonly generation: number;
  readonly clusterId: string;
  /** The replaced cluster is to refuse writes. */
  readonly demotes?: boolean | undefined;
}

export interface Writers {
  /** Of the writer that has begun last; 0 when there is none. */
  readonly epoch: number;
  /** The one of the highest generation. */
  readonly promotion: Promotion | null;
}

/** A moment that can be restored. */
export interface Seal extends Omit<SealRef, 'place'>, BridgeLinks {
  readonly parent: string | null;
  readonly clusterId: string;
  /** The version of Folkmoot that wrote it. */
  readonly writtenBy: string;
  /** Only a cluster of at least this version can take its data. Releases before 0.4 leave it out. */
  readonly clusterVersion?: number;
  /** How many promotions of standbys the data has gone through; left out for none. */
  readonly generation?: number;
  /** How long replies were held. */
  readonly pause_ms: number;
  readonly parts: Readonly<Record<string, SealPart>>;
}

export interface NewSeal
  extends Pick<Seal, 'chain' | 'time_ms' | 'pause_ms' | 'clusterVersion' | 'parts'>,
    BridgeLinks {
  readonly parent: Omit<SealRef, 'place'> | null;
  /** What `nextPlace` gave at its moment. Left out: that moment is now. */
  readonly place?: string;
}

/** Which chains are kept: those that any of the fields asks for. The newest always is. */
export interface RetentionRule {
  /** Every moment of so long before the newest seal. */
  readonly within_ms: number;
  readonly last: number;
  /** The newest chain of each of so many days, weeks and months (UTC) that have one. */
  readonly daily: number;
  readonly weekly: number;
  readonly monthly: number;
}

/** Everything that fails is a `FolkmootError` that names cause and cure. */
export interface Repository {
  /** For messages; without secrets. */
  readonly location: string;
  readonly isEncrypted: boolean;
  /** Durable when it resolves, and then done with `bytes`. `label` (letters, digits, `-`) is for people. Best at 1 to 16 MiB; compressed off the thread. */
  put(chain: string, label: string, bytes: Uint8Array, isCompressed?: boolean): Promise<ObjectRef>;
  /** Checked, decrypted and decompressed. */
  get(object: ObjectRef): Promise<Buffer>;
  /** Of all chains, oldest first. For tests and tools: a year of them takes gigabytes. */
  seals(): Promise<SealRef[]>;
  /** The same, one chain at a time. At the end, `warn` is told of all times that cannot be true. */
  eachChain(warn?: (text: string) => void): AsyncIterable<SealRef[]>;
  /** The names of the chains, without a listing of their seals. */
  chains(): Promise<string[]>;
  /** The first seals of a chain that have at least this number, oldest first. */
  sealsFrom(chain: string, number: number, count_max: number): Promise<SealRef[]>;
  /** The newest of a chain, in a few requests however long that is. */
  lastSeal(chain: string): Promise<SealRef | undefined>;
  readSeal(seal: Pick<SealRef, 'name'>): Promise<Seal>;
  /**
   * The newest seal, or the one with the last time that is not later. Throws NOT_FOUND, saying what there is.
   * It lists a few pages, and tells `warn` of the times in them that cannot be true. If there are such, a time is looked for in all chains.
   */
  findSeal(time_ms?: number, warn?: (text: string) => void): Promise<SealRef>;
  /** The seals from the full backup to this one: together they list all that a restore needs. `known` ones are not read again. */
  lineage(seal: SealRef, known?: readonly Seal[]): Promise<Seal[]>;
  /** Throws unless every object of these seals is there with its size. Reads none: for the start of a restore. */
  checkPresent(lineage: readonly Pick<Seal, 'chain' | 'parts'>[]): Promise<void>;
  /** What the objects of a chain take on the target. */
  storedBytes(chain: string): Promise<number>;
  /** The chain is not pruned meanwhile, nor for about 15 minutes after a failure, provided that the target can be written. */
  whileReading<Result>(chain: string, work: () => Promise<Result>): Promise<Result>;
  /** That chain and all later ones are not pruned for about a day, provided that the target can be written. Never rejects. */
  claimFrom(chain: string): Promise<void>;
  writers(): Promise<Writers>;
  /** From then on, writers of earlier generations report no seal as saved and prune nothing. */
  markPromoted(promotion: Promotion): Promise<void>;
  /** Throws BACKUP_HISTORY_LOST unless the history that it was opened with is there. */
  checkHistory(): Promise<void>;
  /** The same if the target has been emptied since it was opened, by one small read. */
  checkDescribed(): Promise<void>;
  /**
   * Throws WRONG_CLUSTER when the backups here are another cluster's, and BACKUP_IN_USE while another writer is alive.
   * It and the writer throw `Superseded` when the target is marked with a later generation.
   */
  openWriter(clusterId: string, generation?: number, lease?: LeaseOptions): Promise<RepositoryWriter>;
}

export interface LeaseOptions {
  /** Read at each renewal, since the version rises while a backup runs. Without it, the claim is one that release 0.6 can outlast. */
  readonly cluster?: { readonly clusterVersion: number };
  /** Told when the claim cannot be renewed. */
  readonly warn?: (line: string) => void;
}

export interface RepositoryWriter {
  /** All its seals have this one. It goes on with no chain or progress of another. */
  readonly generation: number;
  /** A name for a new chain. */
  newChain(time_ms: number): string;
  /** To be called at each moment that may become a seal. */
  nextPlace(): string;
  /** The full backup that new seals go on from; undefined when a new one is needed. */
  newestFull(): Promise<SealRef | undefined>;
  /** Makes the moment restorable. Throws BACKUP_IN_USE when another writer has taken over. */
  commit(seal: NewSeal): Promise<Seal>;
  /** Keeps JSON about a chain that has no seal yet, so that a full backup can go on after a break. Its first seal ends that. */
  saveProgress(chain: string, progress: unknown): Promise<void>;
  loadProgress(): Promise<{ readonly chain: string; readonly progress: unknown } | null>;
  /** Deletes what attempts at a full backup have stored, except the objects with which one is to go on. */
  removeUnsealed(kept: readonly ObjectRef[]): Promise<void>;
  /** Deletes the chains that the rule does not keep. Gives their names. Throws BACKUP_DAMAGED instead if the newest full backup is not whole. Only warns if the claims of readers cannot be listed. */
  prune(rule: RetentionRule, warn?: (text: string) => void): Promise<string[]>;
  /** Notes the times of seals that the index lacks, which a restore to a time would else have to list. */
  survey(signal?: AbortSignal): Promise<void>;
  close(): Promise<void>;
}
