import { spawn, spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { Agent, createServer, request } from 'node:http';
import { type AddressInfo, connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { hasS3, RCLONE } from '../../../test/support/probes.ts';
import { needs } from '../../../test/support/programs.ts';
import { verifyChain } from '../verify.ts';
import { objectsOf, openRepository } from './repository.ts';
import { keptChains, parseRetention } from './retention.ts';
import type { RepositoryOptions, S3Options, Seal } from './types.ts';

const KEYS = { region: 'us-east-1', accessKey: 'tester', secretKey: 'only-for-this-test' };
const root = mkdtempSync(join(tmpdir(), 'folkmoot-repository-'));
afterAll(() => rmSync(root, { recursive: true }));

const newFolder = (): string => mkdtempSync(join(root, 'target-'));

function refuses(work: Promise<unknown>, code: string, text: string): Promise<void> {
  return expect(work).rejects.toMatchObject({ code, message: expect.stringContaining(text) });
}

/** One chain for each list of times, with an object for each seal. */
async function filled(options: RepositoryOptions, ...chains: number[][]) {
  const repository = await openRepository(options, { create: true });
  const writer = await repository.openWriter('one');
  onTestFinished(() => writer.close());
  for (const times of chains) {
    const chain = writer.newChain(times[0] ?? 0);
    let parent: Seal | null = null;
    for (const time_ms of times) {
      const objects = [await repository.put(chain, 'text', Buffer.from(`secret ${time_ms}`))];
      parent = await writer.commit({ chain, parent, time_ms, pause_ms: 0, parts: { text: { objects, detail: null } } });
    }
  }
  return { repository, writer };
}

async function textsAt(options: RepositoryOptions, time_ms?: number): Promise<string[]> {
  const repository = await openRepository(options);
  const lineage = await repository.lineage(await repository.findSeal(time_ms));
  await repository.checkPresent(lineage);
  return Promise.all(lineage.flatMap(objectsOf).map(async (object) => String(await repository.get(object))));
}

async function keepsAndPrunes(options: RepositoryOptions): Promise<void> {
  await refuses(openRepository(options), 'NOT_FOUND', 'no complete backup');
  const { repository, writer } = await filled(options, [10, 20, 30], [40, 50]);
  expect(await textsAt(options, 29)).toEqual(['secret 10', 'secret 20']);
  const [oldest = '', ...others] = await repository.chains();
  expect(others).toHaveLength(1);
  expect(await repository.sealsFrom(oldest, 2, 1)).toMatchObject([{ time_ms: 20 }]);
  expect(await repository.sealsFrom(oldest, 2, 9)).toMatchObject([{ time_ms: 20 }, { time_ms: 30 }]);
  const [abandoned, begun] = [writer.newChain(35), writer.newChain(60)];
  await repository.put(abandoned, 'text', Buffer.from('x'));
  const large = await repository.put(begun, 'text', Buffer.alloc(9_000_000, 'ab'));
  expect(large.storedBytes).toBeLessThan(100_000);
  await writer.saveProgress(begun, [large]);
  expect(await writer.prune(parseRetention('within=0,last=1'))).toHaveLength(1);
  expect(await writer.loadProgress()).toMatchObject({ chain: begun, progress: [large] });
  expect(await repository.get(large)).toHaveLength(large.bytes);
  expect(await textsAt(options)).toEqual(['secret 40', 'secret 50']);
  await refuses(textsAt(options, 29), 'NOT_FOUND', '1970-01-01T00:00:00.040Z');
  for (const chain of [abandoned, begun]) await repository.put(chain, 'text', Buffer.from('of a failed attempt'));
  await writer.removeUnsealed([large]);
  expect([await repository.storedBytes(abandoned), await repository.storedBytes(begun)]).toEqual([
    0,
    large.storedBytes,
  ]);
  expect(await textsAt(options)).toEqual(['secret 40', 'secret 50']);
}

describe('a folder', () => {
  test('keeps moments and prunes whole chains, but no files of others', async () => {
    const target = newFolder();
    mkdirSync(join(target, 'data/mine'), { recursive: true });
    writeFileSync(join(target, 'data/mine/file'), '');
    await keepsAndPrunes({ target });
    expect(readdirSync(join(target, 'data/mine'))).toEqual(['file']);
  });

  test('a stray file among the chains is passed over', async () => {
    const target = newFolder();
    await filled({ target }, [10]);
    writeFileSync(join(target, 'seals/README'), '');
    expect(await textsAt({ target })).toEqual(['secret 10']);
  });

  test('any changed byte and any missing file is named, and earlier moments stay', async () => {
    const target = newFolder();
    const { repository } = await filled({ target }, [10, 20, 30]);
    const seal = await repository.readSeal(await repository.findSeal(20));
    for (const { name } of [seal, ...objectsOf(seal)]) {
      const path = join(target, name);
      const good = readFileSync(path);
      const flipped = [0, 4, 5, 9, good.length - 1].map((at) => good.map((byte, i) => (i === at ? byte ^ 2 : byte)));
      for (const bad of [...flipped, good.subarray(0, 20), '', null]) {
        if (bad === null) rmSync(path);
        else writeFileSync(path, bad);
        await refuses(textsAt({ target }), 'BACKUP_DAMAGED', name);
      }
      expect(await textsAt({ target }, 10)).toEqual(['secret 10']);
      writeFileSync(path, good);
    }
  });

  test('a passphrase that is wrong, missing or needless is refused', async () => {
    const [target, plain] = [newFolder(), newFolder()];
    await filled({ target, passphrase: 'right' }, [10]);
    await filled({ target: plain }, [10]);
    expect([target, plain].map((folder) => spawnSync('grep', ['-rq', 'secret', folder]).status)).toEqual([1, 0]);
    await refuses(openRepository({ target, passphrase: 'wrong' }), 'BACKUP_WRONG_KEY', 'does not open');
    await refuses(openRepository({ target }), 'BACKUP_WRONG_KEY', 'are encrypted');
    await refuses(openRepository({ target: plain, passphrase: 'right' }), 'BACKUP_WRONG_KEY', 'not encrypted');
    rmSync(join(target, 'folkmoot-backup.json'));
    expect(await textsAt({ target, passphrase: 'right' })).toEqual(['secret 10']);
  });

  test.each([
    [2, 1],
    [3, 2],
    [4, 3],
  ])('a seal of cluster version %i has format %i', async (clusterVersion, format) => {
    const target = newFolder();
    const repository = await openRepository({ target }, { create: true });
    const writer = await repository.openWriter('one');
    const parts = { sql: { objects: [], detail: null } };
    const seal = await writer.commit({ chain: 'chain', parent: null, time_ms: 1, pause_ms: 0, clusterVersion, parts });
    await writer.close();
    expect(readFileSync(join(target, seal.name))[4]).toBe(format);
    expect(await repository.readSeal(seal)).toEqual(seal);
  });

  test('what is compressed already is stored as it is, but never without its encryption', async () => {
    const content = Buffer.from('secret '.repeat(1_000));
    for (const passphrase of [undefined, 'open sesame']) {
      const location = newFolder();
      const repository = await openRepository({ target: location, passphrase }, { create: true });
      const object = await repository.put('chain', 'blocks', content, true);
      expect(object.storedBytes).toBeGreaterThan(content.length);
      expect(readFileSync(join(location, object.name)).includes('secret')).toBe(passphrase === undefined);
      expect(await repository.get(object)).toEqual(content);
    }
  });

  test('a newer format, and a file in place of the folder, are refused', async () => {
    const target = newFolder();
    writeFileSync(join(target, 'folkmoot-backup.json'), '{"format": 5}');
    await refuses(openRepository({ target }, { create: true }), 'BACKUP_TOO_NEW', 'format 5');
    await refuses(openRepository({ target: join(target, 'folkmoot-backup.json') }), 'BACKUP_TARGET_REFUSED', 'ENOTDIR');
  });

  test('a full disk is named, and nothing half written stays', async ({ skip }) => {
    const target = newFolder();
    if (spawnSync('mount', ['-t', 'tmpfs', '-o', 'size=1m', 'tmpfs', target]).status !== 0) skip('needs to mount');
    onTestFinished(() => void spawnSync('umount', ['-l', target]));
    const { repository } = await filled({ target }, [10]);
    await refuses(repository.put('next', 'text', randomBytes(2_000_000)), 'BACKUP_TARGET_FULL', 'is full');
    expect(await repository.storedBytes('next')).toBe(0);
  });

  test('a full backup that has lost an object gets no seal, and is not resumed', async () => {
    const target = newFolder();
    const { repository, writer } = await filled({ target }, [10]);
    const chain = writer.newChain(20);
    const text = { objects: [await repository.put(chain, 'text', Buffer.from('x'))], detail: null };
    await writer.saveProgress(chain, text);
    rmSync(join(target, 'data', chain), { recursive: true });
    const full = { chain, parent: null, time_ms: 20, pause_ms: 0, parts: { text } };
    await refuses(writer.commit(full), 'BACKUP_DAMAGED', 'is missing');
    expect(await writer.loadProgress()).toBeNull();
    expect(await textsAt({ target })).toEqual(['secret 10']);
  });

  test('a damaged seal lets no other cluster in', async () => {
    const target = newFolder();
    const { repository, writer } = await filled({ target }, [10, 20]);
    await writer.close();
    writeFileSync(join(target, (await repository.findSeal()).name), '');
    await refuses(repository.openWriter('two'), 'WRONG_CLUSTER', 'another cluster');
  });

  test('the newest full backup stays, although an older chain has a later seal', async () => {
    const { repository, writer } = await filled({ target: newFolder() }, [10], [20]);
    const parent = await repository.findSeal(10);
    await writer.commit({ chain: parent.chain, parent, time_ms: 30, pause_ms: 0, parts: {} });
    expect(await writer.prune(parseRetention('within=0,last=0'))).toEqual([]);
  });

  test('keeps a chain while it is being restored', async () => {
    const { repository, writer } = await filled({ target: newFolder() }, [10], [20]);
    const { chain } = await repository.findSeal(10);
    const prune = () => writer.prune(parseRetention('within=0,last=1'));
    expect(await repository.whileReading(chain, prune)).toEqual([]);
    expect(await prune()).toEqual([chain]);
  });

  test('keeps the chain of a restore that has failed, until its claim runs out', async () => {
    const { repository, writer } = await filled({ target: newFolder() }, [10], [20]);
    const { chain } = await repository.findSeal(10);
    const prune = () => writer.prune(parseRetention('within=0,last=1'));
    await expect(repository.whileReading(chain, () => Promise.reject(new Error('stopped')))).rejects.toThrow('stopped');
    expect(await prune()).toEqual([]);
    vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + 900_000 });
    onTestFinished(() => void vi.useRealTimers());
    expect(await prune()).toEqual([chain]);
  });

  test('has a folder for claims that the writer has made, and that stays', async () => {
    const target = newFolder();
    const { repository } = await filled({ target }, [10]);
    expect(readdirSync(target)).toContain('readers');
    await repository.whileReading('chain', () => Promise.resolve());
    expect(readdirSync(target)).toContain('readers');
  });

  test('deletes nothing, and warns, when the claims cannot be listed', async () => {
    const target = newFolder();
    const { writer } = await filled({ target }, [10], [20]);
    rmSync(join(target, 'readers'), { recursive: true, force: true });
    writeFileSync(join(target, 'readers'), '');
    const warnings: string[] = [];
    expect(await writer.prune(parseRetention('within=0,last=1'), (text) => warnings.push(text))).toEqual([]);
    expect(warnings).toEqual([expect.stringContaining('readers')]);
  });

  test('keeps a chain while it is being verified', async () => {
    const { repository, writer } = await filled({ target: newFolder() }, [10], [20]);
    const readSeal = async (): Promise<Seal> => {
      throw new Error(`pruned ${(await writer.prune(parseRetention('within=0,last=1'))).length}`);
    };
    const verdict = verifyChain({ ...repository, readSeal }, [await repository.findSeal(10)], () => undefined);
    await expect(verdict).rejects.toThrow('pruned 0');
  });

  test('has one writer, of one cluster', async () => {
    const target = newFolder();
    const { repository, writer } = await filled({ target }, [10]);
    await refuses(repository.openWriter('one'), 'BACKUP_IN_USE', `process ${process.pid}`);
    await refuses(repository.openWriter('two'), 'WRONG_CLUSTER', 'another cluster');
    await writer.close();
    await filled({ target });
    await refuses(writer.prune(parseRetention('last=1')), 'BACKUP_IN_USE', 'another backup');
    const parent = await repository.findSeal();
    await refuses(writer.commit({ ...parent, parent, pause_ms: 0, parts: {} }), 'BACKUP_IN_USE', 'another backup');
  });
});

