/**
 * The scripts of a node in one Lua: compiled once, run one at a time. A script that is ended from outside (time, a refused write, a defect)
 * leaves Lua in the middle of something: `isSpent`, and whoever has the engine makes a new one.
 */
import type { Clock } from '../../../base/clock.ts';
import type { Logger } from '../../../base/log.ts';
import type { Permissions } from '../acl/permissions.ts';
import type { CommandContext } from '../execution/context.ts';
import { AbandonedError, replyError } from '../protocol/errors.ts';
import { type CallerContext, CommandCaller } from './command-caller.ts';
import { bitLibrary } from './libraries/bit.ts';
import { jsonLibrary } from './libraries/json.ts';
import { type JsonSettings, newJsonSettings } from './libraries/json-settings.ts';
import { messagePackLibrary } from './libraries/message-pack.ts';
import { ScriptRandom } from './libraries/random.ts';
import { SharedTables } from './libraries/shared-tables.ts';
import { structLibrary } from './libraries/struct.ts';
import { widenIntegers } from './libraries/wide-integers.ts';
import { type LoadedFunction, registerFunction } from './library-loader.ts';
import { GLOBALS_INDEX, LuaType } from './lua/exports.ts';
import { LuaMachine } from './lua/machine.ts';
import { writeLuaValue } from './lua-to-reply.ts';
import { redisLibrary } from './redis-library.ts';
import { SANDBOX, SANDBOX_NAME } from './sandbox.ts';

/** Lua's memory does not shrink: above this it is given back as a whole. */
const MEMORY_KEPT_MAX = 64 * 1_048_576;
const ANNOUNCE_INTERVAL_MS = 20;

export interface EngineContext extends CallerContext {
  readonly logger: Logger;
  readonly clock: Clock;
  /** How long a script may run. */
  readonly runTime_ms: () => number;
  /** A script takes long, and is within its limit: `Router.announceWork`. */
  readonly announceWork: () => void;
}

/** What to run, and with what. */
export interface Call {
  /** A function that Lua keeps. */
  readonly reference: number;
  /** As errors name it. */
  readonly name: string;
  readonly isReadOnly: boolean;
  readonly keyCount: number;
  /** Index of the first key among the request's arguments. */
  readonly firstKey: number;
  /** Functions get keys and arguments as parameters, scripts as globals. */
  readonly asParameters: boolean;
  readonly permissions: Permissions | null;
}

export class ScriptEngine {
  readonly machine = new LuaMachine();
  /** True for good when a script did not come to its end. */
  isRunning = false;
  /** Lua has grown too large, or was interrupted. */
  #isUnfit = false;
  readonly #host: EngineContext;
  readonly #caller: CommandCaller;
  readonly #random = new ScriptRandom();
  #json: JsonSettings = newJsonSettings();
  #end_ms = 0;
  #announceAt_ms = 0;
  readonly #globals: number;
  /** The table behind the globals. */
  readonly #behind: number;
  readonly #onError: number;
  /** The library `redis`, which has redis.register_function only while a library is loaded. */
  readonly #redis: number;
  readonly #register: number;
  #registered: LoadedFunction[] = [];

