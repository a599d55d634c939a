/** Requests to one bucket, repeated while the server is busy or silent. */
import { isDeepStrictEqual } from 'node:util';
import type { S3 } from '@aws-sdk/client-s3';
import pRetry from 'p-retry';
import { errnoOf, FolkmootError } from '../../base/errors.ts';
import { explained, isSkewed, isStray, refusalOf, silenceOf, unanswered, unsendable } from './s3-answers.ts';
import type { Agents } from './s3-clients.ts';
import { type KeySource, keySourceOf } from './s3-keys.ts';
import { correctedRoute, endpointOf, type Route } from './s3-route.ts';
import { ErrorAnswer } from './target.ts';
import type { S3Keys, S3Options } from './types.ts';

/** About three minutes in all. */
const BACKOFF = { retries: 17, minTimeout: 100, factor: 2.4, maxTimeout: 15_000 };
/** A server that has never answered is more likely misspelt than away; so is one that only gives stray answers. */
const ATTEMPTS_AT_FIRST_CONTACT = { silent: 4, stray: 7 };
/** Without a byte in either direction. It doubles with each timeout of a request, so that a slow server gets its time. */
const IDLE_MS = { first: 3_000, max: 120_000 };
/** More for each byte of a request: the system takes megabytes at once, and the server has to store them. */
const IDLE_MS_PER_BYTE = 1 / 1_000;
/** A single mishap is not worth a line, and many requests fail side by side. */
const REPORT_MS = { after: 2_000, every: 30_000 };
/** Servers allow 5 to 15 minutes. Some call the signature wrong when it is the time. */
const SKEW_MS = 240_000;
/** These refusals are about the keys themselves, and not about their rights. */
const BAD_KEYS = /AccessKey|Signature|Token/;

export interface S3Request<Result> {
  /** One attempt, to the last byte of the answer. It passes `options` on to the client. */
  readonly call: (client: S3, options: { requestTimeout: number }) => Promise<Result>;
  /** Of a request that reads: its name for the `ReadObserver`. */
  readonly read?: string;
  /** Of a request that stores an object: its size. */
  readonly storedBytes?: number;
}

/** What the attempts at one request have learnt. */
interface Attempts {
  idle_ms: number;
  maxAtFirstContact: number;
  wereKeysRefused: boolean;
}

/** A client, and what it was made for. */
interface Session {
  readonly client: S3;
  readonly keys: S3Keys;
  readonly route: Route;
}

export class S3Requests {
  readonly #location: string;
  readonly #options: S3Options;
  readonly #bucket: string;
  readonly #keys: KeySource;
  #route: Route;
  #agents: Agents | undefined;
  #session: Session | undefined;
  #hasAnswered = false;
  #reported_ms = Number.NEGATIVE_INFINITY;

  constructor(location: string, bucket: string, options: S3Options) {
    this.#location = location;
    this.#options = options;
    this.#keys = keySourceOf(options);
    this.#bucket = bucket;
    this.#route = { endpoint: endpointOf(options.endpoint), region: options.region };
    const url = this.#bucketUrl(this.#route);
    if (URL.canParse(url)) return;
    throw new FolkmootError('OPTION_INVALID', `${url} is not an address`, 'Leave --s3-virtual-hosted out.');
  }

