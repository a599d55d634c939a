import { expect, test } from 'vitest';
import { NO_PORTS } from '../base/ports.ts';
import type { NodeStatus } from './cluster-status.ts';
import type { Checkup } from './doctor/checkup.ts';
import { preferredZoneFindings } from './preferred-zone.ts';
import { checkedZones } from './zone-request.ts';

test.each<[Partial<NodeStatus>, 'tablet' | 'SQL', string]>([
  [{ zone: 'c' }, 'tablet', 'No node is in that zone'],
  [{ leaving: true }, 'tablet', 'No node is in that zone'],
  [{ drained: true }, 'tablet', 'db-1 is drained'],
  [{ alive: false }, 'SQL', 'db-1 is down'],
  [{ ports: NO_PORTS }, 'SQL', 'No node there runs PostgreSQL'],
  [{}, 'tablet', 'folkmoot prefer-zone a'],
  [{}, 'SQL', 'folkmoot pg switchover'],
])('the node of the zone is %j, and another leads %s: %s', (own, led, cure) => {
  const node = { host: '', alive: true, ports: { ...NO_PORTS, postgres: 5432 } };
  const nodes = [
    { ...node, id: 1, name: 'db-1', zone: 'a', ...own },
    { ...node, id: 2, name: 'db-2', zone: 'b' },
  ];
  const what = led === 'SQL' ? { tablets: [], postgres: { primary: 2 } } : { tablets: [{ leader: 2 }] };
  const checkup = { status: { nodes, preferredZone: 'a', ...what } } as unknown as Checkup;
  expect([...preferredZoneFindings(checkup)][0]?.cure).toContain(cure);
});

test('doctor names the order of the zones, and its cure keeps that', () => {
  const nodes = [...'ab'].map((zone, at) => ({ id: at + 1, zone, alive: true }));
  const status = { nodes, tablets: [{ leader: 2 }], preferredZone: 'a', preferredZones: ['a', 'b'] };
  expect([...preferredZoneFindings({ status } as unknown as Checkup)]).toMatchObject([
    {
      problem: expect.stringContaining('the order is a, then b'),
      cure: expect.stringContaining('"folkmoot prefer-zone a b"'),
    },
  ]);
});

test('the cure quotes a zone that a shell would take for two', () => {
  const nodes = ['eu west', 'b'].map((zone, at) => ({ id: at + 1, zone, alive: true }));
  const status = { nodes, tablets: [{ leader: 2 }], preferredZone: 'eu west', preferredZones: ['eu west', 'b'] };
  expect([...preferredZoneFindings({ status } as unknown as Checkup)][0]?.cure).toContain("prefer-zone 'eu west' b");
});

test.each([
  {},
  { zone: ['a'] },
  { zones: 'a' },
  { zones: ['a', 1] },
  { zones: ['a', 'a'] },
  { zones: [...'abcdefgh'] },
  { zone: 'a', zones: ['b'] },
])('the request %j is refused', (body) =>
  expect(() => checkedZones(body)).toThrow(expect.objectContaining({ code: 'BAD_REQUEST' })),
);
