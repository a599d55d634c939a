/**
 * What scripts see of Lua, written in Lua: the globals that Redis lets them see, none of which they can change. The program gets the tables of
 * this door's functions, and returns what scripts have for globals, the table behind it, the handler of errors, and for each
 * protected table the one behind it.
 *
 * The globals are an empty table that looks everything up in the one behind, so that every assignment is noticed. Errors have Redis's words
 * and places.
 */
import { READONLY_TEXT } from './libraries/shared-tables.ts';

export const SANDBOX_NAME = '=sandbox';

export const SANDBOX = `
local libraries = ...
local getinfo, next, type, error = debug.getinfo, next, type, error
local raw_pcall, raw_rawset, raw_setmetatable, raw_loadstring = pcall, rawset, setmetatable, loadstring
local raw_tostring, rawget, byte, concat = tostring, rawget, string.byte, table.concat
local getmetatable = getmetatable
local READONLY = '${READONLY_TEXT}'

local is_protected = {}
local function refuse() error(READONLY, 2) end
local function protect(behind)
  local front = raw_setmetatable({}, { __index = behind, __newindex = refuse, __metatable = false })
  is_protected[front] = behind
  return front
end

local behind = {}
for name in ('_VERSION assert collectgarbage error gcinfo getmetatable ipairs next pairs rawequal rawget select tonumber tostring type unpack xpcall'):gmatch('%S+') do
  behind[name] = _G[name]
end

local function settle(ok, first, ...)
  if not ok and type(first) == 'table' then
    local text = rawget(first, 'err')
    if type(text) == 'string' then return false, text end
  end
  return ok, first, ...
end
function behind.pcall(...) return settle(raw_pcall(...)) end
function behind.rawset(t, key, value)
  if is_protected[t] then error(READONLY, 0) end
  return raw_rawset(t, key, value)
end
function behind.setmetatable(t, meta)
  if is_protected[t] then error(READONLY, 0) end
  return raw_setmetatable(t, meta)
end
function behind.loadstring(text, name)
  if type(text) == 'string' and byte(text) == 27 then return nil, 'compiled programs are not taken' end
  return raw_loadstring(text, name)
end
function behind.load(read, name)
  local parts = {}
  while true do
    local part = read()
    if part == nil or part == '' then break end
    parts[#parts + 1] = part
  end
  return behind.loadstring(concat(parts), name or '=(load)')
end

local cjson = libraries.cjson
local enter, leave = cjson.enter, cjson.leave
cjson.enter, cjson.leave = nil, nil
function cjson.new()
  local own, settings = {}, ''
  local function keep(...) settings = leave() return ... end
  for name, value in next, cjson do
    if type(value) == 'function' and name ~= 'new' then
      own[name] = function(...) enter(settings) return keep(value(...)) end
    else own[name] = value end
  end
  return own
end

math.random, math.randomseed = libraries.math.random, libraries.math.randomseed
libraries.math = nil
for name, library in next, libraries do behind[name] = protect(library) end
for name in ('coroutine math string table'):gmatch('%S+') do behind[name] = protect(_G[name]) end
behind.server = behind.redis

local text_meta = getmetatable('')
text_meta.__index = behind.string
text_meta.__metatable = protect({ __index = behind.string })

raw_setmetatable(behind, {
  __index = function(_, name)
    error("Script attempted to access nonexistent global variable '" .. raw_tostring(name) .. "'", 2)
  end,
})
local globals = protect(behind)
behind._G = globals

local function on_error(failure)
  local level = 2
  local info = getinfo(level, 'Sl')
  while info and (info.what == 'C' or info.what == 'tail' or info.source == '=sandbox') do
    level = level + 1
    info = getinfo(level, 'Sl')
  end
  if type(failure) ~= 'table' then failure = { err = 'ERR ' .. raw_tostring(failure) } end
  if info and not is_protected[failure] then
    raw_rawset(failure, 'source', info.source)
    raw_rawset(failure, 'line', info.currentline)
  end
  return failure
end
return globals, behind, on_error, is_protected
`;
