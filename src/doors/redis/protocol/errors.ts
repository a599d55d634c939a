/**
 * Error replies, in Redis's own words where it has them: clients compare prefixes, test suites whole texts.
 */

/** Ends a command with an error reply. Thrown before the command's first write, since there is no rollback. */
export class ReplyError extends Error {
  override readonly name = 'ReplyError';
}

/** Ends an operation that may have written already: all of it is taken back, and the reply is this error. */
export class AbandonedError extends Error {
  override readonly name = 'AbandonedError';
}

/** A reply grows past what a buffer can hold. */
export class ReplyTooLongError extends Error {
  override readonly name = 'ReplyTooLongError';
}

// No stack: it would cost more than the command that fails, and nobody reads it.
export function replyError(text: string): ReplyError {
  const limit = Error.stackTraceLimit;
  Error.stackTraceLimit = 0;
  const error = new ReplyError(text);
  Error.stackTraceLimit = limit;
  return error;
}

/** What the client is told; undefined for a defect of this program. A bulk string may be a few bytes longer than a text of JavaScript. */
export function clientErrorText(error: unknown): string | undefined {
  if (error instanceof ReplyError || error instanceof AbandonedError) return error.message;
  const isTooLong =
    (error as NodeJS.ErrnoException).code === 'ERR_STRING_TOO_LONG' ||
    (error instanceof RangeError && error.message === 'Invalid string length');
  return isTooLong ? ErrorText.stringTooLong : undefined;
}

export const ErrorText = {
  clientGone: 'ERR the client has gone',
  wrongType: 'WRONGTYPE Operation against a key holding the wrong kind of value',
  syntax: 'ERR syntax error',
  outOfRange: 'ERR value is out of range',
  notPositive: 'ERR value is out of range, must be positive',
  numkeysPositive: 'ERR numkeys should be greater than 0',
  numkeysTooMany: "ERR Number of keys can't be greater than number of args",
  limitNegative: "ERR LIMIT can't be negative",
  scoreNan: 'ERR resulting score is not a number (NaN)',
  scoreRange: 'ERR min or max is not a float',
  memberRange: 'ERR min or max not valid string range item',
  countPositive: 'ERR count should be greater than 0',
  hashNotInteger: 'ERR hash value is not an integer',
  hashNotFloat: 'ERR hash value is not a float',
  valueNan: 'ERR value is NaN or Infinity',
  tooLargeToCopy: 'ERR the collection is too large to be written by one command; nothing was executed',
  notInteger: 'ERR value is not an integer or out of range',
  notFloat: 'ERR value is not a valid float',
  overflow: 'ERR increment or decrement would overflow',
  decrementOverflow: 'ERR decrement would overflow',
  nanOrInfinity: 'ERR increment would produce NaN or Infinity',
  noSuchKey: 'ERR no such key',
  sameObject: 'ERR source and destination objects are the same',
  indexRange: 'ERR index out of range',
  wrongPassword: 'WRONGPASS invalid username-password pair or user is disabled.',
  noDefaultPassword:
    'ERR AUTH <password> called without any password configured for the default user. Are you sure your configuration is correct?',
  helloWithoutLogin:
    'NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO <proto> AUTH <user> <pass> option can be used to authenticate the client and select the RESP protocol version at the same time',
  crossSlot: "CROSSSLOT Keys in request don't hash to the same slot",
  execAbort: 'EXECABORT Transaction discarded because of previous errors.',
  nestedMulti: 'ERR MULTI calls can not be nested',
  execWithoutMulti: 'ERR EXEC without MULTI',
  discardWithoutMulti: 'ERR DISCARD without MULTI',
  watchInMulti: 'ERR WATCH inside MULTI is not allowed',
  notInMulti: 'ERR Command not allowed inside a transaction',
  stringTooLong: 'ERR string exceeds maximum allowed size (proto-max-bulk-len)',
  offsetRange: 'ERR offset is out of range',
  timeoutNegative: 'ERR timeout is negative',
  invalidCursor: 'ERR invalid cursor',
  unknownOutcome:
    'TIMEOUT the outcome is unknown: the write may or may not have been applied, now or later; read before you try again',
  /** Never reaches a client: whoever has put a step together for a tablet does so again (execution/fan-out.ts). */
  regroup: 'TRYAGAIN the tablet has been split; nothing was executed',
  partlyDone:
    'TIMEOUT the outcome is unknown: some of the keys may have been written, others not; read before you try again',
  overloaded:
    'TRYAGAIN the tablet has too many writes in flight, or the memory for writes that await the disk is used up; nothing was executed: write more slowly',
  overtaken:
    'TRYAGAIN the leader gave the command back after a later one of this connection had run; nothing was executed: send it again if the order allows',
  readOnly: "READONLY You can't write against a read only replica.",
  diskFull:
    'MISCONF the disk is full on the node that leads the key or on a majority of its replicas, so nothing was executed; reads and deletions go on, and other writes when some space has been freed',
  tooLargeToWrite: 'ERR what the command writes is longer than 1 GB; nothing was executed',
  tooLargeToReply: 'ERR the reply is too long; nothing was executed, ask for less at a time',
  tooLargeToMerge: 'ERR the reply is too long: what was asked for has been executed, and cannot be shown',
  loading: 'LOADING this node is starting: it does not know yet who may come in, or who leads what',
  noCluster: 'LOADING this node is in no cluster yet: form one with `folkmoot init`, or wait until it has joined',
  selectInCluster: 'ERR SELECT is not allowed in cluster mode',
  maxClients: 'ERR max number of clients reached',
  oneDatabase: 'ERR a transaction or script stays in one database',
  swapped: 'TRYAGAIN databases were swapped while the command was on its way; nothing was executed',
  outOfMemory: "OOM command not allowed when used memory > 'maxmemory'.",
  tooManyWaits:
    'OOM the node that leads the key has no memory for more blocked clients of other nodes: wait on fewer keys, use the cluster port, or give the node more memory',
  noSuchDatabase: 'ERR DB index is out of range',
} as const;

