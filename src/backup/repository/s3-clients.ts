/**
 * AWS's clients for S3 and STS, with every setting named. For each setting that is left out, a client would read the environment and
 * `~/.aws`, and for some it would ask the metadata address (s3-keys.test.ts). Import this file at the first request: it takes
 * 25 MB of memory, and nodes only check the options of a target.
 */
import { Agent as PlainAgent } from 'node:http';
import { Agent as SecureAgent } from 'node:https';
import { S3 } from '@aws-sdk/client-s3';
import { STS } from '@aws-sdk/client-sts';
import { NodeHttpHandler } from '@smithy/node-http-handler';
import { FolkmootError } from '../../base/errors.ts';
import type { S3Keys } from './types.ts';

const UNUSED_CONNECTION_MS = 5_000;

const SETTINGS = {
  defaultsMode: 'standard',
  // Only for the rules that find AWS's own endpoints, which are not used. They refuse some regions of other servers.
  region: 'us-east-1',
  useDualstackEndpoint: false,
  useFipsEndpoint: false,
  authSchemePreference: ['sigv4'],
  sigv4aSigningRegionSet: ['*'],
  disableClockSkewCorrection: false,
  userAgentAppId: 'folkmoot',
  // s3-requests.ts repeats, since the clients would neither renew keys nor repeat a download that breaks off.
  retryMode: 'standard',
  maxAttempts: 1,
} satisfies ConstructorParameters<typeof STS>[0];

/** Pools of connections. They use the proxy of `HTTP_PROXY` or `HTTPS_PROXY`, unless `NO_PROXY` names the server. */
export interface Agents {
  readonly httpAgent: PlainAgent;
  readonly httpsAgent: SecureAgent;
}

export function newAgents(): Agents {
  const options = { keepAlive: true, timeout: UNUSED_CONNECTION_MS, proxyEnv: process.env };
  try {
    return { httpAgent: new PlainAgent(options), httpsAgent: new SecureAgent(options) };
  } catch {
    // The error of Node.js quotes the URL, which may have a password.
    const text = 'HTTP_PROXY or HTTPS_PROXY is not the URL of a proxy';
    throw new FolkmootError('OPTION_INVALID', text, 'Write http://HOST:PORT, or unset the variable.');
  }
}

/** `url` is the bucket's. `skew_ms` is how far the server's clock is ahead; the client corrects it by each answer. */
export function s3Client(url: string, region: string, keys: S3Keys, skew_ms: number, agents: Agents): S3 {
  const authSchemes = [
    { name: 'sigv4', signingName: 's3', signingRegion: region, disableDoubleEncoding: true, properties: {} },
  ];
  const client = new S3({
    ...SETTINGS,
    endpoint: url,
    // AWS's rules would overrule --s3-virtual-hosted for some names of buckets.
    endpointProvider: () => ({ url: new URL(url), properties: { authSchemes } }),
    credentials: {
      accessKeyId: keys.accessKey,
      secretAccessKey: keys.secretKey,
      ...(keys.sessionToken && { sessionToken: keys.sessionToken }),
    },
    systemClockOffset: skew_ms,
    requestHandler: handlerOf(agents),
    useArnRegion: false,
    disableS3ExpressSessionAuth: true,
    // Other servers refuse or mishandle AWS's newer checksums, `Expect: 100-continue`, and the parameter `x-id`.
    requestChecksumCalculation: 'WHEN_REQUIRED',
    responseChecksumValidation: 'WHEN_REQUIRED',
    expectContinueHeader: false,
  });
  client.middlewareStack.add(
    (next) => (args) => {
      delete (args.request as { query: Record<string, unknown> }).query['x-id'];
      return next(args);
    },
    { step: 'build' },
  );
  client.middlewareStack.add(
    (next, { commandName }) =>
      async (args) => {
        const result = await next(args);
        const { headers } = result.response as { headers: Record<string, string | undefined> };
        if (commandName !== 'PutObjectCommand' || !isWebPage(headers)) return result;
        throw Object.assign(new Error('a web page'), { $response: result.response });
      },
    { step: 'build' },
  );
  return client;
}

/** As from a proxy whose server is away, which the client would take for a confirmation. A missing ETag alone may have been stripped. */
function isWebPage(headers: Record<string, string | undefined>): boolean {
  return headers['etag'] === undefined && /^text\/html\b/i.test(headers['content-type'] ?? '');
}

/** For the exchange of a web identity, which is not signed. */
export function stsClient(endpoint: string): STS {
  const client = new STS({
    ...SETTINGS,
    endpoint,
    credentials: { accessKeyId: '', secretAccessKey: '' },
    requestHandler: handlerOf(newAgents()),
  });
  client.middlewareStack.add(
    (next) => (args) => {
      // The client would add a slash to the path.
      (args.request as { path: string }).path = new URL(endpoint).pathname;
      return next(args);
    },
    { step: 'build' },
  );
  return client;
}

/** A call's `requestTimeout` limits silence here, and not the whole request, so that a slow line still carries a large object. */
function handlerOf(agents: Agents): Pick<NodeHttpHandler, 'handle'> {
  return {
    handle: (request, { requestTimeout = 0 } = {}) =>
      new NodeHttpHandler({ ...agents, connectionTimeout: requestTimeout, socketTimeout: requestTimeout }).handle(
        request,
      ),
  };
}
