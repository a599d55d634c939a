import { expect, test } from 'vitest';
import { isQuietText } from './quiet-scripts.ts';

test.each([
  "return redis.call('incr', KEYS[1])",
  '#!lua flags=no-writes\nreturn server.pcall("TIME") or redis.error_reply("publish")',
  "-- redis doesn't publish\nlocal rcall = redis.call\nrcall('set', KEYS[1], [[redis]]) --[=[ _G ]=]",
])('quiet: %s', (text) => expect(isQuietText(text)).toBe(true));

test.each([
  "redis.call('PUBLISH', 'c', 1)",
  "server.pcall('spublish', 'c', 1)",
  "redis.call(ARGV[1], 'c', 1)",
  "redis.call('pub' .. 'lish', 'c', 1)",
  "redis.call('\\112ublish', 'c', 1)",
  "redis['call']('publish', 'c', 1)",
  "pcall(redis.call, 'publish', 'c', 1)",
  "local r = redis r.call('publish', 'c', 1)",
  "local f = redis.call local g = f g('publish', 'c', 1)",
  "local f = redis.call\n('publish', 'c', 1)",
  "local f, g = redis.call f('publish', 'c', 1)",
  "local s = '--' redis.call('publish', 'c', 1)",
  "-- comment\rredis.call('publish', 'c', 1)",
  "_G['redis'].call('publish', 'c', 1)",
  'loadstring(ARGV[1])()',
])('may publish: %s', (text) => expect(isQuietText(text)).toBe(false));
