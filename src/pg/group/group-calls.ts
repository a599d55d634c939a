/** What nodes tell and ask each other about the group, beside the record: small, often, and nothing is lost with a lost one. */
import type { NodeId, Router } from '../../cluster/view.ts';
import { Service } from '../../cluster/view.ts';
import type { Slot } from '../server/local-server.ts';
import { FIRST_GROUP, type GroupId } from './group-record.ts';

/** What a server has that does not run, of the history of that epoch's primary. */
export interface Held {
  readonly epoch: number;
  /** LSN, decimal. */
  readonly lsn: string;
}

/** What this node's server is doing, for other nodes and for people. */
export interface MemberReport {
  readonly role: 'primary' | 'standby' | 'learner' | 'down';
  /** LSN, decimal. */
  readonly replayed: string;
  /** Why it waits, or what is wrong; in words. */
  readonly note: string;
  /** For a primary: why every write hangs though the group is open; left out when none does, and by older software. */
  readonly stall?: string;
  /**
   * For one that needs a copy and has no room for it beside its data; left out by all others, and by older software.
   */
  readonly held?: Held;
  /** While it is being copied: how much has arrived. */
  readonly copied_bytes?: number;
  /** How many copies it has begun since it last followed a primary; may be left out below two, and by older software. */
  readonly copiesInARow?: number;
  /** Its server makes no progress (stall-watch.ts); left out by all others, and by older software. */
  readonly isStalled?: boolean;
  /** Its disk has too little room (disk-guard.ts); left out by older software. */
  readonly isFull?: boolean;
  /** Its node is about to stop (stop-hold.ts); left out by all others, and by older software. */
  readonly isStopping?: boolean;
  /** From a primary that stops, unless it is known to have no unlogged relations. Release 0.6 leaves it out. */
  readonly hasUnlogged?: boolean;
  /** Whether it may be taken into the group. Left out by older software, which knows no changes of members. */
  readonly mayJoin?: boolean;
  /** See `isWitness` in next-step.ts; left out by older software. */
  readonly isWitness?: boolean;
  /** For a primary: the readers that follow it and have nothing that a failover could lose (standby-streams.ts). */
  readonly readers?: readonly NodeId[];
  /** Its logical slots: a primary's own, or the copies that a standby could go on with. */
  readonly slots?: readonly Slot[];
  /** For a primary: the members that have a physical slot there, which they need to copy logical ones. */
  readonly slotHolders?: readonly NodeId[];
  /** In a group that is fed: the base of its data, and where the log ends that others can copy from it. */
  readonly fed?: { readonly base: number; readonly end: string };
  /** In a group that is fed: the base of which it needs a new copy. */
  readonly lostBase?: number;
  /** Its server has been told to make transactions read-only. Said only in a cluster that has a standby's record. */
  readonly isReadOnly?: boolean;
}

export type GroupCall =
  | { readonly type: 'report'; readonly report: MemberReport }
  /** Whether the node has pledged itself to nothing newer. Answer: `{ yes }`. */
  | { readonly type: 'stands'; readonly epoch: number }
  /** An epoch has begun: an older primary there is to end. Answered when it is gone: `{ yes }`. */
  | { readonly type: 'demand'; readonly epoch: number }
  /** Before a switchover. Answered when the primary has written out what it has in memory. */
  | { readonly type: 'checkpoint' }
  /** Before a switchover from the primary of that epoch to this node. Answered at once. */
  | { readonly type: 'prepare'; readonly epoch: number }
  /** Before a major upgrade: `{ yes }` or `{ problem }`. Not a type of its own, since 0.1.0 fails on unknown ones. */
  | { readonly type: 'prepare'; readonly epoch: 0; readonly version: number }
  /** Whether the primary takes a setting, with those that there are. Answer: `{ afterRestart }`, `{ problem }`, or nothing. */
  | { readonly type: 'try'; readonly name: string; readonly value: string | null }
  /** Its data is to be replaced by a copy of the primary's. Answer: `{ yes }` or `{ problem }`. */
  | { readonly type: 'reinit' }
  /** The primary is about to change. Answer when no transaction of the node's clients runs: `{ running }`. */
  | { readonly type: 'quiesce'; readonly epoch: number; readonly patience_ms: number }
  /** The same for the database of that hold of a move. */
  | { readonly type: 'hold-database'; readonly to: GroupId; readonly attempt: number; readonly patience_ms: number }
  /** Answered when the catalog lists the databases that the primary has. */
  | { readonly type: 'list-databases' }
  /** Answer: `{ free_bytes }` of the node's disk. */
  | { readonly type: 'room' };

export interface GroupAnswer {
  readonly yes?: boolean;
  readonly running?: number;
  readonly free_bytes?: number;
  readonly afterRestart?: readonly string[];
  readonly problem?: string;
}

export function serveGroupCalls(
  router: Pick<Router, 'serve'>,
  answer: (group: GroupId, from: NodeId, call: GroupCall) => Promise<GroupAnswer>,
): void {
  router.serve(Service.postgresGroup, (from, bytes, respond) => {
    const call = JSON.parse(bytes.toString('utf8')) as GroupCall & { readonly group?: GroupId };
    answer(call.group ?? FIRST_GROUP, from, call).then(
      (reply) => respond(Buffer.from(JSON.stringify(reply))),
      () => respond(Buffer.from('{}')),
    );
  });
}

/** A call or request as it is sent. */
export function addressed(message: object, group: GroupId): object {
  return group === FIRST_GROUP ? message : { ...message, group };
}

export class GroupCalls {
  readonly #router: Pick<Router, 'call'>;
  readonly #group: GroupId;

  constructor(router: Pick<Router, 'call'>, group: GroupId) {
    this.#router = router;
    this.#group = group;
  }

  /** Null when there was no answer. */
  ask(node: NodeId, call: GroupCall, onAnswer: (answer: GroupAnswer | null) => void): void {
    this.#router.call(node, Service.postgresGroup, Buffer.from(JSON.stringify(addressed(call, this.#group))), (bytes) =>
      onAnswer(bytes === null ? null : (JSON.parse(bytes.toString('utf8')) as GroupAnswer)),
    );
  }
}
