/** Gathers what the production checklist goes by: a node's machine and options, and the cluster's users. */

import { readFileSync } from 'node:fs';
import { availableParallelism, hostname } from 'node:os';
import { trustOf } from '../../admin/admin-access.ts';
import type { LoginCheckup, NodeSetup } from '../../admin/doctor/checkup.ts';
import { memoryBudget_bytes } from '../../base/process-memory.ts';
import type { AccessControl } from '../../cluster/access/access-control.ts';
import { hasWellKnownPassword, type Openness } from '../../cluster/access/well-known-logins.ts';
import type { BlockingReads } from '../blocking-reads.ts';
import type { NodeOptions } from '../node-api.ts';
import type { CertificateFiles } from '../tls/certificate-files.ts';

export function setupOf(
  options: NodeOptions,
  certificates: CertificateFiles | null,
  sinceScrape_ms: number | null,
  blockingReads: BlockingReads,
  openness: Openness,
): NodeSetup {
  const { tlsFolder, plainClients, peerTls = 'require', adminTrust } = options;
  return {
    machine: machineId(),
    cores: availableParallelism(),
    memory_bytes: memoryBudget_bytes(),
    requiresClientTls: tlsFolder !== undefined && !plainClients,
    requiresPeerTls: tlsFolder !== undefined && peerTls === 'require',
    trustsAllAccounts: trustOf(adminTrust, openness) === 'loopback',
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
export function checkLogins(access: Pick<AccessControl, 'isRequired' | 'roles' | 'isSuperuser'>): LoginCheckup {
  const users = [...access.roles.values()].filter(({ login }) => login);
  const isPowerful = (name: string): boolean => name === 'postgres' || access.isSuperuser(name);
  return {
    isRequired: access.isRequired,
    hasPasswordlessUser: users.some(({ redis, certificate }) => redis?.noPassword && certificate === undefined),
    withDefaultPassword: users.filter(hasWellKnownPassword).map(({ name }) => name),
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
