/** What the runner of a server's steps (step-runner.ts) needs of its node. */
import type { Duplex } from 'node:stream';
import type { Clock } from '../../base/clock.ts';
import type { Logger } from '../../base/log.ts';
import type { NodeId } from '../../cluster/view.ts';
import type { LocalServer } from '../server/local-server.ts';
import type { Activity } from './activity.ts';
import type { WitnessWatch } from './failover/witness-watch.ts';
import type { FolderHistory } from './folder-history.ts';
import type { Held } from './group-calls.ts';
import type { GroupRecord } from './group-record.ts';
import type { GroupRequest } from './group-rules.ts';
import type { Flushed } from './standbys/reader-limit.ts';

export interface StepRunnerOptions {
  readonly clock: Clock;
  readonly activity: Activity;
  readonly logger: Logger;
  readonly server: LocalServer;
  readonly stateFile: string;
  /** Leads to the primary (`StandbySocket`). */
  readonly socketFolder: string;
  readonly connectToPrimary: () => Duplex;
  readonly self: () => NodeId;
  readonly record: () => GroupRecord | null;
  readonly isRecordCurrent: () => boolean;
  /** Resolves with true once `record` has every change that was made before the call. */
  readonly catchUp: () => Promise<boolean>;
  /** As `StopHold.commonStopIn`. */
  readonly commonStopIn?: () => number;
  readonly history: () => FolderHistory;
  /** The primary of the record has said that it is one. */
  readonly isServed: (record: GroupRecord) => boolean;
  /** That node's lease as primary may rest on this one. */
  readonly supports: (node: NodeId) => boolean;
  /** False while this node may have promised support in a life before. */
  readonly mayVote: () => boolean;
  readonly othersSuffice: (record: GroupRecord) => boolean;
  readonly witnesses: Pick<WitnessWatch, 'suffice' | 'hasCaughtUp'>;
  readonly holdsLease: (record: GroupRecord) => boolean;
  readonly tell: (request: GroupRequest) => void;
  readonly demand: (node: NodeId, epoch: number) => void;
  /** Another server than the primary has all that this one has. */
  readonly isHeldElsewhere: (record: GroupRecord, held: Held) => boolean;
  /** Resolves when no client's transaction runs on the primary, or the patience for that is over. */
  readonly quiesce: (record: GroupRecord) => Promise<void>;
  /** What the standbys that follow its server have confirmed. */
  readonly standbys: () => Iterable<Flushed>;
  /** Its server has been told to follow the primary of this epoch. */
  readonly hasFollowed: () => void;
}
