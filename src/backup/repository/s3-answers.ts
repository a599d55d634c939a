/** What the refusal of an S3 server means: whether it passes, and what to tell the operator. The codes are those that AWS's clients know. */
import { errnoOf, FolkmootError, messageOf } from '../../base/errors.ts';
import { ErrorAnswer } from './target.ts';
import type { S3Encryption } from './types.ts';

const MESSAGE_LENGTH_MAX = 300;
/** Anything shorter is no secret, and would be found in every word. */
const SECRET_LENGTH_MIN = 4;
const THROTTLED = /Throttl|SlowDown|TooManyRequests|^(Bandwidth|Request|KMS\.)?LimitExceeded|ThroughputExceeded/;
const CONFLICT = /^(OperationAborted|ConditionalRequestConflict|PriorRequestNotComplete|TransactionInProgress)/;
const MISHAP =
  /^(RequestTimeout|BadDigest|IncompleteBody|InternalError|KMS\.(KMSInternal|DependencyTimeout|KeyUnavailable))/;
const SKEWED = /^(RequestTimeTooSkewed|RequestExpired|RequestInTheFuture)$/;
/** AWS writes `KMS.NotFoundException`, and MinIO `kms:KeyNotFound`. */
const OF_KMS = /^kms[.:]/i;
/** The server lacks a feature, or the version of HTTP. The other statuses from 500 on may pass. */
const UNSUPPORTED = [501, 505];

export interface Refusal {
  readonly status: number;
  /** Empty when the server names none. */
  readonly code: string;
  /** Status, code and the server's own words, fit for a terminal and for every user. */
  readonly text: string;
  /** The bucket's region, if the server names it. */
  readonly region: string | undefined;
  /** Where a redirect points. */
  readonly elsewhere: URL | null;
}

/** What AWS's clients add to an error: the answer, and the elements of its XML. */
interface ClientError {
  readonly $response?: { readonly statusCode: number; readonly headers: Record<string, string | undefined> };
  readonly $fault?: string;
  readonly message: string;
  readonly Code?: unknown;
  readonly Error?: { readonly Code?: unknown };
  readonly Region?: unknown;
}

/** Null if no whole answer has come. `secrets` are what the request has carried, which some servers repeat. */
export function refusalOf(thrown: unknown, secrets: readonly (string | undefined)[]): Refusal | null {
  const error = thrown as ClientError;
  if (error.$response === undefined || (error.$fault === undefined && isBrokenOff(thrown))) return null;
  const { statusCode: status, headers } = error.$response;
  const code = /^[\w.:]{1,100}$/.exec(String(error.Code ?? error.Error?.Code ?? ''))?.[0] ?? '';
  // Without `$fault` the message is the parser's, and "UnknownError" is the client's word for none.
  const message = error.$fault === undefined || error.message === 'UnknownError' ? '' : error.message;
  const elsewhere = isRedirect(status) ? URL.parse(headers['location'] ?? '') : null;
  const words = harmless(`${message} ${elsewhere ? `It points to ${elsewhere.origin}.` : ''}`, secrets);
  const region = headers['x-amz-bucket-region'] ?? (typeof error.Region === 'string' ? error.Region : undefined);
  return { status, code, text: `answers ${`${status} ${code}`.trim()}${words && ` (${words})`}`, region, elsewhere };
}

function isBrokenOff(error: unknown): boolean {
  return errnoOf(error) !== '' || (error as Error).name === 'TimeoutError';
}

/** Why no answer has come. */
export function silenceOf(error: unknown, idle_ms: number): { why: string; isTimeout: boolean } {
  // AWS's clients give this name to a connection that was reset, too.
  const isTimeout = (error as Error).name === 'TimeoutError' && errnoOf(error) === '';
  const why = isTimeout ? `silent for ${Math.round(idle_ms / 1_000)} s` : messageOf(error);
  // Node.js quotes the URL of a proxy that refuses a tunnel.
  return { why: why.replaceAll(/\/\/\S*@/g, '//'), isTimeout };
}

function harmless(text: string, secrets: readonly (string | undefined)[]): string {
  let words = text.replace(/[\p{C}\s]+/gu, ' ').trim();
  for (const secret of secrets)
    if (secret && secret.length >= SECRET_LENGTH_MIN) words = words.replaceAll(secret, '***');
  return words.length > MESSAGE_LENGTH_MAX ? `${words.slice(0, MESSAGE_LENGTH_MAX)}...` : words;
}

