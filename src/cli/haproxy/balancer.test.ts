/** What the configuration has, and what is refused. test/operations/haproxy.test.ts runs it. */
import { expect, test } from 'vitest';
import type { NodeStatus } from '../../admin/cluster-status.ts';
import { resolveOptions } from '../../base/option-values.ts';
import { portsBy } from '../../base/ports.ts';
import { balancerFor } from './balancer.ts';
import { configurationLines } from './configuration.ts';

const PORTS = portsBy((spec) => spec.default);

function node(id: number, changes: Partial<NodeStatus> = {}): NodeStatus {
  return { id, name: `db-${id}`, host: `10.0.0.${id}`, alive: true, ports: PORTS, ...changes };
}

function textFor(nodes: readonly NodeStatus[], flags: Record<string, unknown> = {}): string {
  const { values } = resolveOptions('haproxy', { flags, environment: {} });
  return configurationLines(balancerFor(nodes, values)).join('\n');
}

test('a door leads to each machine that has it open, also a dead one, but to none that leaves', () => {
  const text = textFor([
    node(1),
    node(2, { alive: false }),
    node(3, { ports: { ...PORTS, postgres: 0, postgresRead: 0 } }),
    node(4, { leaving: true }),
    node(5, { host: '10.0.0.1', sibling: { machine: 1, number: 2 } }),
  ]);
  const hostsAt = (port: number) => text.match(new RegExp(`10\\.[\\d.]+(?=:${port})`, 'g'));
  expect(hostsAt(6_380)).toEqual(['10.0.0.1', '10.0.0.2', '10.0.0.3']);
  expect(hostsAt(5_432)).toEqual(['10.0.0.1', '10.0.0.2']);
  expect([hostsAt(6_379), hostsAt(9_042)]).toEqual([null, null]);
});

test('a door that no node has open, or whose port is 0, is left out', () => {
  const withoutSql = node(1, { ports: { ...PORTS, postgres: 0, postgresRead: 0 } });
  expect(textFor([withoutSql]).match(/bind .*/g)).toEqual(['bind 127.0.0.1:6380']);
  const flags = { 'bind-redis-single-port': '0', 'bind-postgres-port': '15432' };
  expect(textFor([node(1)], flags).match(/bind .*/g)).toEqual(['bind 127.0.0.1:15432', 'bind 127.0.0.1:5433']);
});

test.each<[string, NodeStatus[], Record<string, unknown>?]>([
  ['belongs to no formed cluster', []],
  ['cannot take for a host', [node(1, { host: 'unix@/run/x' })]],
  ['cannot take for a host', [node(1, { host: 'a backup' })]],
  ['could not tell them apart', [node(1), node(2, { host: '10.0.0.1' })]],
  ['which is not a host', [node(1)], { bind: '10.0.2.5:6380' }],
  ['are both 5432', [node(1)], { 'bind-postgres-read-port': '5432' }],
  ['db-1 listens at 127.0.0.1:6380', [node(1, { host: '127.0.0.1' })]],
  ['other machines would pass for', [node(1, { host: '127.0.0.2' })], { bind: '0.0.0.0' }],
  ['other machines would pass for', [node(1)], { bind: '10.0.0.1', 'bind-redis-single-port': '16380' }],
  [
    'no door is left',
    [node(1)],
    { 'bind-redis-single-port': '0', 'bind-postgres-port': '0', 'bind-postgres-read-port': '0' },
  ],
])('refused: %s', (text, nodes, flags) => {
  expect(() => textFor(nodes, flags)).toThrow(text);
});
