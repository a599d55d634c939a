/**
 * redis.call and redis.pcall: a command of a script, run in the script's own transaction. All keys have to be in the script's slot, declared or
 * not. A script without declared keys has no slot of its own until its first key: when that belongs elsewhere, the script has changed nothing
 * yet, and is run again there (`context.wantedSlot`).
 */

import { copyBytes } from '../../../base/copy-bytes.ts';
import { Outcome, RefusedError } from '../../../tablet/operation.ts';
import type { ExplainedDenial } from '../acl/denial.ts';
import type { Denial, Permissions } from '../acl/permissions.ts';
import type { CommandContext } from '../execution/context.ts';
import { onlyRemoves } from '../execution/removals.ts';
import { CROSS_SLOT, commonSlot, hasKeysIn } from '../execution/routing.ts';
import { databaseOf } from '../keys/databases.ts';
import { ErrorText, ReplyError } from '../protocol/errors.ts';
import { formatDouble } from '../protocol/number-format.ts';
import { Constant, ReplyForm, type ReplyHolder, ReplyWriter } from '../protocol/reply-writer.ts';
import { Request } from '../protocol/request.ts';
import { READ_BY_SCRIPT } from '../pubsub/kinds.ts';
import type { Command, CommandTable } from '../table/command-table.ts';
import { runForScript } from './connection-commands.ts';
import { LuaType } from './lua/exports.ts';
import type { LuaMachine } from './lua/machine.ts';
import { pushError, pushReply } from './reply-to-lua.ts';

const Refusal = {
  noCommand: 'ERR Please specify at least one argument for this redis lib call',
  argumentType: 'ERR Lua redis lib command arguments must be strings or integers',
  unknown: 'ERR Unknown Redis command called from script',
  arity: 'ERR Wrong number of args calling Redis command from script',
  notAllowed: 'ERR This Redis command is not allowed from script',
  readOnly: 'ERR Write commands are not allowed from read-only scripts.',
  user: "ERR The user executing the script can't run this command or subcommand",
  userKey: "ERR The user executing the script can't access at least one of the keys mentioned in the command arguments",
  userChannel:
    "ERR The user executing the script can't access at least one of the channels mentioned in the command arguments",
  elsewhere: 'ERR Script attempted to access a non local key in a cluster node',
} as const;

const DENIALS = { command: Refusal.user, key: Refusal.userKey, channel: Refusal.userChannel } as const;

/** A script of few instructions may still take its time, in commands. */
const CALLS_BETWEEN_CHECKS = 32;

export interface CallerContext {
  readonly table: CommandTable;
  /** For `answerInScript` of the table's commands. */
  readonly door?: () => unknown;
  /** For ACL LOG. */
  readonly denied?: (user: string, denial: Denial | ExplainedDenial) => void;
}

export class CommandCaller implements ReplyHolder {
  replyForm: ReplyForm = ReplyForm.none;
  replyBuffer: Buffer = Constant.empty;
  replyStart = 0;
  replyEnd = 0;
  readonly #machine: LuaMachine;
  readonly #table: CommandTable;
  readonly #denied: CallerContext['denied'];
  readonly #door: CallerContext['door'];
  readonly #reply = new ReplyWriter();
  readonly #checkTime: () => void;
  #calls = 0;
  /** The context of the script that runs. */
  #context: CommandContext | undefined;
  #permissions: Permissions | null = null;
  #isReadOnly = false;
  resp3 = false;

  constructor(machine: LuaMachine, { table, denied, door }: CallerContext, checkTime: () => void) {
    this.#machine = machine;
    this.#table = table;
    this.#denied = denied;
    this.#door = door;
    this.#checkTime = checkTime;
  }

  begin(context: CommandContext, permissions: Permissions | null, isReadOnly: boolean, isFree: boolean): void {
    this.#context = context;
    this.#permissions = permissions;
    this.#isReadOnly = isReadOnly;
    if (!isFree) context.isPinned = true;
    this.resp3 = false;
  }

