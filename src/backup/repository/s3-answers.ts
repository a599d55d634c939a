/** What the refusal of an S3 server means: whether it passes, and what to tell the operator. The codes are those that AWS's clients know. */
import { FolkmootError } from '../../base/errors.ts';
import { type HttpAnswer, textOf } from './s3-http.ts';
import { ErrorAnswer } from './target.ts';

const MESSAGE_LENGTH_MAX = 300;
/** Anything shorter is no secret, and would be found in every word. */
const SECRET_LENGTH_MIN = 4;
const THROTTLED = /Throttl|SlowDown|TooManyRequests|^(Bandwidth|Request|KMS\.)?LimitExceeded|ThroughputExceeded/;
const CONFLICT = /^(OperationAborted|ConditionalRequestConflict|PriorRequestNotComplete|TransactionInProgress)/;
const MISHAP =
  /^(RequestTimeout|BadDigest|IncompleteBody|InternalError|KMS\.(KMSInternal|DependencyTimeout|KeyUnavailable))/;
const SKEWED = /^(RequestTimeTooSkewed|RequestExpired|RequestInTheFuture)$/;

export interface Refusal {
  readonly status: number;
  /** Empty when the server names none. */
  readonly code: string;
  /** Status, code and the server's own words, fit for a terminal and for every user. */
  readonly text: string;
}

/** `secrets` are what the request has carried, which some servers repeat. */
export function refusalOf({ status, headers, body }: HttpAnswer, secrets: readonly (string | undefined)[]): Refusal {
  const xml = body.toString('utf8');
  const code = /<Code>([\w.]{1,100})</.exec(xml)?.[1] ?? '';
  const elsewhere = isRedirect(status) && URL.canParse(headers.location ?? '') ? new URL(headers.location ?? '') : null;
  const words = harmless(
    `${textOf(xml, 'Message') ?? ''} ${elsewhere ? `It points to ${elsewhere.origin}.` : ''}`,
    secrets,
  );
  return { status, code, text: `answers ${`${status} ${code}`.trim()}${words && ` (${words})`}` };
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
  return (status === 404 && !/^(NoSuchKey|NoSuchBucket|KMS\..*)$/.test(code)) || status === 302 || status === 307;
}

export function unanswered(location: string, origin: string, why: string): FolkmootError {
  const text = `${location} cannot be used: ${origin} does not answer (${why})`;
  return new FolkmootError('BACKUP_TARGET_UNREACHABLE', text, 'Check the server and --s3-endpoint.');
}

/** What may pass has the code BACKUP_TARGET_UNREACHABLE. */
export function explained(location: string, origin: string, refusal: Refusal): FolkmootError {
  const { status, code, text } = refusal;
  if (status === 507 || /Quota|StorageFull/.test(code)) {
    const cure = 'Make room, or keep fewer backups.';
    return new ErrorAnswer('BACKUP_TARGET_FULL', `${location} is full: ${origin} ${text}`, cure);
  }
  const passes =
    [408, 429].includes(status) ||
    status >= 500 ||
    isStray(refusal) ||
    [THROTTLED, CONFLICT, MISHAP, SKEWED].some((codes) => codes.test(code));
  return new (code === 'NoSuchBucket' ? FolkmootError : ErrorAnswer)(
    passes ? 'BACKUP_TARGET_UNREACHABLE' : 'BACKUP_TARGET_REFUSED',
    `${location} cannot be used: ${origin} ${text}`,
    cureOf(refusal, passes),
  );
}

function cureOf({ status, code }: Refusal, passes: boolean): string {
  if (THROTTLED.test(code)) return "Raise the server's limit of requests, or raise --restore-point-every-ms.";
  if (isSkewed(code)) return 'Set the clocks of this machine and of the server.';
  if (isRedirect(status))
    return 'Keys go only to the server that you name. If you trust the other one, give it as --s3-endpoint.';
  if (passes) return 'Check the server and --s3-endpoint.';
  if (code.startsWith('KMS.')) return 'Check --s3-kms-key, and that the keys for the bucket may use it.';
  if (status === 404) return 'Create the bucket first.';
  const cure = 'Check the keys, their rights, and --s3-region.';
  return code === 'AccessDenied' ? `${cure} If the bucket's policy demands encryption, set --s3-encryption.` : cure;
}
