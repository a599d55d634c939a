/** Findings about tablets: their leaders, replicas and load. */
import { count } from '../../base/count.ts';
import { LAST_RESORT } from '../../base/last-resort.ts';
import { stoppedTablets } from '../risks.ts';
import type { Checkup, Finding } from './checkup.ts';

const LAG_ENTRIES_MAX = 10_000;
const HOT_REQUESTS_MIN = 5_000;
const HOT_SHARE_MIN = 0.5;

export function* tabletFindings({ status: { nodes, tablets, underReplicated } }: Checkup): Iterable<Finding> {
  const alive = new Set(nodes.filter((node) => node.alive).map(({ id }) => id));
  const share = (some: number): string => `${count(some)} of ${count(tablets.length)} tablets`;
  const lost = stoppedTablets({ nodes, tablets });
  const unled = tablets.filter(({ leader }) => leader === 0);
  const leaderless = unled.length - stoppedTablets({ nodes, tablets: unled });
  const lagging = tablets.filter(({ lag }) => (lag ?? 0) > LAG_ENTRIES_MAX).length;
  if (lost > 0) {
    yield {
      code: 'no-majority',
      severity: 'error',
      problem: `${share(lost)} have lost the majority of their replicas`,
      effect: 'Their keys and rows can be neither read nor written.',
      cure: `Start the dead nodes. ${LAST_RESORT}`,
    };
  }
  if (leaderless > 0) {
    yield {
      code: 'no-leader',
      severity: 'error',
      problem: `${share(leaderless)} have no leader, though a majority of their replicas is alive`,
      effect: 'Requests for them wait, and fail after a timeout.',
      cure: 'An election takes about a second. If it lasts, run "folkmoot tablets" and read the logs of their nodes.',
    };
  }
  if (underReplicated > 0) {
    yield {
      code: 'under-replicated',
      severity: 'warning',
      problem: `${share(underReplicated)} have too few current replicas`,
      effect: 'They survive fewer failures than the replication factor promises.',
      cure:
        alive.size < nodes.length
          ? 'Start or replace the dead nodes.'
          : 'Replicas are being copied: watch "folkmoot tablets", and stop no node meanwhile.',
    };
  }
  if (lagging > 0) {
    yield {
      code: 'replica-lag',
      severity: 'warning',
      problem: `${share(lagging)} have a replica that is over ${count(LAG_ENTRIES_MAX)} entries behind`,
      effect: 'If another replica fails, writes wait until it has caught up.',
      cure: 'Run "folkmoot tablets", and check the disk and network of their nodes.',
    };
  }
}

export function* hotSlotFindings({ status, vitals, silent = [] }: Checkup): Iterable<Finding> {
  if (silent.length > 0) return;
  const total = vitals.reduce((sum, { load }) => sum + load.requests, 0);
  for (const { node, load } of status.nodes.length > 1 ? vitals : []) {
    if (load.topRequests < HOT_REQUESTS_MIN || load.topRequests < total * HOT_SHARE_MIN) continue;
    yield {
      code: 'hot-slot',
      severity: 'advice',
      node,
      problem: `slot ${load.topSlot} gets ${Math.round((100 * load.topRequests) / total)} % of all Redis and CQL requests`,
      effect: 'One node serves a slot, so more nodes will not help with this load.',
      cure: `Spread its keys over more hash tags or partitions; "CLUSTER GETKEYSINSLOT ${load.topSlot} 10" names its Redis keys.`,
    };
  }
}
