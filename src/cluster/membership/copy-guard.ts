/**
 * What a node does when its data folder turns out to be a copy (docs/internals/copies.md): beside its living original
 * it ends, and in the original's place it gives up all replicas and is rebuilt.
 */
import { FolkmootError } from '../../base/errors.ts';
import type { Logger } from '../../base/log.ts';
import { generationOf } from '../../tablet/replica-id.ts';
import type { TabletHost } from '../../tablet/tablet-host.ts';
import { METADATA_TABLET } from '../metadata/metadata.ts';
import type { PeerCalls } from '../transport/calls.ts';
import { Verdict } from '../transport/handshake.ts';
import type { HostPort } from '../transport/peer-addresses.ts';
import type { Transport } from '../transport/transport.ts';
import type { LogEnds } from './cluster-messages.ts';
import type { ClusterOptions } from './cluster-options.ts';
import { diverged, IdentityCheck, type IdentityCheckOptions } from './identity-check.ts';
import type { IdentityKeeper } from './identity-keeper.ts';
import { LineageWatch } from './lineage-watch.ts';

const ROLLED_BACK = 'the data folder is an older copy of what this node has acknowledged';

export interface CopyGuardOptions extends Pick<ClusterOptions, 'clock' | 'disk' | 'folder' | 'logger' | 'failed'> {
  readonly transport: Transport;
  readonly calls: PeerCalls;
  readonly identity: IdentityKeeper;
  readonly host: () => TabletHost | null;
  readonly durableBatch: () => number;
  readonly metadata: IdentityCheckOptions['metadata'];
  readonly ask: IdentityCheckOptions['ask'];
}

export class CopyGuard {
  readonly lineage: LineageWatch;
  readonly check: IdentityCheck;
  readonly #options: CopyGuardOptions;
  readonly #log: Logger;
  #isOutdated = false;
  #isChecking = false;
  #logEnds: LogEnds = [];

  constructor(options: CopyGuardOptions) {
    this.#options = options;
    this.#log = options.logger;
    this.lineage = new LineageWatch({
      ...options,
      generation: () => this.#generation,
      isMember: (node) => options.identity.current.seeds.some((seed) => seed.node === node),
      rolledBack: (epoch) => this.rolledBack(epoch),
      diverged: (peer) => options.failed(diverged(`node ${peer}`)),
    });
    this.check = new IdentityCheck({ ...options, lineage: this.lineage, identity: () => options.identity.current });
  }

  /** Before the log is opened or a peer is spoken to. Rejects with FOLDER_COPIED or HISTORY_DIVERGED. */
  async checkIdentity(others: readonly HostPort[]): Promise<void> {
    const { identity } = this.#options;
    await this.lineage.load();
    if (identity.current.node === 0) return;
    const { epoch: seen, logEnds } = await this.check.run(others);
    this.#logEnds = logEnds;
    if (seen < identity.current.epoch) return;
    this.#isOutdated = true;
    await identity.change({ epoch: seen + 1 });
  }

  /** When the replicas have been read, before the first link. */
  async enter(firstBatch: number): Promise<void> {
    for (const end of this.#logEnds) this.#options.host()?.get(end.tablet)?.raft.noteWitness(end);
    this.#logEnds = [];
    const generation = this.#generation;
    if (generation !== 0 && this.#isOutdated) await this.lineage.noteRolledBack(generation);
    await this.lineage.begin(this.#options.identity.current.epoch, firstBatch);
    if (generation !== 0 && generation === this.lineage.rolledBackGeneration) this.#giveUpReplicas();
  }

  /** A peer has seen more of this node than is here, last at `epoch`. */
  rolledBack(epoch = 0): void {
    const { identity, failed } = this.#options;
    const generation = this.#generation;
    if (generation === 0) return;
    // The request to be rebuilt must not look like one that the lost incarnations have made.
    const raised = epoch < identity.current.epoch ? undefined : identity.change({ epoch: epoch + 1 });
    Promise.all([raised, this.lineage.noteRolledBack(generation)]).catch(failed);
    this.#giveUpReplicas();
  }

  /** A peer, at `place`, has refused a connection of this node. */
  refused(place: HostPort | undefined, verdict: number): void {
    const isAboutIdentity = verdict === Verdict.identityTaken || verdict === Verdict.staleEpoch;
    if (isAboutIdentity && place !== undefined) this.askAgain(place);
  }

  /** Asks the node at `place` what it knows of this one, and ends this one if need be. */
  askAgain(place: HostPort): void {
    if (this.#isChecking) return;
    this.#isChecking = true;
    this.#recheck(place)
      .catch(this.#options.failed)
      .finally(() => {
        this.#isChecking = false;
      });
  }

  async #recheck(place: HostPort): Promise<void> {
    const { identity, transport } = this.#options;
    const { epoch: seen } = await this.check.run([place]);
    if (seen < (transport.identity?.epoch ?? 0)) return;
    // An epoch lasts as long as its process.
    if (this.#generation !== 0) await this.lineage.noteRolledBack(this.#generation);
    await identity.change({ epoch: Math.max(seen, identity.current.epoch) });
    throw new FolkmootError(
      'FOLDER_COPIED',
      `another process has been node ${identity.current.node} since this data folder was last current`,
      'Start this node again: it is then rebuilt from the others.',
    );
  }

  #giveUpReplicas(): void {
    this.#log.error({}, `${ROLLED_BACK}: it votes no more, and is rebuilt from the other nodes`);
    this.#options.host()?.loseAll(ROLLED_BACK);
  }

  get #generation(): number {
    const group = this.#options.host()?.get(METADATA_TABLET);
    return group === undefined ? 0 : generationOf(group.replica);
  }
}
