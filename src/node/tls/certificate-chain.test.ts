/** Certificates as a company's authority issues them, made by openssl. */

import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { hasOpenssl } from '../../../test/support/probes.ts';
import { needs } from '../../../test/support/programs.ts';
import { silentLogger } from '../../base/log.ts';
import { CertificateFiles } from './certificate-files.ts';
import { TlsNetwork } from './peer-network.ts';

describe.skipIf(!hasOpenssl())(`a company's certificates${needs(hasOpenssl(), 'openssl')}`, () => {
  const root = mkdtempSync(join(tmpdir(), 'folkmoot-chain-'));
  afterAll(() => rmSync(root, { recursive: true }));

  function issue(name: string, issuer: string | null, days: number, uses?: string): void {
    const subject = uses === undefined ? `/CN=${name}` : `/OU=databases/OU=folkmoot-node/CN=${name}`;
    const extensions =
      uses === undefined ? [] : ['-addext', 'basicConstraints=CA:FALSE', '-addext', `extendedKeyUsage=${uses}`];
    const signer = issuer === null ? [] : ['-CA', `${issuer}.crt`, '-CAkey', `${issuer}.key`];
    const request = `req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days ${days} -keyout ${name}.key -out ${name}.crt`;
    execFileSync('openssl', [...request.split(' '), '-subj', subject, ...extensions, ...signer], {
      cwd: root,
      stdio: 'pipe',
    });
  }

  function folderWith(chain: readonly string[], roots: readonly string[]): string {
    const folder = mkdtempSync(join(root, 'node-'));
    const joined = (names: readonly string[]): string =>
      names.map((name) => readFileSync(join(root, `${name}.crt`))).join('');
    writeFileSync(join(folder, 'node.crt'), joined(chain));
    writeFileSync(join(folder, 'ca.crt'), joined(roots));
    writeFileSync(join(folder, 'node.key'), readFileSync(join(root, `${chain[0]}.key`)));
    writeFileSync(join(folder, 'peers.key'), 'ab'.repeat(32));
    return folder;
  }

  beforeAll(() => {
    issue('old-root', null, 900);
    issue('new-root', null, 900);
    issue('issuing', 'new-root', 10);
    issue('old', 'old-root', 100, 'serverAuth,clientAuth');
    issue('new', 'issuing', 100, 'serverAuth,clientAuth');
    issue('server', 'old-root', 100, 'serverAuth');
  });

  test('nodes of the old and the new authority talk to each other while both are trusted', async () => {
    const [old, renewed] = [['old'], ['new', 'issuing']].map(
      (chain) => new TlsNetwork(new CertificateFiles(folderWith(chain, ['old-root', 'new-root']), silentLogger)),
    ) as [TlsNetwork, TlsNetwork];
    for (const [from, to] of [
      [old, renewed],
      [renewed, old],
    ] as const) {
      const listener = await to.listen('127.0.0.1', 0, (connection) => connection.write(Buffer.from('hello')));
      const connection = from.connect('127.0.0.1', listener.port);
      const heard = await new Promise((resolve) => Object.assign(connection, { onData: resolve, onClose: resolve }));
      connection.destroy();
      await listener.close();
      expect(String(heard)).toBe('hello');
    }
  });

  test('expire with the first one of their chain', () => {
    const { expires } = new CertificateFiles(folderWith(['new', 'issuing'], ['new-root']), silentLogger).current;
    expect(Math.round((expires.getTime() - Date.now()) / 86_400_000)).toBe(10);
  });

  test.each([
    [['new'], ['new-root'], 'not of the authority'],
    [['new', 'issuing', 'new-root'], ['old-root'], 'not of the authority'],
    [['new'], ['issuing'], 'not of the authority'],
    [['server'], ['old-root'], 'both a server and a client'],
  ])('%j under %j are refused', (chain, roots, text) => {
    expect(() => new CertificateFiles(folderWith(chain, roots), silentLogger).current).toThrow(text);
  });
});
