/** The commands that this tab has run at a door. They are kept beside the log-in's token, and go with it (api.ts). */
import { useLayoutEffect, useState } from 'preact/hooks';
import type { DoorName } from '../../../src/admin/console-api.ts';
import { wordsOf } from '../../redis-text.ts';

const COMMANDS_MAX = 50;
const COMMAND_CHARS_MAX = 10_000;
const MENTIONS_SECRET = /pass(word|wd|phrase)|pwd|secret|crypt|:\/\/[^\s/]*@/i;
const REDIS_WITH_SECRET = /^(auth|hello|migrate|acl setuser|config set \S*(pass|auth)\S*) /i;

/** A password can be quoted in too many ways to cut it out, so such a command is not kept at all. */
export function mayHoldSecret(door: DoorName, text: string): boolean {
  if (door !== 'redis') return MENTIONS_SECRET.test(text);
  const words = `${wordsOf(text).join(' ')} `;
  return MENTIONS_SECRET.test(words) || REDIS_WITH_SECRET.test(words);
}

/** The newest first. Only what has succeeded is to be added: a misspelt command could hold a password unnoticed. */
export function useCommandHistory(door: DoorName): [commands: readonly string[], add: (text: string) => void] {
  const item = `folkmoot-commands-${door}`;
  const [commands, setCommands] = useState<readonly string[]>(() => JSON.parse(sessionStorage.getItem(item) ?? '[]'));
  // In an effect, which does not run for an answer that comes after the log-out.
  useLayoutEffect(() => sessionStorage.setItem(item, JSON.stringify(commands)), [commands]);
  const add = (text: string): void => {
    if (text.length > COMMAND_CHARS_MAX || mayHoldSecret(door, text)) return;
    setCommands((before) => [text, ...before.filter((other) => other !== text)].slice(0, COMMANDS_MAX));
  };
  return [commands, add];
}