describe.skipIf(!hasS3())(`a bucket${needs(hasS3(), 'rclone 1.65 or newer')}`, () => {
  const folder = newFolder();
  let s3: S3Options;
  beforeAll(async () => {
    mkdirSync(join(folder, 'backups'));
    mkdirSync(join(folder, 'many/seals/chain'), { recursive: true });
    for (let n = 1; n <= 1_100; n++) writeFileSync(join(folder, `many/seals/chain/${n}-${n}-0`), 'x');
    writeFileSync(join(folder, 'many/folkmoot-backup.json'), '{"format": 1}');
    const flags = ['--addr=127.0.0.1:0', `--auth-key=${KEYS.accessKey},${KEYS.secretKey}`, '--config='];
    const server = spawn(RCLONE, ['serve', 's3', folder, ...flags], { stdio: ['ignore', 'ignore', 'pipe'] });
    let said = '';
    server.stderr.on('data', (text) => (said += text));
    s3 = { ...KEYS, endpoint: await vi.waitUntil(() => /http:\/\/127\.0\.0\.1:\d+\//.exec(said)?.[0], 100_000) };
    return () => void server.kill('SIGKILL');
  });

  test('keeps moments and prunes whole chains', () => keepsAndPrunes({ target: 's3://backups/a b/c/', s3 }));

  test('rides out a server that is busy for seconds, drops a request, leaves one unanswered and says 404 without reason', async () => {
    const trouble = ['', 'busy', 'busy', 'busy', 'busy', '', 'drop', '', 'silent', 'lost', '', 'lost', '', 'lost'];
    const tokens = new Set<unknown>();
    const proxy = createServer((incoming, response) => {
      const { method, url, headers } = incoming;
      tokens.add(headers['x-amz-security-token']);
      const fault = trouble.shift();
      if (fault === 'busy') response.writeHead(503).end('<Error><Code>SlowDown</Code></Error>');
      else if (fault === 'lost') response.writeHead(404).end('404 page not found');
      else if (fault === 'drop') incoming.socket.destroy();
      else if (fault !== 'silent') {
        incoming.pipe(
          request(s3.endpoint, { method, path: url, headers }, (answer) =>
            answer.pipe(response.writeHead(answer.statusCode ?? 500, answer.headers)),
          ),
        );
      }
    });
    await once(proxy.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => void proxy.close());
    const endpoint = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
    const target = "s3://backups/tom & jerry's";
    await filled({ target, s3: { ...s3, endpoint, sessionToken: 'temporary' } }, [10, 20]);
    expect([await textsAt({ target, s3 }), trouble, [...tokens]]).toEqual([
      ['secret 10', 'secret 20'],
      [],
      ['temporary'],
    ]);
  });

  test('is addressed by its host name, with a signature that the server accepts', async () => {
    const flags = ['--addr=127.0.0.1:0', `--auth-key=${KEYS.accessKey},${KEYS.secretKey}`, '--config='];
    const server = spawn(RCLONE, ['serve', 's3', folder, '--force-path-style=false', ...flags], {
      stdio: ['ignore', 'ignore', 'pipe'],
    });
    onTestFinished(() => void server.kill('SIGKILL'));
    let said = '';
    server.stderr.on('data', (text) => (said += text));
    const port = await vi.waitUntil(() => /http:\/\/127\.0\.0\.1:(\d+)\//.exec(said)?.[1], 100_000);
    // No resolver knows the name, so its connections are led to the server.
    const hosts = new Set<unknown>();
    const connections = vi.spyOn(Agent.prototype, 'createConnection').mockImplementation(({ host }) => {
      hosts.add(host);
      return connect(Number(port), '127.0.0.1');
    });
    onTestFinished(() => connections.mockRestore());
    const target = 's3://backups/by-host';
    const options = { target, s3: { ...KEYS, endpoint: `http://s3.test:${port}`, isVirtualHosted: true } };
    const { writer } = await filled(options, [10, 20]);
    expect([await textsAt(options), [...hosts]]).toEqual([['secret 10', 'secret 20'], ['backups.s3.test']]);
    await writer.close();
    connections.mockRestore();
    expect(readdirSync(join(folder, 'backups/by-host'))).toContain('seals');
  });

  test('lists beyond one page', async () => {
    expect(await (await openRepository({ target: 's3://many', s3 })).seals()).toHaveLength(1_100);
  });

  test('wrong keys and a missing bucket are refused', async () => {
    const wrong = { target: 's3://backups', s3: { ...s3, secretKey: 'wrong' } };
    await refuses(openRepository(wrong), 'BACKUP_TARGET_REFUSED', 'SignatureDoesNotMatch');
    await refuses(
      openRepository({ target: 's3://none', s3 }, { create: true }),
      'BACKUP_TARGET_REFUSED',
      'NoSuchBucket',
    );
  });
});

test('a server that is busy is asked again; one that is full or hangs up is named', async () => {
  const answers = [503, 507];
  const server = createServer(({ socket }, response) => {
    if (answers.length === 0) socket.destroy();
    else response.writeHead(answers.shift() as number).end();
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const s3 = { ...KEYS, endpoint: `http://127.0.0.1:${(server.address() as AddressInfo).port}` };
  await refuses(openRepository({ target: 's3://backups', s3 }), 'BACKUP_TARGET_FULL', '507');
  await refuses(openRepository({ target: 's3://backups', s3 }), 'BACKUP_TARGET_UNREACHABLE', 'does not answer');
});

test.each([
  ['last=1', '03-03T12 03-03T00 03-02T00'],
  ['within=12h', '03-03T12 03-03T00'],
  ['within=3d', '03-03T12 03-03T00 03-02T00 03-01T00 02-20T00'],
  ['within=0,last=2', '03-03T12 03-03T00'],
  ['within=0,last=0', '03-03T12'],
  ['within=0,daily=2', '03-03T12 03-02T00'],
  ['within=0,weekly=2', '03-03T12 03-01T00'],
  ['within=0,daily=1, monthly=3', '03-03T12 02-20T00 01-05T00'],
])('%s keeps %s', (rule, kept) => {
  const chains = ['01-05T00', '02-10T00', '02-20T00', '03-01T00', '03-02T00', '03-03T00', '03-03T12'];
  const seals = chains.map((chain) => ({
    name: '',
    chain,
    number: 1,
    time_ms: Date.parse(`2026-${chain}:00Z`),
    place: '',
  }));
  expect([...keptChains(seals, parseRetention(rule), Date.parse('2026-04-01'))].sort().reverse().join(' ')).toBe(kept);
});
