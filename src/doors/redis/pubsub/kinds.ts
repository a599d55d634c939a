/** The three ways of listening. Names are text of one char for each byte. */
export const KINDS = ['channel', 'pattern', 'shard'] as const;
export type Kind = (typeof KINDS)[number];

/** Words of Redis for each, as replies and messages have them. */
export const KIND_WORDS: Readonly<Record<Kind, { join: string; leave: string; message: string }>> = {
  channel: { join: 'subscribe', leave: 'unsubscribe', message: 'message' },
  pattern: { join: 'psubscribe', leave: 'punsubscribe', message: 'pmessage' },
  shard: { join: 'ssubscribe', leave: 'sunsubscribe', message: 'smessage' },
};

/** `tracking`: for the nodes whose clients cache keys. No client can send or subscribe to these. */
export type MessageKind = 'channel' | 'shard' | 'tracking';
/** The two channels of `tracking`: the message is a key; any key may have changed. */
export const CHANGED_KEYS = 'key';
export const FLUSHED = 'all';
/** The message is a key that a script has read without declaring it. */
export const READ_BY_SCRIPT = 'read';
/** Instead of CHANGED_KEYS, for the changes of a client that tracks with NOLOOP. */
export const changedBy = (node: number, client: number): string => `${node}:${client}`;

/** From cluster version 7 on, the channel of a report about a key ends with the number of the key's database. */
export const inDatabase = (channel: string, database: number): string => `${channel}@${database}`;

export function parseReport(report: string): { channel: string; database: number | undefined } {
  const at = report.indexOf('@');
  return at < 0
    ? { channel: report, database: undefined }
    : { channel: report.slice(0, at), database: Number(report.slice(at + 1)) };
}

/** What clients can subscribe to. */
export interface Channel {
  readonly kind: Exclude<MessageKind, 'tracking'>;
  readonly channel: string;
}

export interface Message {
  readonly kind: MessageKind;
  readonly channel: string;
  readonly bytes: Buffer;
}

/** The head of a name, and its place in a map. */
const COPY_BYTES = 70;

/** What a name that is listened to takes on each of the other nodes. */
export function copyBytesOf(name: string): number {
  return COPY_BYTES + name.length;
}

const MESSAGE_OVERHEAD_BYTES = 128;

/** What a message takes in memory. */
export function memoryOf(channel: string, bytes: Buffer): number {
  return MESSAGE_OVERHEAD_BYTES + channel.length + bytes.length;
}
