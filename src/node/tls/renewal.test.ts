import { X509Certificate } from 'node:crypto';
import { cpSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { silentLogger } from '../../base/log.ts';
import { ManualClock } from '../../cluster/transport/world.test-support.ts';
import { CertificateFiles } from './certificate-files.ts';
import { makeCertificates } from './make-certificates.ts';
import { TlsNetwork } from './peer-network.ts';

const DAY_MS = 86_400_000;
let folder: string;
beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), 'folkmoot-tls-'));
  await makeCertificates({ folder, hosts: ['a', 'b'], days: 90 });
});
afterEach(() => {
  vi.useRealTimers();
  rmSync(folder, { recursive: true });
});

const filesOf = (name: string): CertificateFiles => new CertificateFiles(join(folder, name), silentLogger);

test('a revoked certificate loses its connections and gets no more; a new one of the same host does', async () => {
  cpSync(join(folder, 'b'), join(folder, 'lost'), { recursive: true });
  const [clock, files] = [new ManualClock(), filesOf('a')];
  let { seal } = files;
  files.watch(clock, (told) => {
    seal = told;
  });
  const listener = await new TlsNetwork(files).listen('127.0.0.1', 0, (connection) =>
    connection.write(Buffer.from('welcome')),
  );
  onTestFinished(() => void listener.close());
  const dial = (name: string): (() => Promise<string>) => {
    const connection = new TlsNetwork(filesOf(name)).connect('127.0.0.1', listener.port);
    onTestFinished(() => connection.destroy());
    return () =>
      new Promise((resolve) => {
        connection.onData = (chunk) => resolve(String(chunk));
        connection.onClose = () => resolve('closed');
      });
  };
  const next = dial('lost');
  expect(await next()).toBe('welcome');
  const oldKey = files.seal.key;

  await expect(makeCertificates({ folder, hosts: ['a'], days: 90, revoke: ['c'] })).rejects.toThrow('to revoke');
  await makeCertificates({ folder, hosts: ['a', 'b'], days: 90, revoke: ['b'] });
  const end = next();
  clock.advance(2_000);
  expect(await end).toBe('closed');
  expect(await dial('lost')()).toBe('closed');
  expect(await dial('b')()).toBe('welcome');

  expect(seal).toMatchObject({ key: filesOf('b').seal.key, earlierKeys: [oldKey] });
  clock.advance(3_602_000);
  expect(seal.earlierKeys).toEqual([]);
});

test('a network reads its key once for all that it dials, and again when it is renewed', async () => {
  const [clock, files] = [new ManualClock(), filesOf('b')];
  files.watch(clock, () => undefined);
  const network = new TlsNetwork(files);
  const greeting = async () => {
    const listener = await new TlsNetwork(filesOf('a')).listen('127.0.0.1', 0, (connection) =>
      connection.write(Buffer.from('welcome')),
    );
    const connection = network.connect('127.0.0.1', listener.port);
    const heard = await new Promise((resolve) => Object.assign(connection, { onData: resolve, onClose: resolve }));
    connection.destroy();
    await listener.close();
    return String(heard);
  };
  const { key } = files.current;
  const reads = vi.spyOn(files.current, 'key', 'get').mockReturnValue(key);
  expect([await greeting(), await greeting()]).toEqual(['welcome', 'welcome']);
  expect(reads).toHaveBeenCalledOnce();

  await makeCertificates({ folder, hosts: ['a', 'b'], days: 90, revoke: ['b'] });
  expect(await greeting()).not.toBe('welcome');
  clock.advance(2_000);
  expect(await greeting()).toBe('welcome');
});

test('an authority near its end is prolonged, and nodes that have the old one trust the new certificates', async () => {
  const old = new X509Certificate(new CertificateFiles(join(folder, 'a'), silentLogger).current.ca);
  vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + 3_640 * DAY_MS });
  await makeCertificates({ folder, hosts: ['a'], days: 90 });
  const { certificate, expires } = new CertificateFiles(join(folder, 'a'), silentLogger).current;
  expect(Math.round((expires.getTime() - Date.now()) / DAY_MS)).toBe(90);
  const renewed = new X509Certificate(certificate);
  expect(renewed.checkIssued(old) && renewed.verify(old.publicKey)).toBe(true);
});
