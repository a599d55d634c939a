import { expect, test } from 'vitest';
import { checklistOf } from './checklist.ts';
import type { Checkup, LoginCheckup, NodeSetup } from './checkup.ts';

const SETUP = {
  cores: 2,
  memory_bytes: 4e9,
  requiresClientTls: true,
  requiresPeerTls: true,
  trustsAllAccounts: false,
  sinceScrape_ms: 15_000,
};
const LOGINS = {
  isRequired: true,
  hasPasswordlessUser: false,
  withDefaultPassword: [],
  hasOrdinaryUser: true,
  unlimitedSuperusers: [],
  hasCertificateUser: false,
};

/** Three nodes that meet every point, but for these changes to the first one. Null: it is of 0.4. */
function points(change: Partial<NodeSetup> | null, logins: Partial<LoginCheckup> = {}, size_bytes = 1e11): string {
  const nodes = [1, 2, 3].map((id) => ({ id, name: `db-${id}`, alive: true }));
  const vitals = [change, {}, {}].map((own, at) => ({
    node: at + 1,
    disk: at === 0 ? { size_bytes } : null,
    setup: own === null ? undefined : { ...SETUP, machine: `m${at + 1}`, ...own },
  }));
  const checkup = { status: { self: 1, nodes, tablets: [{}] }, vitals } as unknown as Checkup;
  return checklistOf(checkup, { ...LOGINS, ...logins })
    .map(({ code, problem }) => `${code}: ${problem}`)
    .join();
}

test.each<[string, ...Parameters<typeof points>]>([
  ['', {}],
  ['', null],
  ['shared-machines: the 3 nodes run on no more than 2 machines', { machine: 'm2' }],
  ['small-machine: db-1 has only 1 core and 1.0 GB of memory', { cores: 1, memory_bytes: 2 ** 30 }],
  ['small-machine: db-1 has only 8.0 GB of disk', {}, {}, 2 ** 33],
  ['blocking-reads: reads from the disk hold up all clients of db-1', { blocksOnReads: true }],
  ['plain-clients: clients can connect without TLS to db-1', { requiresClientTls: false }],
  ['plain-peers: other nodes can connect without TLS to db-1', { requiresPeerTls: false }],
  ['admin-trust: every local account can use the admin port of db-1', { trustsAllAccounts: true }],
  ['not-scraped: nothing has lately read the metrics of db-1', { sinceScrape_ms: 3_600_000 }],
  ['no-login: the cluster asks nobody to log in', {}, { isRequired: false, hasOrdinaryUser: false }],
  ['no-login: a Redis user needs no password', {}, { hasPasswordlessUser: true }],
  ['default-password: the default password still works for postgres', {}, { withDefaultPassword: ['postgres'] }],
  [
    'superuser-networks: admin can log in from anywhere, with the rights of a superuser',
    {},
    { unlimitedSuperusers: ['admin'] },
  ],
  ['no-application-user: every user with a password is a superuser', {}, { hasOrdinaryUser: false }],
])('the checklist says "%s"', (expected, ...changes) => {
  expect(points(...changes)).toBe(expected);
});
