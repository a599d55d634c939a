/** A bucket of an S3 server as a target. */
import { hash } from 'node:crypto';
import type { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import type { ListObjectsV2Output, ListObjectsV2Request, ServerSideEncryption } from '@aws-sdk/client-s3';
import { FolkmootError } from '../../base/errors.ts';
import { notABucket } from './s3-answers.ts';
import { S3Requests } from './s3-requests.ts';
import type { Target } from './target.ts';
import type { S3Encryption, S3Options } from './types.ts';

const PAGE_KEYS_MAX = 1_000;

export class S3Target implements Target {
  readonly location: string;
  readonly #requests: S3Requests;
  readonly #bucket: string;
  readonly #prefix: string;
  readonly #encryption: S3Encryption | undefined;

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
    this.#bucket = bucket;
    this.#encryption = options.encryption;
    this.#prefix = folders.map((folder) => (folder === '' ? '' : `${folder}/`)).join('');
    this.#requests = new S3Requests(location, bucket, options);
  }

  async write(name: string, body: Buffer): Promise<void> {
    const object = {
      ...this.#objectOf(name),
      Body: body,
      // Every server knows this checksum, and Object Lock demands one.
      ContentMD5: hash('md5', body, 'base64'),
      ServerSideEncryption: this.#encryption?.method as ServerSideEncryption | undefined,
      SSEKMSKeyId: this.#encryption?.kmsKey || undefined,
    };
    const answer = await this.#requests.send({
      storedBytes: body.length,
      call: (client, options) => client.putObject(object, options),
    });
    if (answer === null) throw notABucket(this.location);
  }

  read(name: string): Promise<Buffer | null> {
    return this.#requests.send({
      read: name,
      call: async (client, options) => buffer((await client.getObject(this.#objectOf(name), options)).Body as Readable),
    });
  }

  async list(folder: string): Promise<Map<string, number>> {
    const sizes = new Map<string, number>();
    for await (const { Contents = [] } of this.#pages(folder)) {
      for (const { Key = '', Size } of Contents) sizes.set(Key.slice(this.#prefix.length), Number(Size));
    }
    return sizes;
  }

  async names(folder: string, after: string, count_max: number): Promise<string[]> {
    const prefix = `${this.#prefix}${folder}/`;
    const range = {
      Delimiter: '/',
      MaxKeys: Math.min(count_max, PAGE_KEYS_MAX),
      ...(after && { StartAfter: prefix + after }),
    };
    const names: string[] = [];
    for await (const { Contents = [], CommonPrefixes = [] } of this.#pages(folder, range)) {
      for (const key of [...Contents.map(({ Key }) => Key), ...CommonPrefixes.map(({ Prefix }) => Prefix)]) {
        const name = (key ?? '').slice(prefix.length).replace(/\/$/, '');
        if (name > after) names.push(name);
      }
      if (names.length >= count_max) break;
    }
    return names.sort().slice(0, count_max);
  }

  async *#pages(folder: string, range: Partial<ListObjectsV2Request> = {}): AsyncGenerator<ListObjectsV2Output> {
    let token: string | undefined;
    do {
      const query = { Bucket: this.#bucket, Prefix: `${this.#prefix}${folder}/`, ...range, ContinuationToken: token };
      const page = await this.#requests.send({
        read: JSON.stringify(query),
        call: (client, options) => client.listObjectsV2(query, options),
      });
      token = page?.IsTruncated ? (page.NextContinuationToken ?? '') : undefined;
      // The client takes any XML for a listing, and what is taken for a shorter list would have backups deleted.
      if (page === null || (page.IsTruncated ?? page.Name) === undefined || token === '')
        throw notABucket(this.location);
      yield page;
    } while (token !== undefined);
  }

  /** A bucket has no folders. */
  makeFolder(): Promise<void> {
    return Promise.resolve();
  }

  async remove(name: string): Promise<void> {
    await this.#requests.send({ call: (client, options) => client.deleteObject(this.#objectOf(name), options) });
  }

  #objectOf(name: string): { Bucket: string; Key: string } {
    return { Bucket: this.#bucket, Key: this.#prefix + name };
  }
}
