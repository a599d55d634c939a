/** Signed requests to one bucket, repeated while the server is busy or silent. Redirects are not followed. */
import { createHash } from 'node:crypto';
import { AwsV4Signer } from 'aws4fetch';
import { FolkmootError } from '../../base/errors.ts';
import { retry } from '../../base/retry.ts';
import { exchange, type HttpRequest } from './s3-http.ts';
import { type KeySource, keySourceOf } from './s3-keys.ts';
import { ErrorAnswer } from './target.ts';
import type { S3Keys, S3Options } from './types.ts';

/** About three minutes in all. */
const PAUSES_MS = [100, 400, 1_000, 2_000, 4_000, 8_000, ...Array.from({ length: 11 }, () => 15_000)];
/** A server that has never answered is more likely misspelt than away; so is one that only gives stray answers. */
const ATTEMPTS_AT_FIRST_CONTACT = { silent: 4, stray: 7 };
/** Without a byte in either direction. It doubles with each timeout of a request, so that a slow server gets its time. */
const IDLE_MS = { first: 3_000, max: 120_000 };
/** More for each byte of a request: the system takes megabytes at once, and the server has to store them. */
const IDLE_MS_PER_BYTE = 1 / 1_000;
/** These refusals are about the keys themselves, and not about their rights. */
const BAD_KEYS = /AccessKey|Signature|Token/;

export interface S3Request {
  readonly method: 'GET' | 'PUT' | 'DELETE';
  /** Empty for the bucket itself. */
  readonly key: string;
  readonly query?: Readonly<Record<string, string>>;
  readonly body?: Buffer;
}

export class S3Requests {
  readonly #location: string;
  readonly #options: S3Options;
  readonly #origin: string;
  readonly #bucketUrl: string;
  readonly #keys: KeySource;
  #hasAnswered = false;

  constructor(location: string, bucket: string, options: S3Options) {
    const { protocol, host, origin } = new URL(options.endpoint);
    this.#location = location;
    this.#options = options;
    this.#keys = keySourceOf(options);
    this.#origin = options.isVirtualHosted ? `${protocol}//${bucket}.${host}` : origin;
    this.#bucketUrl = options.isVirtualHosted ? this.#origin : `${origin}/${bucket}`;
    if (URL.canParse(this.#bucketUrl)) return;
    throw new FolkmootError('OPTION_INVALID', `${this.#origin} is not an address`, 'Leave --s3-virtual-hosted out.');
  }

  /** Resolves with the body of the answer; with null when there is no such key. */
  send(request: S3Request): Promise<Buffer | null> {
    let idle_ms = IDLE_MS.first + (request.body?.length ?? 0) * IDLE_MS_PER_BYTE;
    let attempts = 0;
    let attemptsAtFirst = ATTEMPTS_AT_FIRST_CONTACT.silent;
    let wasRefused = false;
    const attempt = async (): Promise<Buffer | null> => {
      const keys = await this.#keys.current();
      const signed = await this.#sign(request, keys);
      const { status, body } = await exchange(signed, idle_ms).catch((cause: Error) => {
        if (cause.name === 'TimeoutError') idle_ms = Math.max(idle_ms, Math.min(2 * idle_ms, IDLE_MS.max));
        throw this.#explained(0, cause.message);
      });
      const code = status < 300 ? '' : (/<Code>(\w+)</.exec(body.toString('utf8'))?.[1] ?? '');
      const hasBadKeys = BAD_KEYS.test(code);
      if (this.#keys.refused !== undefined && (hasBadKeys || (status === 403 && !wasRefused))) {
        wasRefused = true;
        this.#keys.refused(keys);
        // Keys that rotate are waited for like a server that is away: their file may be half written, or be renewed late.
        const { message, cure } = this.#explained(status, code);
        throw new ErrorAnswer('BACKUP_TARGET_UNREACHABLE', message, cure);
      }
      this.#hasAnswered ||= !isStray(status, code);
      attemptsAtFirst = ATTEMPTS_AT_FIRST_CONTACT.stray;
      if (status < 300) return body;
      if (status === 404 && code === 'NoSuchKey') return null;
      throw this.#explained(status, code);
    };
    return retry(PAUSES_MS, this.#observed(request, attempt), (error) => {
      const isAbsent = ++attempts >= attemptsAtFirst && !this.#hasAnswered;
      if (isAbsent || (error as FolkmootError).code !== 'BACKUP_TARGET_UNREACHABLE') throw error;
    });
  }

  #observed<Result>({ method, key, query }: S3Request, attempt: () => Promise<Result>): () => Promise<Result> {
    const { reads } = this.#options;
    if (reads === undefined || method !== 'GET') return attempt;
    const read = `${key}?${new URLSearchParams(query)}`;
    return async () => {
      try {
        const result = await attempt();
        reads.succeeded(read);
        return result;
      } catch (error) {
        reads.failed(read, error);
        throw error;
      }
    };
  }

  async #sign(
    { method, key, query = {}, body }: S3Request,
    { accessKey: accessKeyId, secretKey: secretAccessKey, sessionToken }: S3Keys,
  ): Promise<HttpRequest> {
    const { region } = this.#options;
    const search = Object.entries(query)
      .map(([name, value]) => `${name}=${encodeURIComponent(value)}`)
      .join('&');
    const url = `${this.#bucketUrl}/${key.split('/').map(encodeURIComponent).join('/')}${search && `?${search}`}`;
    const headers = {
      'x-amz-content-sha256': createHash('sha256')
        .update(body ?? '')
        .digest('hex'),
      // The server rejects what was damaged on the way.
      ...(body && { 'content-md5': createHash('md5').update(body).digest('base64') }),
    };
    const keys = { accessKeyId, secretAccessKey, ...(sessionToken && { sessionToken }) };
    try {
      const signed = await new AwsV4Signer({ method, url, headers, region, service: 's3', ...keys }).sign();
      return { method, url, headers: Object.fromEntries(signed.headers), body };
    } catch {
      // The signer's own error quotes the key.
      const text = `${this.#location} cannot be used: a request cannot be signed`;
      const cure = 'Look for a line break or another stray character in the keys, the session token and --s3-region.';
      throw new FolkmootError('BACKUP_TARGET_REFUSED', text, cure);
    }
  }

  /** `status`: 0 when there was no answer; `code` then says why. */
  #explained(status: number, code: string): FolkmootError {
    const reason = `${this.#origin} ${status === 0 ? `does not answer (${code})` : `answers ${status} ${code}`.trim()}`;
    const Failure = status === 0 || code === 'NoSuchBucket' ? FolkmootError : ErrorAnswer;
    if (status === 507 || /Quota|StorageFull/.test(code)) {
      return new Failure(
        'BACKUP_TARGET_FULL',
        `${this.#location} is full: ${reason}`,
        'Make room, or keep fewer backups.',
      );
    }
    const text = `${this.#location} cannot be used: ${reason}`;
    if (
      [0, 408, 429].includes(status) ||
      isStray(status, code) ||
      status >= 500 ||
      ['RequestTimeout', 'BadDigest'].includes(code)
    ) {
      return new Failure('BACKUP_TARGET_UNREACHABLE', text, 'Check the server and --s3-endpoint.');
    }
    const cure = status === 404 ? 'Create the bucket first.' : 'Check the keys, their rights, and --s3-region.';
    return new Failure('BACKUP_TARGET_REFUSED', text, cure);
  }
}

/** A 404 that says nothing about the key or the bucket, as from a proxy that has lost its route. */
function isStray(status: number, code: string): boolean {
  return status === 404 && code !== 'NoSuchKey' && code !== 'NoSuchBucket';
}
