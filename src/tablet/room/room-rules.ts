/**
 * Which entries the replicas of a node take while disks are full (docs/internals/storage.md, "A full disk").
 *
 * A write needs room in the store, and leaves the log's reserve alone. Removals and the metadata may use that reserve, as votes do.
 * A leader knows its removals from the operations, and marks the appends that carry nothing else.
 */
import type { Clock } from '../../base/clock.ts';
import { type LogIndex, type Message, MessageType, type ReplicaId } from '../../raft/types.ts';
import type { SupportSource } from '../peers/peer-link.ts';
import { nodeOf } from '../replica-id.ts';
import type { Tablet } from '../tablet.ts';
import type { DiskRoom } from './disk-room.ts';

/** The `context` of an append whose entries only remove. */
export const ONLY_REMOVALS = 1;
/**
 * Removals leave this part of the reserve. Expiry and scripts remove for as long as they may, also where that frees nothing, and the node
 * could then neither be elected to serve reads nor drop a table.
 */
const REMOVALS_LEAVE_PART = 1 / 2;
/** The metadata leaves this part to elections. Its changes go on while the disk is full, and a tablet without a leader serves no reads. */
const METADATA_LEAVES_PART = 1 / 4;
/** Above the largest entry that a frame takes, so that the limit of a roomy disk does not change with each poll. */
const AMPLE_ENTRY_BYTES = 2 ** 31;
/** Longer than two polls of the disk are apart. */
const EXHAUSTED_SILENCE_MS = 600;
/** How long entries stand still before their leader drops them. It doubles with each attempt, since their terms use up the reserve. */
const STUCK_MS = 1_000;

export interface RoomRulesOptions {
  readonly node: number;
  readonly clock: Clock;
  readonly support: SupportSource;
  readonly tablets: ReadonlyMap<number, Tablet>;
  readonly room: DiskRoom;
  readonly isWaitedFor: (tablet: number) => boolean;
  readonly hasHeir: (tablet: Tablet) => boolean;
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
  /** The limit that all tablets were last given while no disk was full. */
  #commonBytesMax: number | null = null;
  /** Entries that leaders and followers here have taken since the last turn, which the log does not have yet. */
  readonly #accepted = { turns: 0, bytes: 0 };
  /** Since when a leader's entries stand still, and where. */
  readonly #stuck = new WeakMap<Tablet, { term: number; commitIndex: LogIndex; since_ms: number; attempts: number }>();

  constructor(options: RoomRulesOptions) {
    this.#options = options;
  }

  /** The next `judge` has a new replica to tell. */
  replicaAdded(): void {
    this.#commonBytesMax = null;
  }

  /** Tells the replicas what they may evaluate when they lead. */
  judge(): void {
    const { room, tablets, isFull, isWaitedFor, hasHeir } = this.#options;
    const bytes_max = Math.min(room.writeBytesMax, AMPLE_ENTRY_BYTES);
    const common = isFull() || this.fullNodes.size > 0 ? null : bytes_max;
    if (common !== null && common === this.#commonBytesMax) return;
    this.#commonBytesMax = common;
    for (const tablet of tablets.values()) {
      const isMetadata = isWaitedFor(tablet.id);
      const hasMajority = isMetadata || this.#majorityHasRoom(tablet);
      // A full leader refuses no write that its heir will take. What does not fit here waits for the handover.
      const handsOver = room.isFull && !isMetadata && hasMajority && hasHeir(tablet);
      tablet.room.takesWrites = isMetadata || (hasMajority && (!room.isFull || handsOver));
      if (!room.isFull) tablet.room.entryBytesMax = bytes_max;
      else if (handsOver) tablet.room.entryBytesMax = AMPLE_ENTRY_BYTES;
      else tablet.room.entryBytesMax = room.logBytesAbove(isMetadata ? METADATA_LEAVES_PART : REMOVALS_LEAVE_PART);
      if (room.isExhausted) this.#withholdVotes(tablet);
      if (!hasMajority) this.#dropStuckEntries(tablet);
    }
  }

  /**
   * Takes room in the log for entries of so many bytes. False when there is none now. A leader asks for nothing else, since a pipeline
   * may have run on behind a batch that is given back.
   */
  admit(tablet: Tablet, bytes: number, onlyRemoves: boolean): boolean {
    const { room, turns, isWaitedFor } = this.#options;
    const accepted = this.#acceptedBytes + bytes;
    const reservePart = isWaitedFor(tablet.id) ? METADATA_LEAVES_PART : onlyRemoves ? REMOVALS_LEAVE_PART : 1;
    if (!room.logTakes(accepted, reservePart)) {
      room.refused(bytes);
      return false;
    }
    this.#accepted.turns = turns();
    this.#accepted.bytes = accepted;
    return true;
  }

  /** The entries of all tablets share a batch of the log, so those that fit one by one may not fit together. */
  get #acceptedBytes(): number {
    return this.#accepted.turns === this.#options.turns() ? this.#accepted.bytes : 0;
  }

