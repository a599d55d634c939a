/** Findings about where replicas, metadata voters and PostgreSQL servers are: what would not be survived, and what waits. */

import { count } from '../../base/count.ts';
import type { ClusterStatus } from '../cluster-status.ts';
import { machinesOf } from '../machine-status.ts';
import { layoutOf, type Risk, riskSentences, risksOf, totalsOf } from '../risks.ts';
import type { Checkup, Finding } from './checkup.ts';

/** The fewest replicas, or zones, of which a majority is left without one. */
const SURVIVING = 3;

export function* placementFindings({ status, waits = [] }: Checkup): Iterable<Finding> {
  const { tablets, misplaced = [] } = status;
  const risks = risksOf(layoutOf(status));
  const inWords = (some: readonly Risk[]): string => riskSentences(some, totalsOf(status)).join('; ');
  yield* nodeFindings(status, inWords(risks.filter(({ loss }) => loss === 'node')));
  for (const risk of risks.filter(({ loss }) => loss === 'zone')) {
    yield {
      code: 'zone-majority',
      severity: 'warning',
      problem: inWords([risk]),
      effect: 'The other zones have no majority of their voters.',
      cure: risk.isAvoidable
        ? 'Balancing moves them apart once all nodes are alive and have room, unless --balance-after-ms is 0.'
        : `Run nodes in ${SURVIVING} zones, each with its --zone${risk.postgres.length > 0 ? ' and with PostgreSQL' : ''}, and keep the replication factor odd.`,
    };
  }
  if (misplaced.length > 0) {
    yield {
      code: 'misplaced-replicas',
      severity: 'warning',
      problem: `${count(misplaced.length)} of ${count(tablets.length)} tablets have replicas that share a zone or a machine, and need not`,
      effect: 'One failure takes several of their replicas.',
      cure: 'Balancing moves them once all nodes are alive and none is drained, unless --balance-after-ms is 0. "folkmoot tablets" shows where they are.',
    };
  }
  for (const { problem, cure } of waits) {
    const effect = 'Until then that repair, removal or move does not go on.';
    yield { code: 'placement-waits', severity: 'warning', problem, effect, cure };
  }
}

/** `risks`: of single nodes, in words. A cluster that was never meant to survive one has a code of its own. */
function* nodeFindings({ nodes, replicationFactor = SURVIVING }: ClusterStatus, risks: string): Iterable<Finding> {
  const hasNodes = machinesOf(nodes).length >= SURVIVING;
  if (!hasNodes || replicationFactor < SURVIVING) {
    yield {
      code: 'no-redundancy',
      severity: hasNodes ? 'warning' : 'advice',
      problem: hasNodes
        ? `the replication factor is ${replicationFactor}`
        : `the cluster has fewer than ${SURVIVING} nodes`,
      effect: `It does not survive the loss of a node${risks === '' ? '' : `: ${risks}`}.`,
      cure: hasNodes ? `Run "folkmoot replication-factor ${SURVIVING}".` : 'Start more nodes with --join.',
    };
  } else if (risks !== '') {
    yield {
      code: 'node-majority',
      severity: 'warning',
      problem: risks,
      effect: 'They have no voter to spare.',
      cure: nodes.every(({ alive }) => alive)
        ? `Let copies finish, and stop no node meanwhile. SQL needs ${SURVIVING} nodes with PostgreSQL.`
        : 'Start or replace the dead nodes, and stop no other node meanwhile.',
    };
  }
}
