import type { Kind } from './kinds.ts';

/** A key expires by the clock, so this event has no place among a connection's commands. */
const ONLY_EXPIRED = /^__keyevent@[\d*?_]*:expired$/;
const EARLY_WILDCARD = /^_{0,2}k?e?[*?[\\]/;

/** Whether a listener of this name may get the keyspace events of commands. */
export function hearsCommandEvents(kind: Kind, name: string): boolean {
  if (kind === 'shard') return false;
  return name.startsWith('__key') ? !ONLY_EXPIRED.test(name) : kind === 'pattern' && EARLY_WILDCARD.test(name);
}

const EVENT_CHANNEL = /^__key(space|event)@(\d+)__:/;

/** What the channel of a keyspace event tells. Without `key`, the message is the key. Undefined for other channels. */
export function eventOf(channel: string): { database: number; key: string | undefined } | undefined {
  const [head, form, database] = EVENT_CHANNEL.exec(channel) ?? [];
  if (head === undefined) return undefined;
  return { database: Number(database), key: form === 'space' ? channel.slice(head.length) : undefined };
}
