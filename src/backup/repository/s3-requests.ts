/** Signed requests to one bucket, repeated while the server is busy or silent. */
import { createHash } from 'node:crypto';
import { AwsV4Signer } from 'aws4fetch';
import { FolkmootError } from '../../base/errors.ts';
import { retry } from '../../base/retry.ts';
import { explained, isSkewed, isStray, refusalOf, unanswered } from './s3-answers.ts';
import { exchange, type HttpRequest } from './s3-http.ts';
import { type KeySource, keySourceOf } from './s3-keys.ts';
import { correctedRoute, endpointOf, type Route } from './s3-route.ts';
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
  readonly #bucket: string;
  readonly #keys: KeySource;
  #route: Route;
  #hasAnswered = false;

  constructor(location: string, bucket: string, options: S3Options) {
    this.#location = location;
    this.#options = options;
    this.#keys = keySourceOf(options);
    this.#bucket = bucket;
    this.#route = { endpoint: endpointOf(options.endpoint), region: options.region, skew_ms: 0 };
    const url = this.#bucketUrl(this.#route);
    if (URL.canParse(url)) return;
    throw new FolkmootError('OPTION_INVALID', `${url} is not an address`, 'Leave --s3-virtual-hosted out.');
  }

  #bucketUrl({ endpoint }: Route): string {
    return this.#options.isVirtualHosted ? endpoint.replace('//', `//${this.#bucket}.`) : `${endpoint}/${this.#bucket}`;
  }

  /** Resolves with the body of the answer; with null when there is no such key. */
  send(request: S3Request): Promise<Buffer | null> {
    let idle_ms = IDLE_MS.first + (request.body?.length ?? 0) * IDLE_MS_PER_BYTE;
    let attempts = 0;
    let attemptsAtFirst = ATTEMPTS_AT_FIRST_CONTACT.silent;
    let wasRefused = false;
    const attempt = async (): Promise<Buffer | null> => {
      const keys = await this.#keys.current();
      const route = this.#route;
      const signed = await this.#sign(request, keys, route);
      const { origin } = new URL(signed.url);
      const answer = await exchange(signed, idle_ms).catch((cause: Error) => {
        if (cause.name === 'TimeoutError') idle_ms = Math.max(idle_ms, Math.min(2 * idle_ms, IDLE_MS.max));
        throw unanswered(this.#location, origin, cause.message);
      });
      if (answer.status < 300) {
        this.#hasAnswered = true;
        return answer.body;
      }
      const refusal = refusalOf(answer, [keys.sessionToken, keys.secretKey, keys.accessKey]);
      const { status, code } = refusal;
      const failure = (): FolkmootError => explained(this.#location, origin, refusal);
      const corrected = correctedRoute(route, answer, refusal, Date.now());
      if (corrected !== null) {
        this.#route = corrected;
        throw passing(failure());
      }
      const hasBadKeys = BAD_KEYS.test(code) || (status === 403 && !wasRefused && !isSkewed(code));
      if (this.#keys.refused !== undefined && hasBadKeys) {
        wasRefused = true;
        this.#keys.refused(keys);
        // Keys that rotate are waited for like a server that is away: their file may be half written, or be renewed late.
        throw passing(failure());
      }
      this.#hasAnswered ||= !isStray(refusal);
      attemptsAtFirst = ATTEMPTS_AT_FIRST_CONTACT.stray;
      if (status === 404 && code === 'NoSuchKey') return null;
      throw failure();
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
    route: Route,
  ): Promise<HttpRequest> {
    const encryption = method === 'PUT' ? this.#options.encryption : undefined;
    const search = Object.entries(query)
      .map(([name, value]) => `${name}=${encodeURIComponent(value)}`)
      .join('&');
    const url = `${this.#bucketUrl(route)}/${key.split('/').map(encodeURIComponent).join('/')}${search && `?${search}`}`;
    const headers = {
      'x-amz-content-sha256': createHash('sha256')
        .update(body ?? '')
        .digest('hex'),
      // The server rejects what was damaged on the way.
      ...(body && { 'content-md5': createHash('md5').update(body).digest('base64') }),
      // A server refuses these on other requests.
      ...(encryption && { 'x-amz-server-side-encryption': encryption.method }),
      ...(encryption?.kmsKey && { 'x-amz-server-side-encryption-aws-kms-key-id': encryption.kmsKey }),
    };
    const datetime = new Date(Date.now() + route.skew_ms).toISOString().replace(/[:-]|\.\d+/g, '');
    const scope = { region: route.region, service: 's3', datetime };
    const keys = { accessKeyId, secretAccessKey, ...(sessionToken && { sessionToken }) };
    try {
      const signed = await new AwsV4Signer({ method, url, headers, ...scope, ...keys }).sign();
      return { method, url, headers: Object.fromEntries(signed.headers), body };
    } catch {
      // The signer's own error quotes the key.
      const text = `${this.#location} cannot be used: a request cannot be signed`;
      const cure =
        'Look for a line break or another stray character in the keys, the session token, --s3-region and --s3-kms-key.';
      throw new FolkmootError('BACKUP_TARGET_REFUSED', text, cure);
    }
  }
}

function passing({ message, cure }: FolkmootError): ErrorAnswer {
  return new ErrorAnswer('BACKUP_TARGET_UNREACHABLE', message, cure);
}
