/**
 * What the replicas of a node take while disks are full, and how a removal gets past writes that a majority has no room for.
 *
 * A removal commits only after all entries before it. A leader takes writes until it hears that too many voters are full. Those in
 * flight by then fit into the ledger's reserve, unless another program has taken that, or the voter runs release 0.4, which has none.
 * So followers keep a part of their log for entries that the leader marks as removals, and the leader makes way for a voter that lacks
 * the writes. None of them has committed, and the new term drops them.
 */
import type { Clock } from '../../base/clock.ts';
import { type LogIndex, type Message, MessageType, type ReplicaId } from '../../raft/types.ts';
import type { SupportSource } from '../peers/peer-link.ts';
import { nodeOf } from '../replica-id.ts';
import type { Tablet } from '../tablet.ts';
import { type DiskRoom, Leaves } from './disk-room.ts';

/** The `context` of an append whose entries only remove. Release 0.3 neither sets nor reads it. */
export const ONLY_REMOVALS = 1;
/** Above the largest entry that a frame takes. */
const AMPLE_ENTRY_BYTES = 2 ** 31;
/** Longer than two looks at the disk are apart. */
const EXHAUSTED_SILENCE_MS = 600;
/**
 * So long writes have to stand still before their leader gives them up, and twice as long after each attempt: one that fails, as when
 * the voters cannot reach each other, costs them room in the reserve for its terms.
 */
const STUCK_MS = 1_000;

export interface RoomRulesOptions {
  readonly node: number;
  readonly clock: Clock;
  readonly support: SupportSource;
  readonly tablets: ReadonlyMap<number, Tablet>;
  readonly room: DiskRoom;
  readonly isWaitedFor: (tablet: number) => boolean;
  /** Also when a snapshot has not fitted. */
  readonly isFull: () => boolean;
  /** The node's followers hold all the memory that they may. */
  readonly isBehindLeaders: () => boolean;
  /** Rises whenever the log has been given all that the replicas have taken. */
  readonly turns: () => number;
  readonly markDirty: (tablet: Tablet) => void;
}

export class RoomRules {
  /** Other nodes whose disks are full, as they say. */
  fullNodes: ReadonlySet<number> = new Set();
  readonly #options: RoomRulesOptions;
  /** What the tablets were last told of room; empty when that is not the same for all. */
  #judged = '';
  /** Entries that leaders and followers here have taken since the last turn, which the log does not have yet. */
  readonly #accepted = { turns: 0, bytes: 0 };
  /** Since when a leader's writes stand still, and where. */
  readonly #stuck = new WeakMap<Tablet, { term: number; commitIndex: LogIndex; since_ms: number; attempts: number }>();

  constructor(options: RoomRulesOptions) {
    this.#options = options;
  }

  /** A replica is there from now on. */
  add(tablet: Tablet): void {
    tablet.reserveTakes = (bytes, isRemoval) =>
      this.#options.room.takes(bytes, isRemoval ? Leaves.removal : Leaves.lastWrites, this.#acceptedBytes);
    tablet.admit = (bytes) => this.#leavesReserve(tablet, bytes) && this.#admit(bytes);
    this.#judged = '';
  }

  /**
   * A write is taken while a majority can take it. A leader that is full itself goes on in its reserve until another one has
   * taken over. What the cluster writes about itself is little, and it may be what brings room.
   */
  judge(): void {
    const { room, tablets, isFull, isWaitedFor } = this.#options;
    // While no disk is full, all tablets are told the same.
    const entryBytesMax = Math.min(room.entryBytesMax, AMPLE_ENTRY_BYTES);
    const judged = isFull() || this.fullNodes.size > 0 ? '' : String(entryBytesMax);
    if (judged !== '' && judged === this.#judged) return;
    this.#judged = judged;
    for (const tablet of tablets.values()) {
      const isMetadata = isWaitedFor(tablet.id);
      const hasMajority = isMetadata || this.#majorityHasRoom(tablet);
      tablet.setHasRoom(hasMajority && room.takes(1, isMetadata ? Leaves.metadata : Leaves.write));
      tablet.isNodeFull = room.isFull && !isMetadata;
      tablet.entryBytesMax = entryBytesMax;
      if (room.isExhausted) this.#withholdVotes(tablet);
      if (!hasMajority) this.#dropStuckWrites(tablet);
    }
  }

  /** Whether a message is to be dropped. It is sent again with the next heartbeats. */
  hasNoRoomFor(tablet: Tablet, message: Message): boolean {
    const { room } = this.#options;
    // A leader has to hear of its successor.
    if (room.isExhausted && !tablet.raft.isLeader) return message.term > tablet.raft.term || message.entries.length > 0;
    if (message.type !== MessageType.append) return false;
    const bytes = bytesOf(message);
    if (bytes === 0) return false;
    return !this.#takes(tablet, message, bytes, this.#acceptedBytes) || !this.#admit(bytes);
  }

  get #acceptedBytes(): number {
    return this.#accepted.turns === this.#options.turns() ? this.#accepted.bytes : 0;
  }

