/** Answers that AWS's own clients outlast, from servers on loopback. */
import dns from 'node:dns';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { expect, onTestFinished, test, vi } from 'vitest';
import { failureOf } from '../schedule-notes.ts';
import { keySourceOf } from './s3-keys.ts';
import { S3Target } from './s3-target.ts';
import { ErrorAnswer } from './target.ts';
import type { S3Options } from './types.ts';

const KEYS = { accessKey: 'tester', secretKey: 'for-this-test' };
const BYTES = Buffer.from('x');

/** It answers "ok" unless `refuse` has answered. */
async function serve(refuse: (request: IncomingMessage, response: ServerResponse) => unknown = () => undefined) {
  const requests: IncomingMessage[] = [];
  const server = createServer((request, response) => {
    requests.push(request.resume());
    refuse(request, response);
    if (!response.headersSent) response.end('ok');
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const target = (more: Partial<S3Options> = {}, access: object = KEYS) =>
    new S3Target('s3://backups/shop', { endpoint, region: 'us-east-1', ...access, ...more } as S3Options);
  return { server, endpoint, requests, target };
}

function error(code: string, more = ''): string {
  return `<Error><Code>${code}</Code>${more}</Error>`;
}

test.each([
  [400, 'ThrottlingException'],
  [400, 'KMS.ThrottlingException'],
  [403, 'RequestLimitExceeded'],
  [403, 'RequestTimeTooSkewed'],
  [307, 'TemporaryRedirect'],
  [409, 'OperationAborted'],
])('one answer %i %s is outlasted', async (status, code) => {
  const { requests, target } = await serve(
    (_, response) => requests.length === 1 && response.writeHead(status).end(error(code)),
  );
  await target().write('file', BYTES);
  expect(requests).toHaveLength(2);
});

test.each(['RequestTimeTooSkewed', 'SignatureDoesNotMatch'])(
  "after %s, requests have the server's time",
  async (code) => {
    const { requests, target } = await serve(({ headers }, response) => {
      response.setHeader('date', 'Sat, 03 Feb 2001 04:05:06 GMT');
      if (!String(headers['x-amz-date']).startsWith('20010203')) response.writeHead(403).end(error(code));
    });
    const bucket = target();
    await Promise.all([bucket.write('a', BYTES), bucket.write('b', BYTES)]);
    requests.length = 0;
    await bucket.read('a');
    expect(requests).toHaveLength(1);
  },
);

test.each([
  [301, error('PermanentRedirect'), { 'x-amz-bucket-region': 'eu-north-1' }],
  [400, error('AuthorizationHeaderMalformed', '<Region>eu-north-1</Region>'), {}],
])('the region that an answer %i names is signed for', async (status, body, named) => {
  const { target } = await serve(
    ({ headers }, response) =>
      headers.authorization?.includes('/eu-north-1/') || response.writeHead(status, named).end(body),
  );
  expect(String(await target().read('file'))).toBe('ok');
});

test('a server that a redirect points to is named, and gets no request', async () => {
  const other = await serve();
  const statuses = [307, 301];
  const { target } = await serve((_, response) =>
    response.writeHead(statuses.shift() ?? 500, { location: `${other.endpoint}/a?hush` }).end(),
  );
  await expect(target().write('file', BYTES)).rejects.toMatchObject({
    code: 'BACKUP_TARGET_REFUSED',
    message: expect.stringContaining(`301 (It points to ${other.endpoint}.)`),
    cure: expect.stringContaining('--s3-endpoint'),
  });
  expect(other.requests).toEqual([]);
});

test("a code with a dot and the server's message are shown, as one line without keys", async () => {
  const message = `<Message>Key &apos;k&apos;\n\u001b[2J&#x202e; is off for tester ${'.'.repeat(9_000)}</Message>`;
  const { target } = await serve((_, response) => response.writeHead(400).end(error('KMS.DisabledException', message)));
  await expect(target().write('file', BYTES)).rejects.toMatchObject({
    code: 'BACKUP_TARGET_REFUSED',
    message: expect.stringMatching(/400 KMS\.DisabledException \(Key 'k' \[2J is off for \*\*\* \.{1,300}\)$/),
    cure: expect.stringContaining('--s3-kms-key'),
  });
});

test('the headers for encryption are signed, and sent only with what is stored', async () => {
  const { requests, target } = await serve();
  const bucket = target({ encryption: { method: 'aws:kms', kmsKey: 'alias/backups' } });
  await bucket.write('empty', Buffer.alloc(0));
  await bucket.read('empty');
  expect(requests[0]?.headers).toMatchObject({
    'x-amz-server-side-encryption': 'aws:kms',
    'x-amz-server-side-encryption-aws-kms-key-id': 'alias/backups',
    authorization: expect.stringContaining('x-amz-server-side-encryption;x-amz-server-side-encryption-aws-kms-key-id'),
  });
  expect(JSON.stringify(requests[1]?.headers)).not.toContain('encryption');
});

test('an endpoint may have a path', async () => {
  const { endpoint, requests, target } = await serve();
  await target({ endpoint: `${endpoint}/storage/v1/s3/` }).read('file');
  expect(requests.map(({ url }) => url)).toEqual(['/storage/v1/s3/backups/shop/file']);
});

test.each([
  [501, 'NotImplemented', 'KMS is not configured', '--s3-encryption'],
  [404, 'kms:KeyNotFound', 'no such key', '--s3-kms-key'],
  [400, 'InvalidArgument', 'The encryption method is not supported', '--s3-encryption'],
  [400, 'MaxVersionsExceeded', 'too many versions', 'noncurrent versions'],
])('the lasting refusal %i %s is not repeated, and has its own cure', async (status, code, words, cure) => {
  const { requests, target } = await serve(
    (_, response) =>
      requests.length === 1 && response.writeHead(status).end(error(code, `<Message>${words}</Message>`)),
  );
  await expect(target({ encryption: { method: 'aws:kms' } }).write('file', BYTES)).rejects.toMatchObject({
    code: 'BACKUP_TARGET_REFUSED',
    message: expect.stringContaining(`${status} ${code} (${words})`),
    cure: expect.stringContaining(cure),
  });
});

test('a request that keeps failing is reported while it is repeated', async () => {
  const said: string[] = [];
  const { target } = await serve((_, response) => said.length === 0 && response.writeHead(503).end(error('SlowDown')));
  await target({ onRepeat: (line) => said.push(line) }).write('file', BYTES);
  expect(said).toEqual([expect.stringMatching(/answers 503 SlowDown; trying again$/)]);
}, 20_000);

test('a name whose addresses all refuse the connection is reported with each reason', async () => {
  const addresses = ['127.0.0.1', '127.0.0.2'].map((address) => ({ address, family: 4 }));
  const lookup = vi
    .spyOn(dns, 'lookup')
    .mockImplementation(((_name: string, _options: object, done: (...results: unknown[]) => void) =>
      process.nextTick(done, null, addresses)) as typeof dns.lookup);
  onTestFinished(() => lookup.mockRestore());
  const { server, endpoint, target } = await serve();
  server.close();
  await expect(target({ endpoint: endpoint.replace('127.0.0.1', 'two.test') }).read('file')).rejects.toThrow(
    /\(connect ECONNREFUSED 127\.0\.0\.1:\d+; connect ECONNREFUSED 127\.0\.0\.2:\d+\)/,
  );
}, 20_000);

test('requests go through HTTP_PROXY, unless NO_PROXY names the server', async () => {
  const [proxy, { endpoint, requests, target }] = [await serve(), await serve()];
  onTestFinished(() => void vi.unstubAllEnvs());
  vi.stubEnv('HTTP_PROXY', proxy.endpoint);
  await target().read('far');
  vi.stubEnv('NO_PROXY', '127.0.0.1');
  await target().read('near');
  expect([proxy.requests.map(({ url }) => url), requests.map(({ url }) => url)]).toEqual([
    [`${endpoint}/backups/shop/far`],
    ['/backups/shop/near'],
  ]);
});

test('a proxy that is no URL is refused without its password', async () => {
  const { target } = await serve();
  onTestFinished(() => void vi.unstubAllEnvs());
  vi.stubEnv('HTTP_PROXY', 'http://me:hush@127.0.0.1:port');
  const failure = await target()
    .read('file')
    .catch((cause) => cause);
  expect(failure).toMatchObject({ code: 'OPTION_INVALID', message: expect.stringContaining('HTTP_PROXY') });
  expect(`${failure.message}${failure.cause}`).not.toContain('hush');
});

test("a request has none of AWS's additions that other servers refuse, and any region", async () => {
  const { requests, target } = await serve();
  const bucket = target({ region: 'rack_1' });
  await bucket.write('large', Buffer.alloc(3 * 1024 * 1024));
  await bucket.read('large');
  expect(requests.map(({ url }) => url)).toEqual(['/backups/shop/large', '/backups/shop/large']);
  expect(requests[0]?.headers).toMatchObject({
    authorization: expect.stringContaining('/rack_1/s3/'),
    'content-md5': expect.any(String),
    'x-amz-content-sha256': expect.stringMatching(/^[0-9a-f]{64}$/),
  });
  const names = requests.flatMap(({ headers }) => Object.keys(headers));
  expect(names.filter((name) => /checksum|trailer|expect|encoding/.test(name))).toEqual([]);
});

test.each([
  '<html>Back soon</html>',
  '',
  '<ListBucketResult><IsTruncated>false</IsTruncated><Contents><Key>shop/seals/a</Key></Contents>',
  '<ListBucketResult><IsTruncated>true</IsTruncated></ListBucketResult>',
])('%j is not taken for a short listing', async (page) => {
  const { target } = await serve((_, response) => response.end(page));
  // A promotion waits for a target that gives such answers.
  await expect(target().list('seals')).rejects.toBeInstanceOf(ErrorAnswer);
});

test("a proxy's page with status 200 does not confirm a write", async () => {
  const { requests, target } = await serve((_, response) => {
    const etag = requests.length > 1 ? { etag: '"9dd4"' } : {};
    response.writeHead(200, { 'content-type': 'text/html; charset=utf-8', ...etag }).end('<html>Back soon</html>');
  });
  await expect(target().write('file', BYTES)).rejects.toBeInstanceOf(ErrorAnswer);
  await target().write('file', BYTES);
});

test('a write that is answered with status 200 and an error is repeated', async () => {
  const { requests, target } = await serve(
    (_, response) => requests.length === 1 && response.writeHead(200).end(error('InternalError')),
  );
  await target().write('file', BYTES);
  expect(requests).toHaveLength(2);
});

test('a download that stalls is repeated', async () => {
  const { requests, target } = await serve((_, response) => {
    if (requests.length === 1) response.writeHead(200, { 'content-length': 2 }).write('o');
  });
  expect(String(await target().read('file'))).toBe('ok');
}, 20_000);

test.each([{ accessKey: 'hush\n' }, { sessionToken: 'hush\nhush' }])(
  'a key with a line break is not repeated in the failure, which every user may read: %j',
  async (keys) => {
    const { target } = await serve();
    const failure = await target(keys).read('file').catch(failureOf);
    expect(JSON.stringify(failure)).not.toContain('hush');
    expect(failure).toMatchObject({ isLasting: true, cure: expect.stringContaining('line break') });
  },
);

function keysCommand() {
  const folder = mkdtempSync(join(tmpdir(), 'folkmoot-keys-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const file = join(folder, 'the keys');
  const give = (AccessKeyId: string, more = {}) =>
    writeFileSync(
      file,
      JSON.stringify({ Version: 1, AccessKeyId, SecretAccessKey: 'hush', SessionToken: 'token', ...more }),
    );
  return { give, access: { credentialsCommand: `cat "${file}"` } };
}

test('a command gives keys once, and again after a refusal and when they have run out', async () => {
  const { give, access } = keysCommand();
  let good = 'first';
  const { requests, target } = await serve(
    ({ headers }, response) =>
      headers.authorization?.includes(`=${good}/`) || response.writeHead(400).end(error('ExpiredToken')),
  );
  const bucket = target({}, access);
  give('first');
  await bucket.read('file');
  give('second', { Expiration: new Date(Date.now() + 900_000).toISOString() });
  await bucket.read('file');
  good = 'second';
  await bucket.read('file');
  give('third');
  good = 'third';
  const clock = vi.spyOn(performance, 'now').mockReturnValue(performance.now() + 900_000);
  onTestFinished(() => clock.mockRestore());
  await bucket.read('file');
  const keys = requests.map(({ headers }) => /=(\w+)\//.exec(headers.authorization ?? '')?.[1]);
  expect(keys).toEqual(['first', 'first', 'first', 'second', 'third']);
  expect(requests[0]?.headers['x-amz-security-token']).toBe('token');
});

test.each([
  ['echo hush; echo hush >&2; exit 3', 'has ended with 3'],
  ['echo {hush', 'has not printed keys'],
  [`echo '{"Version":2,"AccessKeyId":"hush","SecretAccessKey":"hush"}'`, 'has not printed keys'],
  ['test -z "$FOLKMOOT_PASSPHRASE" && exit 4', 'has ended with 4'],
])('the failure of a command quotes neither it nor its output: %s', async (credentialsCommand, text) => {
  vi.stubEnv('FOLKMOOT_PASSPHRASE', 'hush');
  onTestFinished(() => void vi.unstubAllEnvs());
  const { requests, target } = await serve();
  const failure = await target({}, { credentialsCommand })
    .read('file')
    .catch((cause) => cause);
  expect(failure).toMatchObject({ code: 'BACKUP_TARGET_UNREACHABLE', message: expect.stringContaining(text) });
  expect([`${failure.message}${failure.cause}`.includes('hush'), requests]).toEqual([false, []]);
});

test('a command that floods is ended with all that it has started', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'folkmoot-keys-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const credentialsCommand = `(sleep 2; touch "${folder}/left") & yes hush`;
  const keys = keySourceOf({ credentialsCommand } as S3Options);
  const failure = await keys.current().catch((cause) => cause);
  await delay(3_000);
  expect(readdirSync(folder)).toEqual([]);
  expect(failure.message).toMatch(/the command has printed too much$/);
}, 20_000);

test('a command that hangs is ended with all that it has started', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'folkmoot-keys-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  vi.useFakeTimers({ toFake: ['setTimeout'] });
  onTestFinished(() => void vi.useRealTimers());
  const credentialsCommand = `(touch "${folder}/begun"; sleep 2; touch "${folder}/left") | cat`;
  const failure = keySourceOf({ credentialsCommand } as S3Options)
    .current()
    .catch((cause) => cause);
  while (readdirSync(folder).length === 0) await delay(10);
  vi.advanceTimersByTime(30_000);
  vi.useRealTimers();
  await delay(3_000);
  expect(readdirSync(folder)).toEqual(['begun']);
  expect((await failure).message).toContain('has not ended within 30 s');
}, 20_000);
