/** Where the keys for a bucket come from. No failure here quotes a key or a token, since every user may read it. */
import { readFile } from 'node:fs/promises';
import { decodeText } from '../../base/decode-text.ts';
import { errnoOf, FolkmootError } from '../../base/errors.ts';
import { exchange, textOf } from './s3-http.ts';
import { ErrorAnswer } from './target.ts';
import type { S3Keys, S3Options, WebIdentity } from './types.ts';

const STS_IDLE_MS = 10_000;
/** Every role allows sessions of an hour. */
const SESSION_MS = 3_600_000;
const RENEW_AGAIN_MS = 10_000;

export interface KeySource {
  /** Rejects with BACKUP_TARGET_UNREACHABLE where another attempt may work. */
  current(): Promise<S3Keys>;
  /** The server has refused these keys. Only sources whose keys rotate have this method. */
  refused?(keys: S3Keys): void;
}

export function keySourceOf(options: S3Options): KeySource {
  if ('credentialsFile' in options) return new CredentialsFile(options.credentialsFile);
  if ('tokenFile' in options) return new AssumedRole(options);
  return { current: () => Promise.resolve(options) };
}

/** It is read for each request. While it is missing or incomplete, the keys that it had last are used. */
class CredentialsFile implements KeySource {
  readonly #path: string;
  #last: S3Keys | null = null;

  constructor(path: string) {
    this.#path = path;
  }

  async current(): Promise<S3Keys> {
    const text = await readText(this.#path, 'credentials file').catch((error: unknown) => {
      if (this.#last === null) throw error;
      return '';
    });
    this.#last = parseCredentials(text) ?? this.#last;
    if (this.#last !== null) return this.#last;
    const cure = 'Write aws_access_key_id and aws_secret_access_key below [default].';
    throw new FolkmootError('BACKUP_TARGET_UNREACHABLE', `the credentials file ${this.#path} has no keys`, cure);
  }

  refused(): void {
    // The next request reads the file anyway.
  }
}

/** Takes the profile `default`, or else the only one. Null when that lacks a key. */
export function parseCredentials(text: string): S3Keys | null {
  const profiles = new Map<string, Map<string, string>>();
  let profile = 'default';
  for (const line of text.split(/[\r\n]+/).map((each) => each.replace(/(^|\s)[#;].*/, '').trim())) {
    profile = /^\[\s*(?:profile\s+)?(.*?)\s*\]$/.exec(line)?.[1] ?? profile;
    const [, name, , value] = /^(\w+)\s*[=:]\s*(["']?)([ -~]*)\2$/.exec(line) ?? [];
    if (name && value) profiles.set(profile, (profiles.get(profile) ?? new Map()).set(name.toLowerCase(), value));
  }
  const values = profiles.size === 1 ? [...profiles.values()][0] : profiles.get('default');
  return keysOf(['aws_access_key_id', 'aws_secret_access_key', 'aws_session_token'].map((name) => values?.get(name)));
}

/** Keys from AssumeRoleWithWebIdentity. They are renewed in the background when half of their time is over. */
class AssumedRole implements KeySource {
  readonly #identity: WebIdentity;
  /** Its times are of the monotonic clock. */
  #session: { readonly keys: S3Keys; readonly end_ms: number; renew_ms: number } | null = null;
  #renewing: Promise<S3Keys> | null = null;

  constructor(identity: WebIdentity) {
    this.#identity = identity;
    if (/^https?:\/\/[^@?#]+$/.test(identity.stsEndpoint) && URL.canParse(identity.stsEndpoint)) return;
    const text = '--s3-sts-endpoint is not the URL of a server';
    throw new FolkmootError('OPTION_INVALID', text, 'Write https://HOST[:PORT].');
  }

  async current(): Promise<S3Keys> {
    const [session, now_ms] = [this.#session, performance.now()];
    if (session === null || now_ms >= session.end_ms) return this.#renew();
    if (now_ms >= session.renew_ms) {
      session.renew_ms = now_ms + RENEW_AGAIN_MS;
      // A failure that lasts is reported when the keys have run out.
      this.#renew().catch(() => undefined);
    }
    return session.keys;
  }

  refused(keys: S3Keys): void {
    if (this.#session?.keys === keys) this.#session = null;
  }

  #renew(): Promise<S3Keys> {
    this.#renewing ??= this.#assume().finally(() => {
      this.#renewing = null;
    });
    return this.#renewing;
  }

  async #assume(): Promise<S3Keys> {
    const { tokenFile, roleArn, stsEndpoint: url } = this.#identity;
    const form = new URLSearchParams({
      Action: 'AssumeRoleWithWebIdentity',
      Version: '2011-06-15',
      RoleArn: roleArn,
      RoleSessionName: 'folkmoot',
      DurationSeconds: String(SESSION_MS / 1_000),
      WebIdentityToken: (await readText(tokenFile, 'token file')).trim(),
    });
    const headers = { 'content-type': 'application/x-www-form-urlencoded' };
    const began_ms = performance.now();
    const request = { method: 'POST', url, headers, body: Buffer.from(String(form)) };
    const { status, body } = await exchange(request, STS_IDLE_MS).catch((cause: Error) => {
      throw this.#failure(`does not answer (${cause.message})`);
    });
    const xml = String(body);
    const keys = keysOf(['AccessKeyId', 'SecretAccessKey', 'SessionToken'].map((name) => textOf(xml, name)?.trim()));
    if (status !== 200 || keys === null)
      throw this.#failure(`answers ${status} ${/<Code>(\w+)</.exec(xml)?.[1] ?? 'without keys'}`, ErrorAnswer);
    // Keys that seem to have run out already show only that the clocks differ.
    const stated_ms = Date.parse(textOf(xml, 'Expiration') ?? '') - Date.now();
    const life_ms = stated_ms > 0 ? Math.min(stated_ms, SESSION_MS) : SESSION_MS;
    this.#session = { keys, renew_ms: began_ms + life_ms / 2, end_ms: began_ms + life_ms };
    return keys;
  }

  #failure(what: string, Failure = FolkmootError): FolkmootError {
    return new Failure(
      'BACKUP_TARGET_UNREACHABLE',
      `there are no keys for the bucket: ${this.#identity.stsEndpoint} ${what}`,
      'Check --s3-sts-endpoint, --s3-role-arn, and that the role trusts the token.',
    );
  }
}

function keysOf([accessKey, secretKey, sessionToken]: readonly (string | undefined)[]): S3Keys | null {
  return accessKey && secretKey ? { accessKey, secretKey, sessionToken } : null;
}

async function readText(path: string, what: string): Promise<string> {
  try {
    return decodeText(await readFile(path));
  } catch (error) {
    const text = `the ${what} ${path} cannot be read (${errnoOf(error)})`;
    throw new FolkmootError('BACKUP_TARGET_UNREACHABLE', text, 'Check its name, and let this user read it.');
  }
}
