/** The first line of a script or library that begins with `#!`: the engine, and settings `name=value`. */
import { replyError } from '../protocol/errors.ts';

export interface Shebang {
  readonly engine: string;
  readonly settings: readonly string[];
  /** Where the program begins: at the end of the first line, so that lines keep their numbers. */
  readonly end: number;
}

/** Undefined when there is none. */
export function readShebang(text: Buffer, invalid: string): Shebang | undefined {
  if (text[0] !== 0x23 || text[1] !== 0x21) return undefined;
  const end = text.indexOf(0x0a);
  if (end < 0) throw replyError(invalid);
  const [engine = '', ...settings] = text
    .latin1Slice(0, end)
    .split(/[ \t\r]+/)
    .filter((word) => word !== '');
  return { engine: engine.slice(2), settings, end };
}

export const FUNCTION_FLAGS = ['no-writes', 'allow-oom', 'allow-stale', 'no-cluster', 'allow-cross-slot-keys'] as const;

/** The flags of a script, undefined without a shebang, and where its code begins. */
export function scriptFlags(text: Buffer): { readonly flags: readonly string[] | undefined; readonly end: number } {
  const shebang = readShebang(text, 'ERR Invalid script shebang');
  if (shebang === undefined) return { flags: undefined, end: 0 };
  if (shebang.engine !== 'lua') throw replyError(`ERR Unexpected engine in script shebang: #!${shebang.engine}`);
  const all: string[] = [];
  for (const setting of shebang.settings) {
    if (!setting.startsWith('flags=')) throw replyError(`ERR Unknown lua shebang option: ${setting}`);
    const flags = setting
      .slice('flags='.length)
      .split(',')
      .filter((flag) => flag !== '');
    const unknown = flags.find((flag) => !(FUNCTION_FLAGS as readonly string[]).includes(flag));
    if (unknown !== undefined) throw replyError(`ERR Unexpected flag in script shebang: ${unknown}`);
    all.push(...new Set(flags));
  }
  return { flags: all, end: shebang.end };
}