  #bucketUrl({ endpoint }: Route): string {
    return this.#options.isVirtualHosted ? endpoint.replace('//', `//${this.#bucket}.`) : `${endpoint}/${this.#bucket}`;
  }

  /** Resolves with null when there is no such key. */
  async send<Result>(request: S3Request<Result>): Promise<Result | null> {
    const { read, storedBytes = 0 } = request;
    const began_ms = performance.now();
    const attempts: Attempts = {
      idle_ms: IDLE_MS.first + storedBytes * IDLE_MS_PER_BYTE,
      maxAtFirstContact: ATTEMPTS_AT_FIRST_CONTACT.silent,
      wereKeysRefused: false,
    };
    const result = await pRetry(() => this.#attempt(request, attempts), {
      ...BACKOFF,
      onFailedAttempt: ({ error }) => void (read !== undefined && this.#options.reads?.failed(read, error)),
      shouldRetry: ({ error, attemptNumber }) => {
        const isAbsent = attemptNumber >= attempts.maxAtFirstContact && !this.#hasAnswered;
        if (isAbsent || errnoOf(error) !== 'BACKUP_TARGET_UNREACHABLE') return false;
        this.#reportRepeat(error, began_ms);
        return true;
      },
    });
    if (read !== undefined) this.#options.reads?.succeeded(read);
    return result;
  }

  #reportRepeat({ message }: Error, began_ms: number): void {
    const now_ms = performance.now();
    if (now_ms - began_ms < REPORT_MS.after || now_ms - this.#reported_ms < REPORT_MS.every) return;
    this.#reported_ms = now_ms;
    this.#options.onRepeat?.(`${message}; trying again`);
  }

  /** What another attempt may cure has the code BACKUP_TARGET_UNREACHABLE. */
  async #attempt<Result>({ call, storedBytes }: S3Request<Result>, attempts: Attempts): Promise<Result | null> {
    const { client, keys, route } = await this.#currentSession();
    const skew_ms = client.config.systemClockOffset;
    try {
      const result = await call(client, { requestTimeout: Math.ceil(attempts.idle_ms) });
      this.#hasAnswered = true;
      return result;
    } catch (cause) {
      const { origin } = new URL(this.#bucketUrl(route));
      const refusal = refusalOf(cause, [keys.sessionToken, keys.secretKey, keys.accessKey]);
      if (refusal === null) throw this.#withoutAnswer(cause, origin, attempts);
      const { status, code } = refusal;
      const encryption = storedBytes === undefined ? undefined : this.#options.encryption;
      const failure = explained(this.#location, origin, refusal, encryption);
      const corrected = correctedRoute(route, refusal);
      if (corrected !== null) this.#route = corrected;
      const wasSkewed =
        /Signature|AuthFailure/.test(code) && Math.abs(client.config.systemClockOffset - skew_ms) > SKEW_MS;
      if (corrected !== null || wasSkewed) throw passing(failure);
      const hasBadKeys = BAD_KEYS.test(code) || (status === 403 && !attempts.wereKeysRefused && !isSkewed(code));
      if (this.#keys.refused !== undefined && hasBadKeys) {
        attempts.wereKeysRefused = true;
        this.#keys.refused(keys);
        // Keys that rotate are waited for like a server that is away: their file may be half written, or be renewed late.
        throw passing(failure);
      }
      this.#hasAnswered ||= !isStray(refusal);
      attempts.maxAtFirstContact = ATTEMPTS_AT_FIRST_CONTACT.stray;
      if (status === 404 && code === 'NoSuchKey') return null;
      throw failure;
    }
  }

  #withoutAnswer(cause: unknown, origin: string, attempts: Attempts): FolkmootError {
    if (errnoOf(cause) === 'ERR_INVALID_CHAR') return unsendable(this.#location);
    const { idle_ms } = attempts;
    const { why, isTimeout } = silenceOf(cause, idle_ms);
    if (isTimeout) attempts.idle_ms = Math.max(idle_ms, Math.min(2 * idle_ms, IDLE_MS.max));
    return unanswered(this.#location, origin, why);
  }

  async #currentSession(): Promise<Session> {
    const { newAgents, s3Client } = await import('./s3-clients.ts');
    const keys = await this.#keys.current();
    const [last, route] = [this.#session, this.#route];
    if (last?.route === route && isDeepStrictEqual(last.keys, keys)) return { ...last, keys };
    this.#agents ??= newAgents();
    const skew_ms = last?.client.config.systemClockOffset ?? 0;
    this.#session = {
      client: s3Client(this.#bucketUrl(route), route.region, keys, skew_ms, this.#agents),
      keys,
      route,
    };
    return this.#session;
  }
}

function passing({ message, cure }: FolkmootError): ErrorAnswer {
  return new ErrorAnswer('BACKUP_TARGET_UNREACHABLE', message, cure);
}
