/** Asks a test cluster as an operator does. */
import type { ClusterNode } from 'folkmoot/testing';
import { AdminClient } from '../../src/admin/admin-client.ts';
import type { DoctorReport } from '../../src/admin/doctor/checkup.ts';
import { folkmoot, type Result } from './command.ts';

type Address = Pick<ClusterNode, 'host' | 'ports'>;

const TIMEOUT_MS = 30_000;

export function command({ host, ports }: Address, ...args: readonly string[]): Promise<Result> {
  return folkmoot(...args, `--host=${host}:${ports.admin}`);
}

export function adminOf({ host, ports }: Address): AdminClient {
  return new AdminClient({ host, port: ports.admin }, TIMEOUT_MS);
}

/** The problems by their codes, without advice. The disk of the machine is not the test's. */
export async function warningsOf(node: Address): Promise<Record<string, string>> {
  const { findings } = (await adminOf(node).call('GET', '/api/doctor')) as DoctorReport;
  const warnings = findings.filter(({ severity, code }) => severity !== 'advice' && code !== 'disk-low');
  return Object.fromEntries(warnings.map(({ code, problem }) => [code, problem]));
}
