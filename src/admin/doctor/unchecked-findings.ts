/** Findings about the nodes whose vitals are missing, and why they are. */
import type { Checkup, Finding } from './checkup.ts';

const NOT_CHECKED = 'disk, clock, certificate and load were not checked.';

export function* uncheckedFindings({ status, silent = [], isPending }: Checkup): Iterable<Finding> {
  const living = status.nodes.filter(({ alive }) => alive);
  if (isPending) {
    yield {
      code: 'node-unchecked',
      severity: 'warning',
      problem: 'not all nodes have answered yet',
      effect: `Their ${NOT_CHECKED}`,
      cure: 'Wait a few seconds.',
    };
  }
  for (const { id: node, name } of living.filter(({ id }) => silent.includes(id))) {
    yield {
      code: 'node-unchecked',
      severity: 'warning',
      node,
      problem: `${name} is alive, but has not answered in time`,
      effect: `Its ${NOT_CHECKED}`,
      cure: 'Try again. If it lasts, run "folkmoot doctor" on that node, and look there for a long script or a lack of CPU.',
    };
  }
}
