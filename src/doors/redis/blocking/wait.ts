/** What a blocking command waits for, and how the leader tells the client's node that it has to wait. */
import type { NodeId } from '../../../cluster/view.ts';

/** Waiters that consume nothing, so all of them are woken at once. */
export const READERS = 'readers';

export interface Wait {
  readonly keys: readonly string[];
  /** Waiters on one key with the same interest compete: if the first finds nothing, neither would the others. */
  readonly interest: string;
  /** The most elements that it takes from a key; 1 when left out. */
  readonly count?: number;
  /** 0: for ever. */
  readonly timeout_ms: number;
  /** It may find something after so long, although no key has changed. */
  readonly retry_ms?: number;
  /** Replace the command's last arguments in later attempts: what `$` meant when XREAD arrived. No spaces. */
  readonly lastArguments?: readonly string[];
}

export interface Ticket {
  /** The life of the owner's process, a colon and a number. */
  readonly id: string;
  /** The node that the client is connected to. */
  readonly owner: NodeId;
  /** The owner is not the leader, so no connection here counts the ticket's memory. */
  readonly isForeign: boolean;
  readonly slot: number;
  readonly wait: Wait;
}

/** By key, the elements that a served command has left for the waiters behind it. Undefined: some, which cannot be counted cheaply. */
export type LeftOver = Map<string, number | undefined>;

export interface WaitNotice {
  /** The node that holds the ticket. */
  readonly leader: NodeId;
  readonly timeout_ms: number;
  readonly retry_ms: number | undefined;
  readonly lastArguments: readonly string[];
}

const STATUS = 0x2b;

/** The text of a status reply. No blocking command has a status reply of its own. */
export function formatNotice(leader: NodeId, { timeout_ms, retry_ms, lastArguments = [] }: Wait): string {
  return [leader, retry_ms === undefined ? timeout_ms : `${timeout_ms}/${retry_ms}`, ...lastArguments].join(' ');
}

/** Undefined for a reply that is meant for the client. */
export function parseNotice(reply: Buffer): WaitNotice | undefined {
  if (reply[0] !== STATUS) return undefined;
  const [leader, times = '', ...lastArguments] = reply.latin1Slice(1, reply.length - 2).split(' ');
  const [timeout_ms = 0, retry_ms] = times.split('/').map(Number);
  return { leader: Number(leader), timeout_ms, retry_ms, lastArguments };
}
