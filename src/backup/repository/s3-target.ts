/** A bucket of an S3 server as a target. Requests go to the given endpoint alone: redirects are not followed. */
import { createHash } from 'node:crypto';
import { S3mini } from 's3mini';
import { FolkmootError } from '../../base/errors.ts';
import { retry } from '../../base/retry.ts';
import type { Target } from './target.ts';
import type { S3Options } from './types.ts';

const REQUEST_MS = 300_000;
const PAUSES_MS = [100, 400, 1_500];

export class S3Target implements Target {
  readonly location: string;
  readonly #client: S3mini;
  readonly #prefix: string;
  readonly #origin: string;

  constructor(location: string, { endpoint, region, accessKey, secretKey }: S3Options) {
    const [bucket = '', ...folders] = location.slice('s3://'.length).split('/');
    if (!/^\w[\w.-]*$/.test(bucket) || folders.some((folder) => /^\.\.?$/.test(folder))) {
      throw new FolkmootError('OPTION_INVALID', 'the target is not a bucket and a prefix', 'Write s3://BUCKET/PREFIX.');
    }
    if (!/^https?:\/\/[^/@?#]+\/?$/.test(endpoint) || !URL.canParse(endpoint)) {
      throw new FolkmootError(
        'OPTION_INVALID',
        '--s3-endpoint is not the URL of a server',
        'Write https://HOST[:PORT].',
      );
    }
    this.location = location;
    this.#origin = new URL(endpoint).origin;
    this.#prefix = folders.map((folder) => (folder === '' ? '' : `${folder}/`)).join('');
    this.#client = new S3mini({
      endpoint: `${this.#origin}/${bucket}`,
      region,
      accessKeyId: accessKey,
      secretAccessKey: secretKey,
      requestAbortTimeout: REQUEST_MS,
      fetch: (url, request) => fetch(url, { ...request, redirect: 'manual' }),
    });
  }

  async write(name: string, bytes: Buffer): Promise<void> {
    // The server rejects what was damaged on the way.
    const headers: Record<string, string> = { 'content-md5': createHash('md5').update(bytes).digest('base64') };
    await this.#request(async () => {
      const response = await this.#client.putObject(this.#prefix + name, bytes, undefined, undefined, headers);
      await response.arrayBuffer();
    });
  }

  async read(name: string): Promise<Buffer | null> {
    const bytes = await this.#request(() => this.#client.getObjectArrayBuffer(this.#prefix + name));
    return bytes === null ? null : Buffer.from(bytes);
  }

  async list(folder: string): Promise<Map<string, number>> {
    const objects = await this.#request(() => this.#client.listObjects('/', `${this.#prefix}${folder}/`));
    return new Map(objects?.map(({ Key, Size }) => [Key.slice(this.#prefix.length), Number(Size)]));
  }

  async remove(name: string): Promise<void> {
    await this.#request(() => this.#client.deleteObject(this.#prefix + name));
  }

  #request<Result>(send: () => Promise<Result>): Promise<Result> {
    return retry(PAUSES_MS, send, (cause, isLast) => {
      const error = this.#explained(cause as Error);
      if (error.code !== 'BACKUP_TARGET_UNREACHABLE' || isLast) throw error;
    });
  }

  #explained(cause: Error & { status?: number; code?: string; body?: string }): FolkmootError {
    const { status = 0, body = '' } = cause;
    // The library looks for it only under one of the content types that servers send.
    const code = /<Code>(\w+)</.exec(body)?.[1] ?? cause.code ?? '';
    const silence = cause.cause instanceof Error && code === '' ? cause.cause.message : cause.message;
    const reason = `${this.#origin} ${status === 0 ? `does not answer (${silence})` : `answers ${status} ${code}`}`;
    if (status === 507 || /Quota|StorageFull/.test(code)) {
      const text = `${this.location} is full: ${reason}`;
      return new FolkmootError('BACKUP_TARGET_FULL', text, 'Make room, or keep fewer backups.', { cause });
    }
    const text = `${this.location} cannot be used: ${reason}`;
    if ([0, 408, 429].includes(status) || status >= 500 || ['RequestTimeout', 'BadDigest'].includes(code)) {
      return new FolkmootError('BACKUP_TARGET_UNREACHABLE', text, 'Check the server and --s3-endpoint.', { cause });
    }
    const cure = status === 404 ? 'Create the bucket first.' : 'Check the keys, their rights, and --s3-region.';
    return new FolkmootError('BACKUP_TARGET_REFUSED', text, cure, { cause });
  }
}
