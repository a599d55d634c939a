import { expect, test } from 'vitest';
import type { ClusterRecord } from '../metadata/metadata.ts';
import { zoneOrderOf, zonesOf } from '../metadata/zone-order.ts';
import { Model } from '../placement/model.test-support.ts';
import { withInheritedZones } from './inherited-zones.ts';

/** Each step is the order of the source, a letter for each zone, or after `!` one that the cluster's own operator sets. */
test.each<[string, string[], string]>([
  ['takes an order of zones that it has', ['ba'], 'ba'],
  ['leaves out the zones that it lacks', ['xbya'], 'ba'],
  ['takes nothing from other zones', ['xy'], ''],
  ['does not begin with a single zone', ['a'], ''],
  ['follows changes', ['ab', 'cb'], 'cb'],
  ['follows to a single zone', ['ab', 'c'], 'c'],
  ['follows to none, and on', ['ab', '', 'bc'], 'bc'],
  ['keeps its own zone', ['!c', 'ab'], 'c'],
  ['keeps its own choice of none', ['!', 'ab'], ''],
  ['keeps what has replaced the order', ['ab', '!cb', 'xy', 'ab'], 'cb'],
  ['goes on preferring none when it was told to', ['ab', '!', 'ab'], ''],
])('a cluster in the zones a, b and c %s', (_what, steps, expected) => {
  const model = new Model('abc', 3, 1);
  for (const step of steps) {
    const { cluster, nodes } = model.state;
    if (step.startsWith('!'))
      model.wish({ type: 'setPreferredZone', zone: step[1] ?? null, fallbacks: [...step.slice(2)] });
    else
      model.state = {
        ...model.state,
        cluster: withInheritedZones(cluster as ClusterRecord, nodes.values(), zoneOrderOf([...step])),
      };
  }
  expect(zonesOf(model.state.cluster).join('')).toBe(expected);
});