  /** Whether a message is to be dropped. It is sent again with the next heartbeats. */
  hasNoRoomFor(tablet: Tablet, message: Message): boolean {
    const { room, isWaitedFor, isBehindLeaders } = this.#options;
    // A leader has to hear of its successor.
    if (room.isExhausted && !tablet.raft.isLeader) return message.term > tablet.raft.term || message.entries.length > 0;
    if (message.type !== MessageType.append) return false;
    let bytes = 0;
    for (const { data } of message.entries) bytes += data.length;
    // The empty entry with which a term begins counts as a vote: without it the new leader serves no reads.
    if (bytes === 0) return false;
    const onlyRemoves = message.context === ONLY_REMOVALS;
    if (!onlyRemoves && !isWaitedFor(tablet.id)) {
      // A store that has room frees memory by itself.
      const lacksMemory = !tablet.throttle.hasMemory && isBehindLeaders();
      if (lacksMemory && !room.isFull) return true;
      const lacksStore = !room.storeTakes(this.#acceptedBytes + bytes);
      if (lacksStore) room.refused(bytes);
      // A leader without a majority evaluates no more writes, and its removals commit only after those that it has made.
      if ((lacksMemory || lacksStore) && this.#majorityHasRoom(tablet)) return true;
    }
    return !this.admit(tablet, bytes, onlyRemoves);
  }

  /** Renewed at every poll of the disk. */
  #withholdVotes(tablet: Tablet): void {
    const now_ms = this.#options.clock.monotonic_ms();
    tablet.withholdVotes(now_ms + EXHAUSTED_SILENCE_MS, now_ms);
    this.#options.markDirty(tablet);
  }

  /**
   * No reserve covers every entry, since one may be larger than all that the followers have free. None of the entries was
   * acknowledged, and no removal could commit behind them.
   */
  #dropStuckEntries(tablet: Tablet): void {
    const { raft } = tablet;
    const { term, commitIndex } = raft;
    if (!raft.isLeader || !this.#hasEntriesInTheWay(tablet)) return;
    const now_ms = this.#options.clock.monotonic_ms();
    const stuck = this.#stuck.get(tablet);
    if (stuck?.term !== term || stuck.commitIndex !== commitIndex) {
      // The empty entry with which each term begins is no progress.
      const attempts = stuck !== undefined && commitIndex - stuck.commitIndex <= term - stuck.term ? stuck.attempts : 0;
      this.#stuck.set(tablet, { term, commitIndex, since_ms: now_ms, attempts });
    } else if (now_ms - stuck.since_ms >= STUCK_MS * 2 ** stuck.attempts) {
      stuck.attempts += 1;
      raft.dropUncommitted();
      this.#options.markDirty(tablet);
    }
  }

  /**
   * Removals that fit into the reserve are left to wait while their leader serves, since an election may fail and cost the reads too. A
   * leader that has given a batch back serves nothing until all that is in flight has ended.
   */
  #hasEntriesInTheWay({ raft, lastWriteIndex, inFlightBytes, serving }: Tablet): boolean {
    const waitingBytesMax = serving ? (1 - REMOVALS_LEAVE_PART) * this.#options.room.reserveBytes : 0;
    return raft.commitIndex < lastWriteIndex || inFlightBytes > waitingBytesMax;
  }

  /** Beside a full voter, one that is down has no room either: the writes would only stand in the way of removals. */
  #majorityHasRoom({ confState }: Tablet): boolean {
    const { node, support } = this.#options;
    const isFull = (replica: ReplicaId): boolean =>
      nodeOf(replica) === node ? this.#options.isFull() : this.fullNodes.has(nodeOf(replica));
    const isAlive = (replica: ReplicaId): boolean =>
      nodeOf(replica) === node || support.supportFrom(nodeOf(replica)) !== 0;
    const hasMajority = (voters: readonly ReplicaId[]): boolean =>
      !voters.some(isFull) || 2 * voters.filter((voter) => !isFull(voter) && isAlive(voter)).length > voters.length;
    return hasMajority(confState.voters) && hasMajority(confState.votersOutgoing);
  }
}
