/** What is wrong with a cluster or soon will be, as a pure function of a checkup. */

import { CUT_OFF_CURE, CUT_OFF_EFFECT, cutOffProblem, isCutOff } from '../cut-off.ts';
import { preferredZoneFindings } from '../preferred-zone.ts';
import { addressFindings } from './address-findings.ts';
import { backupFindings } from './backup-findings.ts';
import type { Checkup, Finding, Severity } from './checkup.ts';
import { postgresFindings } from './data-findings.ts';
import { heartbeatFindings } from './heartbeat-findings.ts';
import { deadNodeFindings, machineFindings, memberFindings } from './node-findings.ts';
import { placementFindings } from './placement-findings.ts';
import { redisFindings } from './redis-findings.ts';
import { standbyFindings } from './standby-findings.ts';
import { hotSlotFindings, tabletFindings } from './tablet-findings.ts';
import { takeoverFindings } from './takeover-findings.ts';
import { uncheckedFindings } from './unchecked-findings.ts';
import { versionFindings } from './version-findings.ts';

const CHECKS: readonly ((checkup: Checkup) => Iterable<Finding>)[] = [
  heartbeatFindings,
  tabletFindings,
  deadNodeFindings,
  uncheckedFindings,
  memberFindings,
  addressFindings,
  postgresFindings,
  machineFindings,
  versionFindings,
  placementFindings,
  preferredZoneFindings,
  hotSlotFindings,
  redisFindings,
  backupFindings,
  standbyFindings,
  takeoverFindings,
];
/** What a node without a majority still knows: the state of the nodes that it reaches. */
const CHECKS_WHEN_CUT_OFF: typeof CHECKS = [
  cutOffFindings,
  uncheckedFindings,
  heartbeatFindings,
  memberFindings,
  machineFindings,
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
  const checks = isCutOff(checkup.status) ? CHECKS_WHEN_CUT_OFF : CHECKS;
  const findings = checks.flatMap((check) => [...check(checkup)]);
  return findings.sort((a, b) => ORDER.indexOf(a.severity) - ORDER.indexOf(b.severity));
}

function cutOffFindings({ status }: Checkup): Finding[] {
  const words = { problem: cutOffProblem(status), effect: CUT_OFF_EFFECT, cure: CUT_OFF_CURE };
  return [{ code: 'no-majority', severity: 'error', node: status.self, ...words }];
}