  end(): void {
    this.#context = undefined;
    // It frees a reply that was too long.
    this.#reply.begin(false);
  }

  /** Whether a script is running, and not only a library being loaded. */
  get isRunning(): boolean {
    return this.#context !== undefined;
  }

  readonly call = (state: number): number => {
    if (!this.#run(state)) this.#machine.raiseTop(state);
    return 1;
  };

  readonly pcall = (state: number): number => {
    this.#run(state);
    return 1;
  };

  /** Leaves the reply on the stack. False: it is an error. */
  #run(state: number): boolean {
    const context = this.#context;
    const request = this.#requestOf(state);
    if (typeof request === 'string') return this.#fail(state, request);
    const command = this.#table.resolve(request);
    const refusal = context === undefined ? Refusal.notAllowed : this.#refusalOf(context, command, request);
    if (refusal !== undefined || context === undefined || command === undefined) {
      return this.#fail(state, refusal ?? Refusal.unknown);
    }
    if (context.isDiskFull && command.isWrite && !onlyRemoves(request)) {
      throw new RefusedError('the disk has no room for what the script writes', Outcome.full);
    }
    if (command.isWrite) context.keyspace.logGrowth.check(context.keyspace.transaction, 1);
    this.#calls += 1;
    if (this.#calls % CALLS_BETWEEN_CHECKS === 0) this.#checkTime();
    const outer = { request: context.request, reply: context.reply, commandName: context.commandName };
    context.request = request;
    context.reply = this.#reply;
    context.commandName = command.fullName;
    this.#reply.begin(this.resp3);
    let text: string | undefined;
    try {
      if (command.run !== undefined) command.run(context);
      else if (!runForScript(command, context, this.#door?.())) text = Refusal.notAllowed;
      if (command.isReadOnly && context.effects.audience.pubsub.isTracked) reportReads(context, command, outer.request);
      context.effects.commandDone(command.fullName, request);
    } catch (error) {
      if (!(error instanceof ReplyError)) throw error;
      text = error.message;
    } finally {
      context.request = outer.request;
      context.reply = outer.reply;
      context.commandName = outer.commandName;
    }
    return text === undefined ? this.#pushResult(state) : this.#fail(state, text);
  }

  #pushResult(state: number): boolean {
    const { lua } = this.#machine;
    this.#reply.takeInto(this);
    if (this.replyForm === ReplyForm.bulk) {
      this.#machine.pushBytes(state, this.replyBuffer, this.replyStart, this.replyEnd);
    } else if (this.replyForm === ReplyForm.integer) lua.lua_pushnumber(state, this.replyStart);
    else pushReply(this.#machine, state, this.replyBuffer, 0);
    const isError = this.replyForm === ReplyForm.bytes && this.replyBuffer[0] === 0x2d;
    this.replyBuffer = Constant.empty;
    return !isError;
  }

  #fail(state: number, text: string): boolean {
    pushError(this.#machine, state, text);
    return false;
  }

  /** The arguments on the stack, copied; or the error's text. */
  #requestOf(state: number): Request | string {
    const machine = this.#machine;
    const { lua } = machine;
    const count = lua.lua_gettop(state);
    if (count === 0) return Refusal.noCommand;
    // At first they are places in Lua's memory.
    const offsets = new Array<number>(2 * count);
    let size = 0;
    for (let index = 1; index <= count; index += 1) {
      const type = lua.lua_type(state, index);
      if (type === LuaType.number) {
        // All digits: Lua itself would write 14.
        const text = formatDouble(lua.lua_tonumber(state, index));
        machine.pushText(state, text);
        lua.lua_replace(state, index);
      } else if (type !== LuaType.string) return Refusal.argumentType;
      const start = machine.stringAt(state, index);
      offsets[2 * index - 2] = start;
      offsets[2 * index - 1] = start + machine.lengthRead;
      size += machine.lengthRead;
    }
    const buffer = Buffer.allocUnsafe(size);
    const { bytes } = machine;
    for (let at = 0, start = 0; at < offsets.length; at += 2) {
      const end = copyBytes(bytes, offsets[at] as number, offsets[at + 1] as number, buffer, start);
      offsets[at] = start;
      offsets[at + 1] = end;
      start = end;
    }
    return new Request(buffer, offsets);
  }

  #refusalOf(context: CommandContext, command: Command | undefined, request: Request): string | undefined {
    if (context.wantedSlot >= 0) return Refusal.elsewhere;
    if (command === undefined || command.isInternal) return Refusal.unknown;
    if (!command.arityFits(request.count)) return Refusal.arity;
    if (command.noScript) return Refusal.notAllowed;
    if ((command.isWrite || command.isPublish) && this.#isReadOnly) return Refusal.readOnly;
    const refusal = this.#denialOf(context, command, request) ?? writeRefusal(context, command);
    if (refusal !== undefined) return refusal;
    if (!command.hasKeys) return undefined;
    const slot = commonSlot(command, request, databaseOf(context.slot));
    if (slot === context.slot && context.isPinned) return undefined;
    const hasSlot = command.spec.group !== 'pubsub' && hasKeysIn(command, request);
    return hasSlot ? this.#slotRefusal(context, slot) : undefined;
  }

  #denialOf(context: CommandContext, command: Command, request: Request): string | undefined {
    const denial = this.#check(context, command, request);
    if (denial === null) return undefined;
    this.#denied?.(context.user ?? '', denial);
    if (!('text' in denial)) return DENIALS[denial.reason];
    return `ERR ACL failure in script: No permissions to access ${denial.text}`;
  }

  #check(context: CommandContext, command: Command, request: Request): Denial | ExplainedDenial | null {
    if (this.#permissions === null) return null;
    const { databases } = context.effects.audience;
    return this.#permissions.checkIn(databases.numberOf(databaseOf(context.slot)), databases, command, request);
  }

  #slotRefusal(context: CommandContext, slot: number): string | undefined {
    const isFree = !context.isPinned;
    context.isPinned = true;
    if (slot === context.slot) return undefined;
    if (isFree && slot !== CROSS_SLOT) context.wantedSlot = slot;
    return Refusal.elsewhere;
  }

