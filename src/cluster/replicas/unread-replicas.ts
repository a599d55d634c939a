/**
 * Gives up a replica whose reads keep failing, if a majority of its group can read the same key (docs/internals/damage.md#reads-that-fail).
 *
 * Several nodes never give up a majority together. A node answers no from its first failed read until that succeeds or the replica is
 * gone, and it asks only within that time. So the node whose reads began to fail last counts none of the others that give up.
 */
import type { Clock } from '../../base/clock.ts';
import { count, flag, orNull, recordOf, type TypeOf, text } from '../../base/shape.ts';
import type { ReplicaId } from '../../raft/types.ts';
import type { ByteKey } from '../../storage/ordered-store.ts';
import { nodeOf } from '../../tablet/replica-id.ts';
import type { Tablet } from '../../tablet/tablet.ts';
import type { TabletHost } from '../../tablet/tablet-host.ts';
import { METADATA_TABLET } from '../metadata/metadata.ts';
import type { Rpc } from '../transport/rpc.ts';

const question = recordOf({ tablet: count, replica: count, key: orNull(text) });
const IS_SOUND = { name: 'replica.isSound', argument: question, result: flag };
const ASK_INTERVAL_MS = 2_000;

export interface UnreadReplicasOptions {
  readonly clock: Clock;
  readonly rpc: Rpc;
  readonly host: () => TabletHost | null;
}

export class UnreadReplicas {
  readonly #options: UnreadReplicasOptions;
  #askAt_ms = 0;

  constructor(options: UnreadReplicasOptions) {
    this.#options = options;
    options.rpc.serve(IS_SOUND, (asked) => this.#isSound(asked));
  }

  /** Of all replicas here, as far as they have been read. Who asks may then give up all of its own, so no group must need them. */
  get readsWell(): boolean {
    const host = this.#options.host();
    if (host?.get(METADATA_TABLET)?.isCurrent !== true) return false;
    return host.lost.size + host.failedReads.byReplica.size === 0 && [...host.all()].every(canSpareVoter);
  }

  /** To be called a few times a second. */
  step(): void {
    const host = this.#options.host();
    const now_ms = this.#options.clock.monotonic_ms();
    if (host === null || now_ms < this.#askAt_ms) return;
    const { failedReads } = host;
    for (const [tablet, failed] of failedReads.byReplica) {
      if (!failed.isLasting || tablet.damaged) continue;
      this.#askAt_ms = now_ms + ASK_INTERVAL_MS;
      // A node that loses the metadata loses all its replicas.
      const atStake = tablet.id === METADATA_TABLET ? [...host.all()] : [tablet];
      const asking = atStake.map((each) => this.#hasSoundMajority(each, each === tablet ? failed.key : null));
      void Promise.all(asking).then((answers) => {
        if (answers.every(Boolean) && failedReads.byReplica.get(tablet) === failed) failedReads.giveUp(tablet);
      });
    }
  }

  async #hasSoundMajority({ id, replica: own, confState }: Tablet, key: ByteKey | null): Promise<boolean> {
    const isSound = (replica: ReplicaId): Promise<boolean | null> =>
      this.#options.rpc.call(nodeOf(replica), IS_SOUND, { tablet: id, replica, key }, ASK_INTERVAL_MS);
    const hasMajority = async (voters: readonly ReplicaId[]): Promise<boolean> => {
      const answers = await Promise.all(voters.filter((voter) => voter !== own).map(isSound));
      return voters.length === 0 || 2 * answers.filter(Boolean).length > voters.length;
    };
    return (await hasMajority(confState.voters)) && (await hasMajority(confState.votersOutgoing));
  }

  /** It reads the key itself, since an outage of all disks shows only on the nodes that read. */
  async #isSound({ tablet: id, replica, key }: TypeOf<typeof question>): Promise<boolean> {
    const host = this.#options.host();
    if (host === null || (key !== null && (await host.failedReads.read(key)) !== 'sound')) return false;
    const isWell = (tablet: Tablet | undefined): boolean =>
      tablet !== undefined && !tablet.damaged && !tablet.installing && !host.failedReads.byReplica.has(tablet);
    return host.get(id)?.replica === replica && isWell(host.get(id)) && isWell(host.get(METADATA_TABLET));
  }
}

/** Not while the group is down to two voters for a rebuild, or this replica has no whole state. */
function canSpareVoter({ confState, installing, damaged }: Tablet): boolean {
  const isEnough = ({ length }: readonly ReplicaId[]): boolean => length === 0 || length > 2;
  return !installing && !damaged && isEnough(confState.voters) && isEnough(confState.votersOutgoing);
}
