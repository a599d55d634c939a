/**
 * Where the keys for a bucket come from. No failure here quotes a key or a token, since every user may read it. AWS's providers are
 * not used: a profile can send them to the metadata address, and they let a command run for ever, with our passphrase in its environment.
 */
import { spawn } from 'node:child_process';
import { readFile } from 'node:fs/promises';
import { decodeText } from '../../base/decode-text.ts';
import { errnoOf, FolkmootError } from '../../base/errors.ts';
import { refusalOf, silenceOf } from './s3-answers.ts';
import { ErrorAnswer } from './target.ts';
import type { S3Keys, S3Options, WebIdentity } from './types.ts';

const STS_IDLE_MS = 10_000;
const COMMAND_MS = 30_000;
const OUTPUT_BYTES_MAX = 1024 * 1024;
/** Every role allows sessions of an hour. No keys are used for longer without asking again. */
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
  if ('credentialsCommand' in options) return new RenewedKeys(() => runCommand(options.credentialsCommand));
  if ('tokenFile' in options) {
    checkStsEndpoint(options.stsEndpoint);
    return new RenewedKeys(() => assumeRole(options));
  }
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

interface Grant {
  readonly keys: S3Keys;
  readonly expiration: string | undefined;
}

/** Keys that run out. They are renewed in the background when half of their time is over. */
class RenewedKeys implements KeySource {
  readonly #fetch: () => Promise<Grant>;
  /** Its times are of the monotonic clock. */
  #session: { readonly keys: S3Keys; readonly end_ms: number; renew_ms: number } | null = null;
  #renewing: Promise<S3Keys> | null = null;

  constructor(fetch: () => Promise<Grant>) {
    this.#fetch = fetch;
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
    this.#renewing ??= this.#begin().finally(() => {
      this.#renewing = null;
    });
    return this.#renewing;
  }

  async #begin(): Promise<S3Keys> {
    const began_ms = performance.now();
    const { keys, expiration = '' } = await this.#fetch();
    // Keys that seem to have run out already show only that the clocks differ.
    const stated_ms = Date.parse(expiration) - Date.now();
    const life_ms = stated_ms > 0 ? Math.min(stated_ms, SESSION_MS) : SESSION_MS;
    this.#session = { keys, renew_ms: began_ms + life_ms / 2, end_ms: began_ms + life_ms };
    return keys;
  }
}

function checkStsEndpoint(url: string): void {
  if (/^https?:\/\/[^@?#]+$/.test(url) && URL.canParse(url)) return;
  throw new FolkmootError(
    'OPTION_INVALID',
    '--s3-sts-endpoint is not the URL of a server',
    'Write https://HOST[:PORT].',
  );
}

async function assumeRole({ tokenFile, roleArn, stsEndpoint: url }: WebIdentity): Promise<Grant> {
  const token = (await readText(tokenFile, 'token file')).trim();
  const { stsClient } = await import('./s3-clients.ts');
  const cure = 'Check --s3-sts-endpoint, --s3-role-arn, and that the role trusts the token.';
  const request = {
    RoleArn: roleArn,
    RoleSessionName: 'folkmoot',
    DurationSeconds: SESSION_MS / 1_000,
    WebIdentityToken: token,
  };
  const { Credentials: given } = await stsClient(url)
    .assumeRoleWithWebIdentity(request, { requestTimeout: STS_IDLE_MS })
    .catch((cause: unknown) => {
      const refusal = refusalOf(cause, [token]);
      if (refusal !== null) throw noKeys(`${url} ${refusal.text}`, cure, ErrorAnswer);
      throw noKeys(`${url} does not answer (${silenceOf(cause, STS_IDLE_MS).why})`, cure);
    });
  const keys = keysOf([given?.AccessKeyId, given?.SecretAccessKey, given?.SessionToken].map((text) => text?.trim()));
  if (keys === null) throw noKeys(`${url} answers 200 without keys`, cure, ErrorAnswer);
  return { keys, expiration: given?.Expiration?.toISOString() };
}

/** As AWS's `credential_process`. Neither the command nor what it prints is quoted, and it does not get our passphrase. */
function runCommand(command: string): Promise<Grant> {
  const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith('FOLKMOOT_')));
  const cure =
    'Run --s3-credentials-command as this user. It has to print JSON with "Version": 1, AccessKeyId and SecretAccessKey.';
  return new Promise((resolve, reject) => {
    // In a process group of its own, or each attempt would leave behind what a pipeline or a script has started.
    const detached = process.platform !== 'win32';
    const child = spawn(command, { env, shell: true, detached, stdio: ['ignore', 'pipe', 'ignore'] });
    const fail = (why: string): void => {
      clearTimeout(timer);
      // Like a refusal by STS it says nothing about the bucket, so a promotion waits.
      reject(noKeys(`the command ${why}`, cure, ErrorAnswer));
    };
    const end = (why: string): void => {
      fail(why);
      child.stdout.destroy();
      try {
        if (child.pid !== undefined) process.kill(detached ? -child.pid : child.pid, 'SIGKILL');
      } catch {
        // It has ended meanwhile.
      }
    };
    const timer = setTimeout(() => end(`has not ended within ${COMMAND_MS / 1_000} s`), COMMAND_MS);
    let output = Buffer.alloc(0);
    child.on('error', (error) => fail(`cannot be started (${errnoOf(error)})`));
    child.stdout?.on('data', (bytes: Buffer) => {
      output = Buffer.concat([output, bytes]);
      if (output.length > OUTPUT_BYTES_MAX) end('has printed too much');
    });
    child.on('close', (code, signal) => {
      const grant = code === 0 ? parseGrant(String(output)) : null;
      if (grant === null) return fail(code === 0 ? 'has not printed keys' : `has ended with ${signal ?? code}`);
      clearTimeout(timer);
      resolve(grant);
    });
  });
}

function parseGrant(output: string): Grant | null {
  try {
    const { Version, AccessKeyId, SecretAccessKey, SessionToken, Expiration } = JSON.parse(output) as Record<
      string,
      unknown
    >;
    const textIn = (value: unknown): string | undefined => (typeof value === 'string' ? value : undefined);
    const keys = keysOf([AccessKeyId, SecretAccessKey, SessionToken].map(textIn));
    return Version === 1 && keys !== null ? { keys, expiration: textIn(Expiration) } : null;
  } catch {
    // The parser's error quotes the output.
    return null;
  }
}

function noKeys(why: string, cure: string, Failure = FolkmootError): FolkmootError {
  return new Failure('BACKUP_TARGET_UNREACHABLE', `there are no keys for the bucket: ${why}`, cure);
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
