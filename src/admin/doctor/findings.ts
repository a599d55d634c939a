/** What is wrong with a cluster or soon will be, as a pure function of a checkup. */

import { preferredZoneFindings } from '../preferred-zone.ts';
import { backupFindings } from './backup-findings.ts';
import type { Checkup, Finding, Severity } from './checkup.ts';
import { postgresFindings } from './data-findings.ts';
import { heartbeatFindings } from './heartbeat-findings.ts';
import { machineFindings, memberFindings } from './node-findings.ts';
import { placementFindings } from './placement-findings.ts';
import { hotSlotFindings, tabletFindings } from './tablet-findings.ts';
import { versionFindings } from './version-findings.ts';

const CHECKS: readonly ((checkup: Checkup) => Iterable<Finding>)[] = [
  heartbeatFindings,
  tabletFindings,
  memberFindings,
  postgresFindings,
  machineFindings,
  versionFindings,
  placementFindings,
  preferredZoneFindings,
  hotSlotFindings,
  backupFindings,
];
const ORDER: readonly Severity[] = ['error', 'warning', 'advice'];

const NOT_FORMED: Finding = {
  code: 'not-formed',
  severity: 'error',
  problem: 'this node belongs to no formed cluster',
  effect: 'It serves no clients.',
  cure: 'Start all nodes that --join names; for a new cluster, run "folkmoot init" once.',
};

export function findingsOf(checkup: Checkup): Finding[] {
  if (checkup.status.tablets.length === 0) return [NOT_FORMED];
  const findings = CHECKS.flatMap((check) => [...check(checkup)]);
  return findings.sort((a, b) => ORDER.indexOf(a.severity) - ORDER.indexOf(b.severity));
}
