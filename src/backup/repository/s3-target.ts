/** A bucket of an S3 server as a target. */
import { FolkmootError } from '../../base/errors.ts';
import { textOf } from './s3-http.ts';
import { S3Requests } from './s3-requests.ts';
import { ErrorAnswer, type Target } from './target.ts';
import type { S3Options } from './types.ts';

const PAGE_KEYS_MAX = 1_000;

export class S3Target implements Target {
  readonly location: string;
  readonly #requests: S3Requests;
  readonly #prefix: string;

  constructor(location: string, options: S3Options) {
    const [bucket = '', ...folders] = location.slice('s3://'.length).split('/');
    if (!/^\w[\w.-]*$/.test(bucket) || folders.some((folder) => /^\.\.?$/.test(folder))) {
      throw new FolkmootError('OPTION_INVALID', 'the target is not a bucket and a prefix', 'Write s3://BUCKET/PREFIX.');
    }
    if (!/^https?:\/\/[^/@?#]+(\/[^?#]*)?$/.test(options.endpoint) || !URL.canParse(options.endpoint)) {
      throw new FolkmootError(
        'OPTION_INVALID',
        '--s3-endpoint is not the URL of a server',
        'Write https://HOST[:PORT][/PATH].',
      );
    }
    this.location = location;
    this.#prefix = folders.map((folder) => (folder === '' ? '' : `${folder}/`)).join('');
    this.#requests = new S3Requests(location, bucket, options);
  }

  async write(name: string, body: Buffer): Promise<void> {
    if ((await this.#requests.send({ method: 'PUT', key: this.#prefix + name, body })) === null) throw this.#noBucket();
  }

  read(name: string): Promise<Buffer | null> {
    return this.#requests.send({ method: 'GET', key: this.#prefix + name });
  }

  async list(folder: string): Promise<Map<string, number>> {
    const sizes = new Map<string, number>();
    for await (const page of this.#pages(folder)) {
      for (const [object] of page.matchAll(/<Contents>.*?<\/Contents>/gs)) {
        sizes.set((textOf(object, 'Key') ?? '').slice(this.#prefix.length), Number(textOf(object, 'Size')));
      }
    }
    return sizes;
  }

  async names(folder: string, after: string, count_max: number): Promise<string[]> {
    const prefix = `${this.#prefix}${folder}/`;
    const range = {
      'max-keys': String(Math.min(count_max, PAGE_KEYS_MAX)),
      ...(after && { 'start-after': prefix + after }),
    };
    const names: string[] = [];
    for await (const page of this.#pages(folder, { delimiter: '/', ...range })) {
      for (const [entry] of page.matchAll(/<(Contents|CommonPrefixes)>.*?<\/\1>/gs)) {
        const name = (textOf(entry, 'Key') ?? textOf(entry, 'Prefix') ?? '').slice(prefix.length).replace(/\/$/, '');
        if (name > after) names.push(name);
      }
      if (names.length >= count_max) break;
    }
    return names.sort().slice(0, count_max);
  }

  async *#pages(folder: string, range: Readonly<Record<string, string>> = {}): AsyncGenerator<string> {
    let token: string | undefined;
    do {
      const query = {
        'list-type': '2',
        prefix: `${this.#prefix}${folder}/`,
        ...range,
        ...(token && { 'continuation-token': token }),
      };
      const page = String(await this.#requests.send({ method: 'GET', key: '', query }));
      token = textOf(page, 'IsTruncated') === 'true' ? (textOf(page, 'NextContinuationToken') ?? '') : undefined;
      // What is taken for a shorter list would have backups deleted.
      if (!page.includes('</ListBucketResult>') || token === '') throw this.#noBucket();
      yield page;
    } while (token !== undefined);
  }

  /** A bucket has no folders. */
  makeFolder(): Promise<void> {
    return Promise.resolve();
  }

  async remove(name: string): Promise<void> {
    await this.#requests.send({ method: 'DELETE', key: this.#prefix + name });
  }

  #noBucket(): FolkmootError {
    const cure = 'Create the bucket first, and check --s3-endpoint.';
    return new ErrorAnswer('BACKUP_TARGET_REFUSED', `${this.location} does not answer as a bucket does`, cure);
  }
}
