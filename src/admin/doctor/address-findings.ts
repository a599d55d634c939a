/** Findings about nodes that announce one address. */
import { listed } from '../../base/listed.ts';
import { sharedAddresses } from '../shared-addresses.ts';
import type { Checkup, Finding } from './checkup.ts';

export function* addressFindings({ status }: Checkup): Iterable<Finding> {
  const shared = sharedAddresses(status.nodes);
  // One finding for all ports that the same nodes share, as they do when only their --announce is the same.
  const groups = Map.groupBy(shared, ({ uses }) => listed([...new Set(uses.map(({ node }) => node.name))]));
  for (const [names, addresses] of groups) {
    const uses = addresses.flatMap(({ uses }) => uses);
    const options = new Set(uses.map(({ option }) => `--announce-${option}`));
    // The other doors serve all data at any node, so a balancer in front of them may be meant.
    const isOfSlots = uses.some(({ port }) => port === 'redis');
    yield {
      code: 'address-shared',
      severity: isOfSlots ? 'error' : 'advice',
      problem: `${names} announce the same address: ${listed(addresses.map(({ address }) => address))}`,
      effect: isOfSlots
        ? 'Redis Cluster clients cannot reach the slots of all of them.'
        : 'Drivers and commands that look for one of them may reach another.',
      cure: `Give each machine its own --announce, or its own ${listed([...options])}.`,
    };
  }
}
