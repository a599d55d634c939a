import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { expect, onTestFinished, test, vi } from 'vitest';
import { failureOf } from '../schedule-notes.ts';
import { parseCredentials } from './s3-keys.ts';
import { S3Target } from './s3-target.ts';
import { ErrorAnswer } from './target.ts';

const ini = (key: string) => `[default]\naws_access_key_id = ${key}\naws_secret_access_key = s\n`;

function stsAnswer(credentials: string): string {
  const result = `<AssumeRoleWithWebIdentityResult><Credentials>${credentials}</Credentials></AssumeRoleWithWebIdentityResult>`;
  return `<AssumeRoleWithWebIdentityResponse>${result}</AssumeRoleWithWebIdentityResponse>`;
}

/** Its bucket answers with the access key of the request, and its STS gives the token as that key. */
async function rig(kind: 'file' | 'role') {
  const folder = mkdtempSync(join(tmpdir(), 'folkmoot-keys-'));
  const file = join(folder, 'keys');
  const state = { bad: 'hush', onRefusal: () => {}, forms: [] as object[], paths: [] as unknown[] };
  const server = createServer(async (request, response) => {
    state.paths.push(request.url?.split('?')[0]);
    const form = Object.fromEntries(new URLSearchParams(await text(request)));
    const key = form['WebIdentityToken'] ?? /Credential=(\w+)/.exec(request.headers.authorization ?? '')?.[1];
    if (key === state.bad) {
      state.onRefusal();
      const error = `<Error><Code>ExpiredToken</Code><Message>${key}</Message></Error>`;
      return response.writeHead(400).end(request.method === 'POST' ? `<ErrorResponse>${error}</ErrorResponse>` : error);
    }
    if (request.method !== 'POST') return response.end(key);
    state.forms.push({ ...form, url: request.url });
    const expiration = `<Expiration>${new Date(Date.now() + 900_000).toISOString()}</Expiration>`;
    return response.end(
      stsAnswer(`<AccessKeyId>${key}</AccessKeyId><SecretAccessKey>s</SecretAccessKey>${expiration}`),
    );
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => {
    server.close();
    rmSync(folder, { recursive: true });
  });
  const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const access =
    kind === 'file' ? { credentialsFile: file } : { tokenFile: file, roleArn: 'arn:r', stsEndpoint: `${endpoint}/sts` };
  const bucket = new S3Target('s3://b', { endpoint, region: 'r', ...access });
  const save = (content: string | Buffer) => writeFileSync(file, content);
  return { state, folder, endpoint, bucket, save, usedKey: () => bucket.read('k').then(String) };
}

test.each([
  '# mine\r\n[other]\r\naws_access_key_id=x\r\n[ default ] ; this\r\n AWS_ACCESS_KEY_ID = a # new\r\naws_secret_access_key="b/+="',
  '[profile only]\naws_access_key_id: a\naws_secret_access_key\t=\tb/+=\naws_session_token =\n',
  'aws_access_key_id=a\naws_secret_access_key=b/+=',
])('a credentials file is read as people save it: %j', (content) => {
  expect(parseCredentials(content)).toEqual({ accessKey: 'a', secretKey: 'b/+=' });
});

test('keys follow their file, and no request fails while that is half written', async () => {
  const { state, save, usedKey } = await rig('file');
  save(Buffer.from(`\ufeff${ini('one')}`, 'utf16le'));
  expect(await usedKey()).toBe('one');
  save(ini('two').slice(0, 40));
  expect(await usedKey()).toBe('one');
  save(ini('two'));
  expect(await usedKey()).toBe('two');
  Object.assign(state, { bad: 'two', onRefusal: () => save(ini('three')) });
  expect(await usedKey()).toBe('three');
});

test('a role is assumed once, and again with the newest token before expiry and after a refusal', async () => {
  const { state, save, usedKey } = await rig('role');
  save('one\n');
  expect(await Promise.all([usedKey(), usedKey()])).toEqual(['one', 'one']);
  expect(state.forms).toMatchObject([{ Action: 'AssumeRoleWithWebIdentity', RoleArn: 'arn:r', url: '/sts' }]);
  save('two');
  const clock = vi.spyOn(performance, 'now').mockReturnValue(performance.now() + 500_000);
  expect(await usedKey().finally(() => clock.mockRestore())).toBe('one');
  await expect.poll(usedKey, { timeout: 10_000 }).toBe('two');
  save('three');
  state.bad = 'two';
  expect(await usedKey()).toBe('three');
});

test('no variable or file of AWS is read, and the metadata address that they name gets no request', async () => {
  const { state, folder, endpoint, bucket, save, usedKey } = await rig('role');
  const config = join(folder, 'config');
  writeFileSync(
    config,
    `[default]\ndefaults_mode = auto\nendpoint_url = ${endpoint}/unasked\nuse_fips_endpoint = true\n`,
  );
  const environment = process.env;
  const variables = {
    ...environment,
    AWS_CONFIG_FILE: config,
    AWS_SHARED_CREDENTIALS_FILE: config,
    AWS_EC2_METADATA_SERVICE_ENDPOINT: `${endpoint}/unasked`,
  };
  // The clients look for each setting and for the name of each file in a variable first, so this also sees the settings of later releases.
  const read = new Set<string>();
  process.env = new Proxy(variables, {
    get: (all, name) => {
      read.add(String(name));
      return Reflect.get(all, name);
    },
  });
  onTestFinished(() => {
    process.env = environment;
  });
  save('one');
  expect(await usedKey()).toBe('one');
  await bucket.write('k', Buffer.from('x'));
  await bucket.remove('k');
  await expect(bucket.list('folder')).rejects.toBeInstanceOf(ErrorAnswer);
  expect(state.paths).toEqual(['/sts', '/b/k', '/b/k', '/b/k', '/b/']);
  // Those left out name a trace, silence a warning, or give a default for a timeout that we set.
  expect(
    [...read].filter((name) => /^AWS_(?!LAMBDA_|SDK_JS_NODE_VERSION|ENABLE_DEFAULT_SOCKET_TIMEOUT)/.test(name)),
  ).toEqual([]);
});

test('a token that is refused is not repeated in the failure', async () => {
  const { save, usedKey } = await rig('role');
  save('hush');
  const error: unknown = await usedKey().catch((thrown) => thrown);
  // A promotion waits a minute for such errors.
  expect(error).toBeInstanceOf(ErrorAnswer);
  const failure = JSON.stringify(failureOf(error));
  expect(failure).toContain('400 ExpiredToken');
  expect(failure).not.toContain('hush');
});
