/** What the backup and restore commands ask a node about SQL. LSNs are decimal text, as JSON has no 64-bit integers. */
import {
  anyOf,
  count,
  dictionaryOf,
  finite,
  listOf,
  optional,
  orNull,
  recordOf,
  type Shape,
  type TypeOf,
  text,
} from '../../base/shape.ts';
import type { NodeId } from '../../cluster/view.ts';
import type { GroupId } from '../group/group-record.ts';

/** The most bytes of data that one call carries. */
export const PIECE_BYTES = 8 * 1024 * 1024;
/** A call that waits for longer work answers after this time, and is repeated. */
export const POLL_MS = 1_000;

/** The arguments of a call that has none. */
export const NONE = recordOf({});

/** A restore point in the primary's log. It counts only once a `PrimaryState` of the same reign was read after it. */
export interface SqlMark {
  readonly restorePoint: string;
  /** Tells one primary's time from any other's: no server is primary twice without a restart. */
  readonly reign: string;
  /** Those that take connections at this moment. */
  readonly databases?: readonly string[];
  /** Where its record ends. */
  readonly lsn?: string;
}

/** The first group's, with those of the others. */
export interface SqlMarks extends SqlMark {
  readonly others?: Readonly<Record<GroupId, SqlMark>>;
}

/** What recovery has to know of the server that a backup was taken from. */
const sourceServer = recordOf({
  systemIdentifier: text,
  version: count,
  segmentBytes: count,
  timeline: count,
  /** The timeline's history file. */
  history: text,
  recoverySettings: dictionaryOf(text),
  databases: listOf(text),
  /** Oids. */
  tablespaces: listOf(text),
});
export type SourceServer = TypeOf<typeof sourceServer>;

export interface PrimaryState {
  readonly server: SourceServer;
  readonly reign: string;
  /** A quorum has the log up to here, so every later primary has the same. */
  readonly committed: string;
}

export interface GroupState {
  /** 0 unless the group serves. */
  readonly primary: NodeId;
  readonly reason: string;
  readonly epoch: number;
  readonly standbys: readonly NodeId[];
  readonly systemIdentifier: string;
  readonly settings: Readonly<Record<string, string>>;
  /** Of the last restore that was asked for. */
  readonly restorePoint: string | null;
}

/** What a piece of a backup is: the next bytes of one of the base's tar archives, or the log from an LSN on. */
export const content = anyOf(recordOf({ archive: text }), recordOf({ lsn: text }));
export type Content = TypeOf<typeof content>;

export interface BasePiece {
  /** Where recovery from this base begins. */
  readonly start: string;
  readonly archive: string;
  /** An estimate, for all pieces together. */
  readonly totalBytes: number;
  readonly isLast: boolean;
}

const recoveryPlan = recordOf({
  server: sourceServer,
  restorePoint: text,
  /** Of base and log together. */
  bytes: finite,
  /** Only this database is wanted, beside those that the group has. */
  database: optional(recordOf({ name: text, as: text })),
  /** Recovery stops behind the commit that begins at this LSN, and not at the restore point. From cluster version 7 on. */
  lastCommit: optional(text),
});
export type RecoveryPlan = TypeOf<typeof recoveryPlan>;

/** Arguments and result of each. All can be repeated. Those about a stage go to one node throughout. */
export interface SqlCalls {
  /** Null for a cluster without SQL. */
  'sql-group': [object, GroupState | null];
  'sql-primary': [object, PrimaryState];
  /** With data, unless the primary has removed that log. */
  'sql-log': [{ timeline: number; from: string; bytes: number }, { isRemoved: boolean }];
  /** With data; null when it is not ready yet. Index 0 begins a base backup. */
  'sql-base': [{ id: string; index: number }, BasePiece | null];
  /** Throws if the plan cannot be carried out on this node. */
  'sql-check': [RecoveryPlan, null];
  'sql-set': [{ name: string; value: string | null }, null];
  /** `next`: the first piece that the node lacks. */
  'sql-stage': [RecoveryPlan, { id: string; next: number }];
  'sql-put': [{ id: string; index: number; content: Content }, null];
  /** `enablingStatements`: for the subscriptions and jobs that it has disabled. Release 0.6 disables none, and leaves this out. */
  'sql-recover': [{ id: string }, { isDone: boolean; enablingStatements?: readonly string[] }];
  /** Makes the recovered data the group's, in the epoch after this one. */
  'sql-adopt': [{ id: string; epoch: number }, null];
}

export const SQL_ARGUMENTS: ArgumentsOf<SqlCalls> = {
  'sql-group': NONE,
  'sql-primary': NONE,
  'sql-log': recordOf({ timeline: count, from: text, bytes: count }),
  'sql-base': recordOf({ id: text, index: count }),
  'sql-check': recoveryPlan,
  'sql-set': recordOf({ name: text, value: orNull(text) }),
  'sql-stage': recoveryPlan,
  'sql-put': recordOf({ id: text, index: count, content }),
  'sql-recover': recordOf({ id: text }),
  'sql-adopt': recordOf({ id: text, epoch: count }),
};

export interface GroupsState {
  /** Without one that a move is making. */
  readonly groups: readonly GroupId[];
  /** Of all groups; not listed while there is one. */
  readonly databases: readonly string[];
  /** A database may be closed, or be in two groups: this is no moment for a seal. */
  readonly isSplitting: boolean;
}

/** As `SqlCalls`, about all groups. */
export interface SqlGroupsCalls {
  'sql-groups': [object, GroupsState];
  /** Adds one, unless there are that many. */
  'sql-add-group': [{ count: number }, null];
  /** That group has been given these databases. */
  'sql-list': [{ group: GroupId; databases: readonly string[] }, null];
  /** Between nodes, around the marks of a seal. The second throws unless the pause has lasted and the groups are these. */
  'sql-pause': [{ name: string }, null];
  'sql-go-on': [{ name: string; groups: readonly GroupId[] }, null];
}

export const GROUPS_ARGUMENTS: ArgumentsOf<SqlGroupsCalls> = {
  'sql-groups': NONE,
  'sql-add-group': recordOf({ count }),
  'sql-list': recordOf({ group: count, databases: listOf(text) }),
  'sql-pause': recordOf({ name: text }),
  'sql-go-on': recordOf({ name: text, groups: listOf(count) }),
};

export type ArgumentsOf<Calls extends Record<keyof Calls, [unknown, unknown]>> = {
  readonly [Name in keyof Calls]: Shape<Calls[Name][0]>;
};

export type HandlersOf<Calls extends Record<keyof Calls, [unknown, unknown]>> = {
  readonly [Name in keyof Calls]: (
    args: Calls[Name][0],
    data: Buffer,
  ) => Promise<{ readonly result: Calls[Name][1]; readonly data?: Buffer }>;
};

export type SqlHandlers = HandlersOf<SqlCalls>;
