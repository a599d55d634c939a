import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { failureOf } from '../schedule-notes.ts';
import { S3Requests } from './s3-requests.ts';
import { S3Target } from './s3-target.ts';
import { ErrorAnswer } from './target.ts';

test.each([{ accessKey: 'hush\n' }, { sessionToken: 'hush\nhush' }])(
  'a key with a line break is not repeated in the failure, which every user may read: %j',
  async (keys) => {
    const server = createServer((_request, response) => response.end());
    await once(server.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => void server.close());
    const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    const options = { endpoint, region: 'us-east-1', accessKey: 'a', secretKey: 'b', ...keys };
    const requests = new S3Requests('s3://backups', 'backups', options);
    const failure = await requests.send({ method: 'GET', key: 'writer' }).catch(failureOf);
    expect(JSON.stringify(failure)).not.toContain('hush');
    expect(failure).toMatchObject({ isLasting: true, cure: expect.stringContaining('line break') });
  },
);

test("a proxy's page in place of a listing is an answer, so a promotion waits for the target", async () => {
  const server = createServer((_request, response) => response.end('<html>Back soon</html>'));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const target = new S3Target('s3://backups', { endpoint, region: 'us-east-1', accessKey: 'a', secretKey: 'b' });
  await expect(target.list('seals')).rejects.toBeInstanceOf(ErrorAnswer);
});
