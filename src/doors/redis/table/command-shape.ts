/**
 * A command as data. One table of these serves lookup, routing, COMMAND, the documentation and its check.
 *
 * What runs a command depends on what it touches:
 *   run      keys of one slot: inside a transaction on the tablet's leader, maybe on another node (no connection there)
 *   answer   nothing but this node: at once
 *   start    several tablets, nodes or time: answers later; if it has `answer` too, that serves inside MULTI
 *   refusal  nothing: the error says what to do instead
 *   control  the connection itself (MULTI, EXEC, WATCH ...), handled by the connection
 */
import type { Sight } from '../acl/sight.ts';
import type { CommandContext } from '../execution/context.ts';
import type { PendingReply } from '../protocol/pending-reply.ts';
import type { ReplyWriter } from '../protocol/reply-writer.ts';
import type { Request } from '../protocol/request.ts';

export type CommandGroup =
  | 'string'
  | 'generic'
  | 'transactions'
  | 'connection'
  | 'server'
  | 'cluster'
  | 'hash'
  | 'list'
  | 'set'
  | 'sorted_set'
  | 'stream'
  | 'pubsub'
  | 'scripting'
  | 'bitmap'
  | 'hyperloglog'
  | 'geo'
  | 'json'
  | 'search'
  | 'sentinel';

export type CommandFlag =
  | 'write'
  | 'readonly'
  | 'denyoom'
  | 'admin'
  | 'pubsub'
  | 'noscript'
  | 'loading'
  | 'stale'
  | 'skip_monitor'
  | 'skip_slowlog'
  | 'asking'
  | 'fast'
  | 'no_auth'
  | 'blocking'
  | 'movablekeys'
  | 'no_multi'
  | 'no_async_loading'
  | 'allow_busy'
  | 'no_mandatory_keys';

export type KeyFlag =
  'RO' | 'RW' | 'OW' | 'RM' | 'access' | 'update' | 'insert' | 'delete' | 'variable_flags' | 'incomplete' | 'not_key';

/** Where keys stand among a command's arguments, in the terms of Redis's key specifications. */
export interface KeySpec {
  readonly flags: readonly KeyFlag[];
  /** Index of the first key, or of the number of keys when `kind` is `count`. */
  readonly index: number;
  /** `streams`: the first half of what follows the word STREAMS, which is at `index` or later. */
  readonly kind: 'range' | 'count' | 'streams';
  /** For `range`: relative to the first key; negative counts from the end (-1 is the last argument). */
  readonly last: number;
  readonly step: number;
  /** For `count`: the first key, relative to the number. */
  readonly first: number;
}

/** A key that an option names, or a pattern that may make any key of it. */
export interface OptionKey {
  readonly index: number;
  readonly flags: readonly KeyFlag[];
  readonly isPattern: boolean;
}

/** `Connection` is what commands see of their connection: a parameter, so that connections may know the table of commands. */
export interface CommandShape<Connection> {
  /** In capitals; sub-commands without their container's name. */
  readonly name: string;
  readonly group: CommandGroup;
  readonly since: string;
  readonly summary: string;
  readonly complexity?: string;
  /** Number of arguments, the name included; negative: at least. */
  readonly arity: number;
  readonly flags: readonly CommandFlag[];
  /** ACL categories beyond those that follow from the flags. */
  readonly categories?: readonly string[];
  readonly tips?: readonly string[];
  readonly keys?: readonly KeySpec[];
  /** Keys that are not at a fixed place, for whoever checks what a user may touch. The command itself sees to their slot. */
  readonly optionKeys?: (request: Request) => readonly OptionKey[];
  /**
   * On the single-endpoint port: its keys may be split over slots without changing its meaning. `sum` adds the
   * integers up, `array` puts the elements back in order.
   */
  readonly split?: 'sum' | 'array';
  /**
   * Runs a program that clients bring. It has the rights of the user, and goes to any tablet when it names no key. Whether it writes is known
   * only afterwards: without the flag `readonly` it counts as a write.
   */
  readonly isScript?: boolean;
  /** It names no keys, and checks itself that `context.user` may have those that it finds. */
  readonly checksRights?: boolean;
  /** It does the work of this other command, so a user who may not run that may not run it either. */
  readonly doesWorkOf?: string;
  /** Whether this request waits when `run` sets `context.wait`. */
  readonly mayBlock?: (request: Request) => boolean;
  /** Which arguments are channels, from the second on: for whoever checks what a user may listen to. */
  readonly channels?: 'first' | 'all' | 'patterns';
  /** What a user should know that differs from Redis; goes into the documentation. */
  readonly note?: string;
  /** Never offered to clients: a step of the door's own that is routed like a command. */
  readonly internal?: boolean;
  /** Of a step that works on the slots from the one that it is routed by on: the argument that names the last. */
  readonly lastSlotArgument?: number;
  readonly subcommands?: readonly CommandShape<Connection>[];
  readonly run?: (context: CommandContext) => void;
  /** In the place of `start`, inside a script or transaction in a database above 0, which is all on one tablet. */
  readonly runInDatabase?: (context: CommandContext) => void;
  /**
   * `start` is taken inside a transaction, and is done before or after the part on the tablet. Those of `settings` come last, each when the
   * one before it is answered, also if it has only `answer`.
   */
  readonly startsInTransaction?: 'before' | 'after' | 'settings';
  // Methods, since a table of commands for one kind of connection has to pass for a table of commands for any.
  answer?(connection: Connection, request: Request, reply: ReplyWriter): void;
  /** Inside a script, on the node that runs it. */
  answerInScript?(
    door: Connection extends { door: infer Door } ? Door : unknown,
    request: Request,
    reply: ReplyWriter,
    script: { readonly database: number; readonly sight: Sight | null },
  ): void;
  start?(connection: Connection, request: Request, pending: PendingReply): void;
  /** For a command with `start` beside `run` or `answer`: whether this request needs `start`. */
  startsIf?(connection: Connection, request: Request): boolean;
  readonly refusal?: string;
  readonly control?: boolean;
}