/** Clients of the single-endpoint port may know nothing of slots, so they are told the ways out. */
export function crossSlotText({
  kind,
  database,
}: {
  readonly kind: 'cluster' | 'single';
  readonly database: number;
}): string {
  // Where the spread database has another number than 0, the cluster has that layout already.
  const ways =
    database === 0
      ? 'give them one {hash tag}, select another database, or form the cluster with --redis-keys=together'
      : 'give them one {hash tag}, or select another database, since only one is spread over the tablets';
  return kind === 'cluster' ? ErrorText.crossSlot : `${ErrorText.crossSlot}: ${ways}`;
}

export function unavailableText(slot: number, deadline_ms: number): string {
  return `CLUSTERDOWN no leader for slot ${slot} within ${deadline_ms} ms; nothing was executed`;
}

export function arityText(name: string): string {
  return `ERR wrong number of arguments for '${name.toLowerCase()}' command`;
}

export function invalidExpireText(name: string): string {
  return `ERR invalid expire time in '${name.toLowerCase()}' command`;
}

export function unknownSubcommandText(sub: string, command: string): string {
  return `ERR unknown subcommand '${printable(sub, 128)}'. Try ${command} HELP.`;
}

export function keyTooLongText(limit: number): string {
  return `ERR key is too long: the limit is ${limit} bytes`;
}

/** As Redis prints the start of an unknown command and its arguments. */
export function unknownCommandText(name: string, args: readonly string[]): string {
  let rest = '';
  for (const text of args) {
    if (rest.length >= 128) break;
    rest += `'${printable(text, 128 - rest.length)}' `;
  }
  return `ERR unknown command '${printable(name, 128)}', with args beginning with: ${rest}`;
}

/** An error line must not contain a line end: whatever the client sent, it is one line. */
export function oneLine(text: string): string {
  return /[\r\n]/.test(text) ? text.replaceAll(/[\r\n]/g, ' ') : text;
}

/** As C prints a text of a limited length: up to its first zero byte. */
function printable(text: string, length: number): string {
  const end = text.indexOf('\0');
  return text.slice(0, end < 0 ? length : Math.min(end, length));
}

/** The error of a command whose first part may have had an effect. READONLY would say that it had none. */
export function afterEffect(text: string): string {
  return text === ErrorText.readOnly ? ErrorText.partlyDone : text;
}
