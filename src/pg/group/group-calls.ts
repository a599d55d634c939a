/** What nodes tell and ask each other about the group, beside the record: small, often, and nothing is lost with a lost one. */
import {
  anyOf,
  count,
  finite,
  flag,
  listOf,
  oneOf,
  optional,
  orNull,
  parseAs,
  parseJson,
  recordOf,
  type Shape,
  type TypeOf,
  text,
} from '../../base/shape.ts';
import { type NodeId, type Router, Service } from '../../cluster/view.ts';
import type { Slot } from '../server/local-server.ts';
import { FIRST_GROUP, type GroupId } from './group-record.ts';

/** What a server has that does not run, of the history of that epoch's primary. The LSN is decimal. */
const held = recordOf({ epoch: count, lsn: text });
export type Held = TypeOf<typeof held>;

const slot: Shape<Slot> = recordOf({
  name: text,
  database: text,
  plugin: text,
  isActive: flag,
  retained_bytes: finite,
  isInvalid: flag,
});

/** What this node's server is doing, for other nodes and for people. A flag that does not apply may be left out. */
const memberReport = recordOf({
  role: oneOf('primary', 'standby', 'learner', 'down'),
  /** LSN, decimal. */
  replayed: text,
  /** Why it waits, or what is wrong; in words. */
  note: text,
  /** For a primary: why every write hangs though the group is open. */
  stall: optional(text),
  /** For one that needs a copy and has no room for it beside its data. */
  held: optional(held),
  /** While it is being copied: how much has arrived. */
  copied_bytes: optional(finite),
  /** How many copies it has begun since it last followed a primary; may be left out below two. */
  copiesInARow: optional(count),
  /** Its server makes no progress (stall-watch.ts). */
  isStalled: optional(flag),
  /** Its disk has too little room (disk-guard.ts). */
  isFull: optional(flag),
  /** Its node is about to stop (stop-hold.ts). */
  isStopping: optional(flag),
  /** From a primary that stops, unless it is known to have no unlogged relations. Release 0.6 leaves it out. */
  hasUnlogged: optional(flag),
  /** Whether it may be taken into the group. */
  mayJoin: optional(flag),
  /** See `isWitness` in next-step.ts. */
  isWitness: optional(flag),
  /** For a primary: the readers that follow it and have nothing that a failover could lose (standby-streams.ts). */
  readers: optional(listOf(count)),
  /** Its logical slots: a primary's own, or the copies that a standby could go on with. */
  slots: optional(listOf(slot)),
  /** For a primary: the members that have a physical slot there, which they need to copy logical ones. */
  slotHolders: optional(listOf(count)),
  /** In a group that is fed: the base of its data, and where the log ends that others can copy from it. */
  fed: optional(recordOf({ base: count, end: text })),
  /** In a group that is fed: the base of which it needs a new copy. */
  lostBase: optional(count),
  /** The settings that its server takes only by a restart. Release 0.6 leaves it out. */
  pending: optional(listOf(text)),
  /** Its server has been told to make transactions read-only. Said only in a cluster that has a standby's record. */
  isReadOnly: optional(flag),
});
export type MemberReport = TypeOf<typeof memberReport>;

const groupCall = anyOf(
  recordOf({ type: oneOf('report'), report: memberReport }),
  /** Whether the node has pledged itself to nothing newer. Answer: `{ yes }`. */
  recordOf({ type: oneOf('stands'), epoch: count }),
  /** An epoch has begun: an older primary there is to end. Answered when it is gone: `{ yes }`. */
  recordOf({ type: oneOf('demand'), epoch: count }),
  /** Before a switchover. Answered when the primary has written out what it has in memory. */
  recordOf({ type: oneOf('checkpoint') }),
  /**
   * Before a switchover from the primary of that epoch to this node. Answered at once.
   * With `version`, it comes before a major upgrade instead. Answer: `{ yes }` or `{ problem }`.
   */
  recordOf({ type: oneOf('prepare'), epoch: count, version: optional(count) }),
  /** Whether the primary takes a setting, with those that there are. Answer: `{ afterRestart }`, `{ problem }`, or nothing. */
  recordOf({ type: oneOf('try'), name: text, value: orNull(text) }),
  /** Its data is to be replaced by a copy of the primary's. Answer: `{ yes }` or `{ problem }`. */
  recordOf({ type: oneOf('reinit') }),
  /** Since version 7. Answer: `{ pending, streaming }`, or nothing while its server is not up. */
  recordOf({ type: oneOf('pending') }),
  /** Since version 7: its server is to restart for what is pending. Answer: `{ yes }` when that has begun. */
  recordOf({ type: oneOf('restart'), epoch: count }),
  /** The primary is about to change. Answer when no transaction of the node's clients runs: `{ running }`. */
  recordOf({ type: oneOf('quiesce'), epoch: count, patience_ms: finite }),
  /** The same for the database of that hold of a move. */
  recordOf({ type: oneOf('hold-database'), to: count, attempt: count, patience_ms: finite }),
  /** Answered when the catalog lists the databases that the primary has. */
  recordOf({ type: oneOf('list-databases') }),
  /** Answer: `{ free_bytes }` of the node's disk. */
  recordOf({ type: oneOf('room') }),
);
export type GroupCall = TypeOf<typeof groupCall>;

const addressee = recordOf({ group: optional(count) });

const groupAnswer = recordOf({
  yes: optional(flag),
  running: optional(count),
  /** Infinity, for a disk that cannot tell, arrives as null. */
  free_bytes: optional(orNull(finite)),
  afterRestart: optional(listOf(text)),
  pending: optional(recordOf({ names: listOf(text), held: listOf(text) })),
  /** From a primary: the names under which standbys follow it and have caught up. */
  streaming: optional(listOf(text)),
  problem: optional(text),
});
export type GroupAnswer = TypeOf<typeof groupAnswer>;

/** A call that cannot be read, or that fails, gets an answer without fields. */
export function serveGroupCalls(
  router: Pick<Router, 'serve'>,
  answer: (group: GroupId, from: NodeId, call: GroupCall) => Promise<GroupAnswer>,
): void {
  router.serve(Service.postgresGroup, (from, bytes, respond) => {
    const call = parseJson(bytes);
    const reply = (given: GroupAnswer): void => respond(Buffer.from(JSON.stringify(given)));
    if (!groupCall(call) || !addressee(call)) reply({});
    else answer(call.group ?? FIRST_GROUP, from, call).then(reply, () => reply({}));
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
      onAnswer(bytes === null ? null : (parseAs(groupAnswer, bytes) ?? null)),
    );
  }
}
