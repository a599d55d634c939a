/** Gathers what the production checklist goes by: a node's machine and options, and the cluster's users. */

import { readFileSync } from 'node:fs';
import { availableParallelism, hostname } from 'node:os';
import type { LoginCheckup, NodeSetup } from '../admin/doctor/checkup.ts';
import { memoryBudget_bytes } from '../base/process-memory.ts';
import type { AccessControl } from '../cluster/access/access-control.ts';
import { LOCAL_SUPERUSERS } from '../cluster/access/first-users.ts';
import { isPasswordOf } from '../cluster/access/scram.ts';
import type { BlockingReads } from './blocking-reads.ts';
import type { NodeOptions } from './node-api.ts';
import type { CertificateFiles } from './tls/certificate-files.ts';

export function setupOf(
  options: NodeOptions,
  certificates: CertificateFiles | null,
  sinceScrape_ms: number | null,
  blockingReads: BlockingReads,
): NodeSetup {
  const { tlsFolder, plainClients, peerTls = 'require', adminTrust = 'loopback' } = options;
  return {
    machine: machineId(),
    cores: availableParallelism(),
    memory_bytes: memoryBudget_bytes(),
    requiresClientTls: tlsFolder !== undefined && !plainClients,
    requiresPeerTls: tlsFolder !== undefined && peerTls === 'require',
    trustsAllAccounts: adminTrust === 'loopback',
    asksForCertificates: Boolean(certificates?.current.clientAuthority),
    sinceScrape_ms,
    blocksOnReads: blockingReads.areUnavoidable,
  };
}

/** Containers on one host have addresses and names of their own, but one kernel. */
function machineId(): string {
  try {
    return readFileSync('/proc/sys/kernel/random/boot_id', 'latin1').trim();
  } catch {
    // Only Linux tells.
    return hostname();
  }
}

/** Compares with the verifiers: a trial login would be audited and throttled. */
export async function checkLogins(
  access: Pick<AccessControl, 'isRequired' | 'roles' | 'isSuperuser'>,
): Promise<LoginCheckup> {
  const users = [...access.roles.values()].filter(({ login }) => login);
  const isPowerful = (name: string): boolean => name === 'postgres' || access.isSuperuser(name);
  const withDefaultPassword: string[] = [];
  for (const name of LOCAL_SUPERUSERS) {
    const verifiers = users.find((user) => user.name === name)?.passwords ?? [];
    const matches = await Promise.all(verifiers.map((verifier) => isPasswordOf(verifier, name)));
    if (matches.includes(true)) withDefaultPassword.push(name);
  }
  return {
    isRequired: access.isRequired,
    hasPasswordlessUser: users.some(({ redis, certificate }) => redis?.noPassword && certificate === undefined),
    withDefaultPassword,
    hasOrdinaryUser: users.some(
      ({ name, passwords, certificate }) =>
        (passwords.length > 0 || certificate !== undefined) && !access.isSuperuser(name),
    ),
    unlimitedSuperusers: users
      .filter(({ name, networks }) => networks === undefined && isPowerful(name))
      .map(({ name }) => name),
    hasCertificateUser: users.some(({ certificate }) => certificate !== undefined),
  };
}
