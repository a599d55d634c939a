/** The library `redis`, without what runs commands and what registers functions. */
import { createHash } from 'node:crypto';
import type { Logger } from '../../../base/log.ts';
import { REDIS_VERSION } from '../protocol/version.ts';
import type { CommandCaller } from './command-caller.ts';
import type { LuaFunction } from './lua/exports.ts';
import { LuaType } from './lua/exports.ts';
import type { LuaMachine } from './lua/machine.ts';
import { pushError, pushField } from './reply-to-lua.ts';

const LogLevel = { LOG_DEBUG: 0, LOG_VERBOSE: 1, LOG_NOTICE: 2, LOG_WARNING: 3 } as const;
const Replication = { REPL_AOF: 1, REPL_SLAVE: 2, REPL_REPLICA: 2, REPL_ALL: 3, REPL_NONE: 0 } as const;
const LOG_TEXT_MAX = 1_024;

export function sha1Hex(bytes: Uint8Array): string {
  return createHash('sha1').update(bytes).digest('hex');
}

function versionNumber(): number {
  const [major = 0, minor = 0, patch = 0] = REDIS_VERSION.split('.').map(Number);
  return (major << 16) | (minor << 8) | patch;
}

export function redisLibrary(
  machine: LuaMachine,
  caller: CommandCaller,
  logger: Logger,
): Record<string, LuaFunction | number | string> {
  const { lua } = machine;
  const raise = (state: number, text: string): never => {
    pushError(machine, state, `ERR ${text}`);
    return machine.raiseTop(state);
  };

  /** redis.error_reply and status_reply: a table with the text in one field. */
  const oneText =
    (push: (state: number, text: string) => void): LuaFunction =>
    (state) => {
      if (lua.lua_gettop(state) !== 1 || lua.lua_type(state, 1) !== LuaType.string) {
        pushError(machine, state, 'ERR wrong number or type of arguments');
      } else push(state, machine.text(state, 1));
      return 1;
    };

  const log: LuaFunction = (state) => {
    const count = lua.lua_gettop(state);
    if (count < 2) raise(state, 'redis.log() requires two arguments or more.');
    if (lua.lua_type(state, 1) !== LuaType.number) raise(state, 'First argument must be a number (log level).');
    const level = lua.lua_tonumber(state, 1);
    if (level < LogLevel.LOG_DEBUG || level > LogLevel.LOG_WARNING) raise(state, 'Invalid debug level.');
    const words: string[] = [];
    for (let index = 2; index <= count; index += 1) words.push(machine.copy(state, index).toString('utf8'));
    const write = level === LogLevel.LOG_WARNING ? 'warn' : level === LogLevel.LOG_NOTICE ? 'info' : 'debug';
    logger[write]({ text: words.join(' ').slice(0, LOG_TEXT_MAX) }, 'redis: a script says something');
    return 0;
  };

  return {
    ...LogLevel,
    ...Replication,
    REDIS_VERSION,
    REDIS_VERSION_NUM: versionNumber(),
    call: caller.call,
    pcall: caller.pcall,
    acl_check_cmd: caller.mayRun,
    log,
    sha1hex: (state) => {
      if (lua.lua_gettop(state) !== 1) raise(state, 'wrong number of arguments');
      machine.pushText(state, sha1Hex(machine.copy(state, 1)));
      return 1;
    },
    // As Redis does: a text without a prefix gets one, unless it has several words.
    error_reply: oneText((state, text) => {
      const bare = text.replace(/^-/, '');
      pushError(machine, state, bare.includes(' ') ? bare : `ERR ${bare}`);
    }),
    status_reply: oneText((state, text) => pushField(machine, state, 'ok', () => machine.pushText(state, text))),
    setresp: (state) => {
      if (lua.lua_gettop(state) !== 1) raise(state, 'redis.setresp() requires one argument.');
      const version = lua.lua_tonumber(state, 1);
      if (version !== 2 && version !== 3) raise(state, 'RESP version must be 2 or 3.');
      caller.resp3 = version === 3;
      return 0;
    },
    // The log carries what keys become: there is nothing to choose.
    replicate_commands: (state) => {
      lua.lua_pushboolean(state, 1);
      return 1;
    },
    set_repl: (state) => {
      if (lua.lua_gettop(state) !== 1) raise(state, 'redis.set_repl() requires two arguments.');
      const flags = lua.lua_tonumber(state, 1);
      if (flags < 0 || flags > Replication.REPL_ALL || !Number.isInteger(flags)) {
        raise(state, 'Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE.');
      }
      return 0;
    },
    breakpoint: (state) => {
      lua.lua_pushboolean(state, 0);
      return 1;
    },
    debug: () => 0,
  };
}