export function isRedirect(status: number): boolean {
  return status >= 300 && status < 400;
}

export function isSkewed(code: string): boolean {
  return SKEWED.test(code);
}

/** It says nothing about the key or the bucket, as from a proxy that has lost its route, or a server that sends us away for now. */
export function isStray({ status, code }: Refusal): boolean {
  return (
    (status === 404 && !/^NoSuch(Key|Bucket)$/.test(code) && !OF_KMS.test(code)) || status === 302 || status === 307
  );
}

export function unanswered(location: string, origin: string, why: string): FolkmootError {
  const text = `${location} cannot be used: ${origin} does not answer (${why})`;
  return new FolkmootError('BACKUP_TARGET_UNREACHABLE', text, checkServer());
}

function checkServer(): string {
  const hasProxy = Object.entries(process.env).some(([name, value]) => value && /^https?_proxy$/i.test(name));
  const proxy = ' Requests go through the proxy in HTTP_PROXY or HTTPS_PROXY, unless NO_PROXY names the server.';
  return `Check the server and --s3-endpoint.${hasProxy ? proxy : ''}`;
}

export function unsendable(location: string): FolkmootError {
  const cure =
    'Look for a line break or another stray character in the keys, the session token, --s3-region and --s3-kms-key.';
  return new FolkmootError('BACKUP_TARGET_REFUSED', `${location} cannot be used: a request cannot be signed`, cure);
}

export function notABucket(location: string): FolkmootError {
  const cure = 'Create the bucket first, and check --s3-endpoint.';
  return new ErrorAnswer('BACKUP_TARGET_REFUSED', `${location} does not answer as a bucket does`, cure);
}

/** What may pass has the code BACKUP_TARGET_UNREACHABLE. `encryption` is what the request has asked for. */
export function explained(
  location: string,
  origin: string,
  refusal: Refusal,
  encryption?: S3Encryption,
): FolkmootError {
  const { status, code, text } = refusal;
  // The client could not parse an answer that was no refusal.
  if (status < 300) return notABucket(location);
  if (status === 507 || /Quota|StorageFull/.test(code)) {
    const cure = 'Make room, or keep fewer backups.';
    return new ErrorAnswer('BACKUP_TARGET_FULL', `${location} is full: ${origin} ${text}`, cure);
  }
  const passes =
    [408, 429].includes(status) ||
    (status >= 500 && !UNSUPPORTED.includes(status)) ||
    isStray(refusal) ||
    [THROTTLED, CONFLICT, MISHAP, SKEWED].some((codes) => codes.test(code));
  return new (code === 'NoSuchBucket' ? FolkmootError : ErrorAnswer)(
    passes ? 'BACKUP_TARGET_UNREACHABLE' : 'BACKUP_TARGET_REFUSED',
    `${location} cannot be used: ${origin} ${text}`,
    cureOf(refusal, passes, encryption),
  );
}

function cureOf({ status, code, text }: Refusal, passes: boolean, encryption?: S3Encryption): string {
  if (THROTTLED.test(code)) return "Raise the server's limit of requests, or raise --restore-point-every-ms.";
  if (isSkewed(code)) return 'Set the clocks of this machine and of the server.';
  if (isRedirect(status))
    return 'Keys go only to the server that you name. If you trust the other one, give it as --s3-endpoint.';
  if (passes) return checkServer();
  if (OF_KMS.test(code)) return 'Check --s3-kms-key, and that the keys for the bucket may use it.';
  if (encryption !== undefined && (status === 501 || (status === 400 && /encrypt|kms|Argument/i.test(text))))
    return `Set the server up for --s3-encryption=${encryption.method}, or choose another method.`;
  if (UNSUPPORTED.includes(status)) return checkServer();
  if (code === 'MaxVersionsExceeded') return 'Let a lifecycle rule of the bucket expire noncurrent versions.';
  if (status === 404) return 'Create the bucket first.';
  const cure = 'Check the keys, their rights, and --s3-region.';
  return code === 'AccessDenied' ? `${cure} If the bucket's policy demands encryption, set --s3-encryption.` : cure;
}