  /** Writes that were evaluated before their tablet had no room leave as much of the log as they do on a follower. */
  #leavesReserve({ id, hasRoom, lastWriteIndex, raft }: Tablet, bytes: number): boolean {
    const { room, isWaitedFor } = this.#options;
    // A tablet whose batch is given back serves nothing until its entries commit, and nobody drops those of the metadata.
    if (hasRoom || lastWriteIndex <= raft.lastIndex || isWaitedFor(id)) return true;
    return room.takes(bytes, Leaves.lastWrites, this.#acceptedBytes);
  }

  /** Entries of all tablets share a batch of the log, so those that fit one by one may not fit together. */
  #admit(bytes: number): boolean {
    const accepted = this.#acceptedBytes + bytes;
    if (!this.#options.room.logTakes(accepted)) return false;
    this.#accepted.turns = this.#options.turns();
    this.#accepted.bytes = accepted;
    return true;
  }

  #takes(tablet: Tablet, { context }: Message, bytes: number, accepted: number): boolean {
    const { room, isWaitedFor, isBehindLeaders } = this.#options;
    if (isWaitedFor(tablet.id)) return room.takes(bytes, Leaves.metadata, accepted);
    if (room.isFull && !this.#majorityHasRoom(tablet)) {
      return room.takes(bytes, context === ONLY_REMOVALS ? Leaves.removal : Leaves.lastWrites, accepted);
    }
    const lacksMemory = bytes > 0 && !tablet.throttle.hasMemory && isBehindLeaders();
    return !lacksMemory && room.takes(bytes, Leaves.write, accepted);
  }

  /** Renewed at every look at the disk. */
  #withholdVotes(tablet: Tablet): void {
    const now_ms = this.#options.clock.monotonic_ms();
    tablet.withholdVotes(now_ms + EXHAUSTED_SILENCE_MS, now_ms);
    this.#options.markDirty(tablet);
  }

  #dropStuckWrites(tablet: Tablet): void {
    const { raft } = tablet;
    const { term, commitIndex } = raft;
    if (!raft.isLeader || commitIndex >= tablet.lastWriteIndex) return;
    const now_ms = this.#options.clock.monotonic_ms();
    const stuck = this.#stuck.get(tablet);
    if (stuck?.term !== term || stuck.commitIndex !== commitIndex) {
      const attempts = stuck?.commitIndex === commitIndex ? stuck.attempts : 0;
      this.#stuck.set(tablet, { term, commitIndex, since_ms: now_ms, attempts });
      return;
    }
    if (now_ms - stuck.since_ms < STUCK_MS * 2 ** stuck.attempts) return;
    if (!raft.yieldEntry(tablet.lastWriteIndex, (voter) => this.#isAlive(voter))) return;
    stuck.since_ms = now_ms;
    stuck.attempts += 1;
    this.#options.markDirty(tablet);
  }

  /** Beside a full voter, one that is down has no room either: the writes would only stand in the way of removals. */
  #majorityHasRoom({ confState }: Tablet): boolean {
    const isFull = (replica: ReplicaId): boolean =>
      nodeOf(replica) === this.#options.node ? this.#options.isFull() : this.fullNodes.has(nodeOf(replica));
    const hasRoom = (replica: ReplicaId): boolean => !isFull(replica) && this.#isAlive(replica);
    const hasMajority = (voters: readonly ReplicaId[]): boolean =>
      !voters.some(isFull) || voters.filter(hasRoom).length * 2 > voters.length;
    return hasMajority(confState.voters) && hasMajority(confState.votersOutgoing);
  }

  #isAlive(replica: ReplicaId): boolean {
    const { node, support } = this.#options;
    return nodeOf(replica) === node || support.supportFrom(nodeOf(replica)) !== 0;
  }
}

function bytesOf({ entries }: Message): number {
  let bytes = 0;
  for (const { data } of entries) bytes += data.length;
  return bytes;
}
