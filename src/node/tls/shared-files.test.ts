/** `folkmoot cert` in folders whose files also hold the roots and revocation lists of a company. */
import 'reflect-metadata';
import { X509Certificate } from 'node:crypto';
import { appendFileSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as x509 from '@peculiar/x509';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { certCommand } from '../../cli/cert.ts';
import { runCommandLine } from '../../cli/program.ts';
import { pemBlocks } from './certificate-chain.ts';
import { ALGORITHM, type Authority, authorityFor, issue } from './issuing.ts';
import { RevocationList } from './revocation-list.ts';

const DAY_MS = 86_400_000;
let folder: string;
let company: Authority;
let companyRoot: string;
/** The serial number of the company's certificate in `company/client.crt`. */
let employee: string;

const at = (...names: string[]): string => join(folder, ...names);
const subjectsIn = (name: string): string[] =>
  pemBlocks(readFileSync(at(name))).map((block) => new X509Certificate(block).subject.replace(/ \w{8}$/, ''));
const isRevokedAtNode = (holder: string): boolean =>
  new RevocationList(readFileSync(at('a/client-ca.crl'))).has(
    new X509Certificate(readFileSync(at(holder, 'client.crt'))).raw,
  );

/** Resolves with the error, if there is one. */
async function cert(...flags: string[]): Promise<string> {
  const said: string[] = [];
  const output = { out: () => undefined, err: (text: string) => said.push(text) };
  await runCommandLine(['cert', `--dir=${folder}`, ...flags], {}, output, [certCommand]);
  return said.join('');
}

async function companyList(serials: readonly string[], daysAgo = 0): Promise<Buffer> {
  const list = await x509.X509CrlGenerator.create({
    issuer: company.certificate.subject,
    thisUpdate: new Date(Date.now() - daysAgo * DAY_MS),
    signingAlgorithm: ALGORITHM,
    signingKey: company.key,
    entries: serials.map((serialNumber) => ({ serialNumber })),
  });
  return Buffer.from(list.rawData);
}

beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), 'folkmoot-shared-'));
  mkdirSync(at('company'));
  company = await authorityFor(at('company'), { stem: 'root', name: 'CN=Company' }, 1);
  companyRoot = readFileSync(at('company/root.crt'), 'utf8');
  const order = { kind: 'client', subject: 'CN=anna', names: [], from_ms: Date.now(), days: 1 } as const;
  employee = await issue(company, at('company'), order);
  expect(await cert('--hosts=a')).toBe('');
});
afterEach(() => {
  vi.useRealTimers();
  rmSync(folder, { recursive: true });
});

test.each([
  ['client-ca.crl', 'PEM'],
  ['client-ca.crl', 'DER'],
  ['a/client-ca.crl', 'DER'],
])("a company's list in %s, as %s, still revokes after revocations of our own", async (name, form) => {
  await cert('--clients=billing,shop,app');
  const list = await companyList([employee]);
  writeFileSync(at(name), form === 'DER' ? list : x509.PemConverter.encode(new Uint8Array(list), 'X509 CRL'));
  for (const user of ['billing', 'shop']) expect(await cert(`--revoke-clients=${user}`)).toBe('');
  const holders = ['company', 'clients/billing', 'clients/shop', 'clients/app'];
  expect(holders.map(isRevokedAtNode)).toEqual([true, true, true, false]);
  expect(pemBlocks(readFileSync(at('a/client-ca.crl')), 'X509 CRL')).toHaveLength(2);
});

test("a list in a node's folder gives way only to a newer one of its issuer", async () => {
  writeFileSync(at('a/client-ca.crl'), await companyList([employee], 2));
  for (const daysAgo of [3, 1]) {
    writeFileSync(at('client-ca.crl'), await companyList([], daysAgo));
    await cert('--hosts=a');
    expect(isRevokedAtNode('company')).toBe(daysAgo === 3);
  }
});

test('prolonging an authority keeps the other roots in its file, wherever they stand', async () => {
  await cert('--clients=app');
  appendFileSync(at('ca.crt'), companyRoot);
  writeFileSync(at('client-ca.crt'), `# Ours and theirs\n${companyRoot}${readFileSync(at('client-ca.crt'))}`);
  vi.useFakeTimers({ now: Date.now() + 3_640 * DAY_MS, toFake: ['Date'] });
  expect(await cert('--hosts=a', '--clients=app', '--days=90')).toBe('');
  expect(subjectsIn('a/ca.crt')).toEqual(['CN=Folkmoot cluster', 'CN=Company']);
  expect(subjectsIn('a/client-ca.crt')).toEqual(['CN=Folkmoot clients', 'CN=Company']);
  expect(readFileSync(at('client-ca.crt'), 'utf8')).toContain('# Ours and theirs');
  const issued = new X509Certificate(readFileSync(at('clients/app/client.crt')));
  expect(Date.parse(issued.validTo)).toBeGreaterThan(Date.now() + 89 * DAY_MS);
});

test.each(['ca.crt', 'client-ca.crt'])("a root that only a node's %s has is not overwritten", async (name) => {
  appendFileSync(at('a', name), companyRoot);
  const before = readFileSync(at('a/node.crt'));
  expect(await cert('--hosts=a', '--clients=app')).toMatch(new RegExp(`a/${name} trusts CN=Company`));
  expect([readFileSync(at('a/node.crt')), existsSync(at('clients'))]).toEqual([before, false]);

  appendFileSync(at(name), companyRoot);
  expect(await cert('--hosts=a', '--clients=app')).toBe('');
  expect(subjectsIn(`a/${name}`)).toEqual([expect.stringContaining('Folkmoot'), 'CN=Company']);
});

test('a key whose certificate is missing is not overwritten', async () => {
  await cert('--clients=app');
  const key = readFileSync(at('client-ca.key'));
  for (const name of ['client-ca.crt', 'a/client-ca.crt']) rmSync(at(name));
  expect(await cert('--clients=app')).toContain('has no certificate for client-ca.key');
  expect(readFileSync(at('client-ca.key'))).toEqual(key);
});
