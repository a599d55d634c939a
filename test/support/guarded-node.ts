/** A cluster of one node with users, an audit log and a network of balancers, and the certificates of its clients. */
import 'reflect-metadata';
import { KeyObject, webcrypto } from 'node:crypto';
import { chmodSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as x509 from '@peculiar/x509';
import { expect, vi } from 'vitest';
import { AdminClient } from '../../src/admin/admin-client.ts';
import { freeAddresses, type NodeAddress } from '../../src/node/launch/addresses.ts';
import { ALGORITHM, type Authority } from '../../src/node/tls/issuing.ts';
import { folkmoot, portFlags, type Result, RunningCommand } from './command.ts';
import { DEADLINE_MS } from './deadline.ts';
import { type Identity, SQL, sessionAt, type Target } from './logins.ts';
import { hasPostgres } from './probes.ts';

export const PASSWORD = 'a-real-secret';
/** The first 16 bits of addresses on loopback. */
export const NETWORKS = { office: '127.1', outside: '127.2', balancers: '127.3' } as const;
const DAY_MS = 86_400_000;

let addresses = 0;

/** One that nobody has used, so that it has its own lines in the audit log and its own count of guesses. */
export function addressIn(prefix: string): string {
  addresses += 1;
  if (prefix.includes(':')) return `${prefix}::${addresses.toString(16)}`;
  return `${prefix}.${Math.floor(addresses / 250)}.${1 + (addresses % 250)}`;
}

export class GuardedNode {
  readonly folder = mkdtempSync(join(tmpdir(), 'folkmoot-logins-'));
  readonly certificates = join(this.folder, 'certificates');
  readonly data = join(this.folder, 'data');
  readonly address: NodeAddress;
  #ca: Buffer | undefined;
  #command: RunningCommand | undefined;

  private constructor(address: NodeAddress) {
    this.address = address;
    // PostgreSQL may run under another account.
    chmodSync(this.folder, 0o755);
  }

  static async make(address?: NodeAddress): Promise<GuardedNode> {
    return new GuardedNode(address ?? ((await freeAddresses(1, 0, true))[0] as NodeAddress));
  }

  /** With TLS, once there are certificates. */
  get target(): Target {
    return { ...this.address, ca: this.#ca };
  }

  get log(): string {
    return this.#command?.stderr ?? '';
  }

  get tlsFolder(): string {
    return join(this.certificates, this.address.host);
  }

  /** As the node's own account on its machine. */
  get admin(): AdminClient {
    return new AdminClient({ host: this.address.host, port: this.address.ports.admin, ca: this.#ca }, DEADLINE_MS);
  }

  /** The first call also makes the node's certificate. */
  async cert(...flags: readonly string[]): Promise<void> {
    const hosts = this.#ca === undefined ? [`--hosts=${this.address.host}`] : [];
    const result = await folkmoot('cert', `--dir=${this.certificates}`, ...hosts, ...flags);
    expect(result).toMatchObject({ code: 0, stderr: '' });
    this.#ca = readFileSync(join(this.certificates, 'ca.crt'));
  }

  filesOf(user: string): Record<'ca' | 'cert' | 'key', string> {
    const file = (name: string) => join(this.certificates, 'clients', user, name);
    return { ca: file('ca.crt'), cert: file('client.crt'), key: file('client.key') };
  }

  /** The newest certificate of that user. */
  identityOf(user: string): Identity {
    const { cert, key } = this.filesOf(user);
    return { cert: readFileSync(cert), key: readFileSync(key) };
  }

  async start(hasSql: boolean = hasPostgres, ...flags: readonly string[]): Promise<void> {
    const { host, ports } = this.address;
    this.#command = new RunningCommand([
      'start',
      `--data=${this.data}`,
      `--listen=${host}`,
      ...portFlags(ports),
      `--sentinel-port=${ports.sentinel ?? 0}`,
      `--postgres=${hasSql ? 'on' : 'off'}`,
      '--auto-init',
      '--tablets=2',
      '--superuser=admin',
      `--superuser-password=${PASSWORD}`,
      `--audit-log=${join(this.folder, 'audit')}`,
      `--proxy-networks=${NETWORKS.balancers}.0.0/16`,
      ...(this.#ca === undefined ? [] : [`--tls-dir=${this.tlsFolder}`]),
      ...flags,
    ]);
    await this.#command.ready();
    if (hasSql) await vi.waitFor(() => sessionAt(SQL, this.target, { user: 'admin', password: PASSWORD }), DEADLINE_MS);
  }

  /** To all its processes. */
  signal(signal: 'SIGSTOP' | 'SIGCONT'): void {
    this.#command?.signalGroup(signal);
  }

  command(...words: readonly string[]): Promise<Result> {
    const ca = this.#ca === undefined ? [] : [`--ca=${join(this.certificates, 'ca.crt')}`];
    return folkmoot(...words, `--host=${this.address.host}`, `--admin-port=${this.address.ports.admin}`, ...ca);
  }

  async user(...words: readonly string[]): Promise<void> {
    expect(await this.command('user', ...words)).toMatchObject({ code: 0, stderr: '' });
  }

  /** Superusers with `PASSWORD`, who need no grants at any door. */
  async addUsers(...names: readonly string[]): Promise<void> {
    for (const name of names)
      await this.admin.call('POST', '/api/users', { do: 'add', name, password: PASSWORD, superuser: true });
  }

  audited(from: string): Record<string, unknown>[] {
    const lines = readFileSync(join(this.folder, 'audit'), 'utf8').split('\n').slice(0, -1);
    return lines.map((line) => JSON.parse(line)).filter((entry) => entry.from === from);
  }

  async close(): Promise<void> {
    // In order, so that PostgreSQL ends with it.
    this.#command?.signal('SIGTERM');
    await this.#command?.ended;
    rmSync(this.folder, { recursive: true, force: true });
  }
}

interface Wishes {
  readonly isAuthority?: boolean;
  readonly uri?: string;
  /** Below zero, it has expired. */
  readonly days?: number;
}

/** A certificate as a company's authority issues it. Without an issuer, it is a root. */
export async function certify(issuer: Authority | null, name: string, wishes: Wishes = {}): Promise<Authority> {
  const { isAuthority = issuer === null, uri, days = 30 } = wishes;
  x509.cryptoProvider.set(webcrypto);
  const { publicKey, privateKey } = await webcrypto.subtle.generateKey(ALGORITHM, true, ['sign', 'verify']);
  const certificate = await x509.X509CertificateGenerator.create({
    subject: `CN=${name}`,
    issuer: issuer?.certificate.subject ?? `CN=${name}`,
    notBefore: new Date(Date.now() - 7 * DAY_MS),
    notAfter: new Date(Date.now() + days * DAY_MS),
    signingAlgorithm: ALGORITHM,
    publicKey,
    signingKey: issuer?.key ?? privateKey,
    extensions: [
      new x509.BasicConstraintsExtension(isAuthority, undefined, true),
      ...(uri === undefined ? [] : [new x509.SubjectAlternativeNameExtension([{ type: 'url', value: uri }])]),
    ],
  });
  return { certificate, key: privateKey };
}

export function pemOf(...chain: readonly Authority[]): string {
  return chain.map(({ certificate }) => `${certificate.toString('pem')}\n`).join('');
}

export function identityFrom(own: Authority, ...issuers: readonly Authority[]): Identity {
  return { cert: pemOf(own, ...issuers), key: KeyObject.from(own.key).export({ type: 'pkcs8', format: 'pem' }) };
}

export async function revocationList(issuer: Authority, ...revoked: readonly Authority[]): Promise<string> {
  const list = await x509.X509CrlGenerator.create({
    issuer: issuer.certificate.subject,
    signingAlgorithm: ALGORITHM,
    signingKey: issuer.key,
    entries: revoked.map(({ certificate }) => ({ serialNumber: certificate.serialNumber })),
  });
  return `${x509.PemConverter.encode(list.rawData, 'X509 CRL')}\n`;
}