  /** redis.acl_check_cmd */
  readonly mayRun = (state: number): number => {
    const machine = this.#machine;
    const request = this.#requestOf(state);
    if (typeof request === 'string') return this.#raise(state, request);
    const command = this.#table.resolve(request);
    if (command === undefined) return this.#raise(state, 'ERR Invalid command passed to redis.acl_check_cmd()');
    const isAllowed = this.#context === undefined || this.#check(this.#context, command, request) === null;
    machine.lua.lua_pushboolean(state, isAllowed ? 1 : 0);
    return 1;
  };

  #raise(state: number, text: string): never {
    this.#fail(state, text);
    return this.#machine.raiseTop(state);
  }
}

/** The node of a client that tracks keys knows only those that the script declares. */
function reportReads({ request, effects, slot }: CommandContext, command: Command, script: Request): void {
  const declared = script.rest(3).slice(0, Number(script.integer(2)));
  for (const { index } of command.keyIndexes(request) ?? []) {
    const key = request.bytes(index);
    if (!declared.some((each) => each.equals(key))) effects.report(READ_BY_SCRIPT, slot, Buffer.from(key));
  }
}

/** As in Redis, a script that has begun to write is not stopped halfway for lack of memory. */
function writeRefusal(context: CommandContext, command: Command): string | undefined {
  if (!command.isWrite) return undefined;
  if (context.keyspace.transaction.isReadOnly) return ErrorText.readOnly;
  if (!context.isOutOfMemory) return undefined;
  if (command.needsMemory) return ErrorText.outOfMemory;
  context.isOutOfMemory = false;
  return undefined;
}
