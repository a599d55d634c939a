/** One HTTP exchange with an S3 or STS server, and the XML of its answer. Redirects are not followed. */
import { type IncomingHttpHeaders, request as plainRequest } from 'node:http';
import { request as secureRequest } from 'node:https';
import { buffer } from 'node:stream/consumers';

const CODE_POINT_MAX = 0x10_ff_ff;
const ENTITIES: Readonly<Record<string, string>> = { amp: '&', lt: '<', gt: '>', quot: '"', apos: "'" };

export interface HttpRequest {
  readonly method: string;
  readonly url: string;
  readonly headers: Record<string, string>;
  readonly body: Buffer | undefined;
}

export interface HttpAnswer {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly body: Buffer;
}

export function exchange({ method, url, headers, body }: HttpRequest, idle_ms: number): Promise<HttpAnswer> {
  return new Promise((resolve, reject) => {
    const options = { method, headers, timeout: idle_ms };
    const outgoing = (url.startsWith('https:') ? secureRequest : plainRequest)(url, options, (incoming) => {
      buffer(incoming).then(
        (bytes) => resolve({ status: incoming.statusCode ?? 0, headers: incoming.headers, body: bytes }),
        reject,
      );
    });
    outgoing.on('timeout', () => {
      reject(Object.assign(new Error(`silent for ${Math.round(idle_ms / 1_000)} s`), { name: 'TimeoutError' }));
      outgoing.destroy();
    });
    outgoing.on('error', reject).end(body);
  });
}

/** Of the first element of that name. */
export function textOf(xml: string, name: string): string | undefined {
  return new RegExp(`<${name}>([^<]*)<`)
    .exec(xml)?.[1]
    ?.replace(/&(#?)(\w+);/g, (_entity, isNumber: string, word: string) =>
      isNumber ? characterOf(Number(`0${word}`)) : (ENTITIES[word] ?? ''),
    );
}

function characterOf(point: number): string {
  return Number.isInteger(point) && point <= CODE_POINT_MAX ? String.fromCodePoint(point) : '';
}
