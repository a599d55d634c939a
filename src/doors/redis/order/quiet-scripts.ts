/**
 * Tells by its text that a script cannot publish, which lets it into windows. It is quiet if it can reach `redis.call` only by that name
 * or by a local alias, and each call names its command by a plain string. Whatever is not understood may publish.
 */
import { DoorCache } from '../../common/door-cache.ts';
import type { Request } from '../protocol/request.ts';

/** Longer texts are not looked at. */
const TEXT_BYTES_MAX = 65_536;
const KEPT = { bytes_max: 4 * 1_048_576 };

/** Comments, long strings, strings, words and signs of Lua 5.1. What is not closed reaches to the end, so the time is linear. */
const TOKEN = /(?:--)?\[(=*)\[[\s\S]*?(?:\]\1\]|$)|--[^\r\n]*|"(?:[^"\\]|\\[\s\S])*"?|'(?:[^'\\]|\\[\s\S])*'?|\w+|\S/g;
/** Ways to the global variables. */
const REFLECTION = new Set(['_G', '_ENV', 'getfenv', 'setfenv', 'load', 'loadstring', 'getmetatable', 'debug']);
const QUIET_COMMAND = /^["'](?!s?publish)\w+["']$/i;
const WORD = /^\w+$/;

export function isQuietText(text: string): boolean {
  const tokens = (text.replace(/^#!.*/, '').match(TOKEN) ?? []).filter((token) => !token.startsWith('--'));
  const at = (index: number): string => tokens[index] ?? '';
  const isQuietCall = (open: number): boolean =>
    at(open) === '(' && QUIET_COMMAND.test(at(open + 1)) && (at(open + 2) === ',' || at(open + 2) === ')');
  const aliases = new Set<string>();
  return tokens.every((token, index) => {
    if (aliases.has(token)) return isQuietCall(index + 1);
    if (token !== 'redis' && token !== 'server') return !REFLECTION.has(token);
    if (at(index + 1) !== '.' || !WORD.test(at(index + 2))) return false;
    if (!at(index + 2).endsWith('call') || isQuietCall(index + 3)) return true;
    aliases.add(at(index - 2));
    return at(index - 3) === 'local' && at(index - 1) === '=' && /^(\w+|;)$/.test(at(index + 3));
  });
}

export class QuietScripts {
  readonly #textOf: (sha: string) => string | undefined;
  readonly #bySha = new DoorCache<string, boolean>(KEPT);
  readonly #byText = new DoorCache<string, boolean>(KEPT);

  constructor(textOf: (sha: string) => string | undefined) {
    this.#textOf = textOf;
  }

  /** `command`: in small letters. A function is never quiet, since it can be replaced before the request reaches its leader. */
  isQuiet(command: string, request: Request): boolean {
    if (!command.startsWith('eval') || request.length(1) > TEXT_BYTES_MAX) return false;
    const verdicts = command.startsWith('evalsha') ? this.#bySha : this.#byText;
    const name = request.string(1);
    const known = verdicts.get(name);
    if (known !== undefined) return known;
    const text = verdicts === this.#bySha ? this.#textOf(name.toLowerCase()) : name;
    if (text === undefined) return false;
    const isQuiet = text.length <= TEXT_BYTES_MAX && isQuietText(text);
    verdicts.set(name, isQuiet, 0);
    return isQuiet;
  }
}