  constructor(host: EngineContext) {
    this.#host = host;
    const { machine } = this;
    const { lua, state } = machine;
    this.#caller = new CommandCaller(machine, host, () => this.#checkTime());
    widenIntegers(machine);
    const shared = new SharedTables(machine);
    if (!machine.load(Buffer.from(SANDBOX, 'latin1'), SANDBOX_NAME)) throw new Error(machine.text(state, -1));
    const redis = redisLibrary(machine, this.#caller, host.logger);
    let redisTable = 0;
    lua.lua_createtable(state, 0, 8);
    for (const [name, library] of Object.entries({
      redis,
      math: this.#random.library(machine),
      os: {
        clock: (caller: number) => {
          lua.lua_pushnumber(caller, host.clock.monotonic_ms() / 1_000);
          return 1;
        },
      },
      bit: bitLibrary(machine),
      struct: structLibrary(machine),
      cmsgpack: messagePackLibrary(machine),
      cjson: jsonLibrary(machine, () => this.#json),
    })) {
      machine.pushText(state, name);
      machine.pushLibrary(library);
      if (name === 'redis') {
        lua.lua_pushvalue(state, -1);
        redisTable = machine.keep();
      }
      if (name === 'cjson') {
        machine.pushText(state, 'null');
        lua.lua_pushlightuserdata(state, 0);
        lua.lua_rawset(state, -3);
      }
      lua.lua_rawset(state, -3);
    }
    this.#redis = redisTable;
    lua.lua_call(state, 1, 4);
    shared.adopt();
    this.#onError = machine.keep();
    this.#behind = machine.keep();
    this.#globals = machine.keep();
    machine.pushFunction(registerFunction(machine, () => this.#registered));
    this.#register = machine.keep();
    machine.pushKept(this.#globals);
    lua.lua_replace(state, GLOBALS_INDEX);
    machine.atWork = this.#checkTime;
  }

  /** Compiles a text and keeps the function. Throws Lua's words as `words` puts them. */
  compile(text: Uint8Array, name: string, words: (text: string) => string): number {
    const { machine } = this;
    if (machine.load(text, name)) return machine.keep();
    const why = machine.text(machine.state, -1);
    machine.lua.lua_settop(machine.state, 0);
    throw replyError(words(why));
  }

  /** Runs the text of a library and returns what it has registered. */
  loadLibrary(code: Uint8Array): LoadedFunction[] {
    const { machine } = this;
    const { lua, state } = machine;
    const program = this.compile(code, '@user_function', (why) => `ERR Error compiling function: ${why}`);
    this.#registered = [];
    this.#start();
    machine.pushKept(this.#onError);
    this.#showGlobal(this.#redis, 'register_function', this.#register);
    machine.pushKept(program);
    machine.forget(program);
    const isDone = this.#call(0);
    this.isRunning = false;
    const why = isDone ? '' : this.#errorField('err');
    lua.lua_settop(state, 0);
    this.#showGlobal(this.#redis, 'register_function', undefined);
    if (isDone) return this.#registered;
    for (const { reference } of this.#registered) machine.forget(reference);
    throw replyError(`ERR Error registering functions: ${why}`);
  }

  /** Sets a field of a table that is kept to a value that is kept, or takes it away. */
  #showGlobal(table: number, name: string, value: number | undefined): void {
    const { machine } = this;
    const { lua, state } = machine;
    machine.pushKept(table);
    machine.pushText(state, name);
    if (value === undefined) lua.lua_pushnil(state);
    else machine.pushKept(value);
    lua.lua_rawset(state, -3);
    lua.lua_settop(state, -2);
  }

  #start(): void {
    this.#json = newJsonSettings();
    this.#random.forgetSeed();
    const now_ms = this.#host.clock.monotonic_ms();
    this.#end_ms = now_ms + this.#host.runTime_ms();
    this.#announceAt_ms = now_ms + ANNOUNCE_INTERVAL_MS;
    this.isRunning = true;
  }

  /** Runs it in the context's transaction and writes its reply. */
  run(context: CommandContext, call: Call): void {
    const { machine } = this;
    const { lua, state } = machine;
    const caller = this.#caller;
    caller.begin(context, call.permissions, call.isReadOnly, call.keyCount === 0);
    this.#start();
    machine.pushKept(this.#onError);
    if (!call.asParameters) this.#setGlobals(context, call);
    machine.pushKept(call.reference);
    if (call.asParameters) {
      this.#pushArguments(context, call.firstKey, call.firstKey + call.keyCount);
      this.#pushArguments(context, call.firstKey + call.keyCount, context.request.count);
    }
    const isDone = this.#call(call.asParameters ? 2 : 0);
    caller.end();
    // The time limit covers the reply: a few tables that share their elements can make an endless one.
    try {
      if (context.wantedSlot >= 0) context.reply.null();
      else if (isDone) writeLuaValue(machine, state, context.reply, caller.resp3);
      else throw replyError(this.#errorText(call.name));
    } finally {
      this.isRunning = false;
      lua.lua_settop(state, 0);
      // The next one may be another user's.
      this.#showGlobal(this.#behind, 'KEYS', undefined);
      this.#showGlobal(this.#behind, 'ARGV', undefined);
      this.#isUnfit ||= machine.usedBytes > MEMORY_KEPT_MAX;
    }
  }

  /** Has to be replaced by a new one. */
  get isSpent(): boolean {
    return this.isRunning || this.#isUnfit;
  }

  /** True: the result is on the stack; false: the error. */
  #call(parameters: number): boolean {
    const { lua, state } = this.machine;
    try {
      return lua.lua_pcall(state, parameters, 1, 1) === 0;
    } catch (error) {
      if (!(error instanceof RangeError) || !error.message.includes('call stack')) throw error;
      throw new AbandonedError('ERR the script calls itself too deeply; nothing of it was executed');
    }
  }

  #setGlobals(context: CommandContext, { firstKey, keyCount }: Call): void {
    const { machine } = this;
    const { lua, state } = machine;
    machine.pushKept(this.#behind);
    machine.pushText(state, 'KEYS');
    this.#pushArguments(context, firstKey, firstKey + keyCount);
    lua.lua_rawset(state, -3);
    machine.pushText(state, 'ARGV');
    this.#pushArguments(context, firstKey + keyCount, context.request.count);
    lua.lua_rawset(state, -3);
    lua.lua_settop(state, -2);
  }

  #pushArguments({ request }: CommandContext, first: number, end: number): void {
    const { machine } = this;
    const { lua, state } = machine;
    lua.lua_createtable(state, end - first, 0);
    for (let index = first; index < end; index += 1) {
      machine.pushBytes(state, request.buffer, request.start(index), request.end(index));
      lua.lua_rawseti(state, -2, index - first + 1);
    }
  }

  /** What the handler of errors has made of the error on the stack. */
  #errorText(name: string): string {
    const { machine } = this;
    const { lua, state } = machine;
    if (lua.lua_type(state, -1) !== LuaType.table) {
      return `ERR Error running script ${name}, ${machine.text(state, -1).slice(0, 100)}`;
    }
    const text = this.#errorField('err') || 'ERR unknown error';
    const [source, line] = [this.#errorField('source'), this.#errorField('line')];
    return source === '' || line === '' ? text : `${text} script: ${name}, on ${source}:${line}.`;
  }

  /** A text in the table on the top of the stack; empty when there is none. */
  #errorField(name: string): string {
    const { machine } = this;
    const { lua, state } = machine;
    if (lua.lua_type(state, -1) !== LuaType.table) return machine.text(state, -1);
    machine.pushText(state, name);
    lua.lua_rawget(state, -2);
    const type = lua.lua_type(state, -1);
    const text = type === LuaType.string || type === LuaType.number ? machine.text(state, -1) : '';
    lua.lua_settop(state, -2);
    return text;
  }

  /** Out of Lua whatever catches errors there. */
  readonly #checkTime = (): void => {
    if (!this.isRunning) return;
    const now_ms = this.#host.clock.monotonic_ms();
    if (now_ms >= this.#announceAt_ms) {
      this.#announceAt_ms = now_ms + ANNOUNCE_INTERVAL_MS;
      this.#host.announceWork();
    }
    if (now_ms < this.#end_ms) return;
    this.#isUnfit = true;
    const limit_ms = this.#host.runTime_ms();
    throw new AbandonedError(
      `ERR the script was ended after ${limit_ms} ms (busy-reply-threshold); nothing of it was executed`,
    );
  };
}
