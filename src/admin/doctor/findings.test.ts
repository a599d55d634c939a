import { expect, test } from 'vitest';
import { NO_PORTS, type NodePorts } from '../../base/ports.ts';
import type { ClusterStatus, PostgresStatus, TabletStatus } from '../cluster-status.ts';
import type { Checkup, NodeVitals } from './checkup.ts';
import { findingsOf } from './findings.ts';

const DAY_MS = 86_400_000;
const NOW_MS = 100 * DAY_MS;
const TABLET: TabletStatus = { id: 2, slots: [0, 16_383], leader: 1, replicas: [1, 2, 3], lag: 0 };
const SLOT = {
  name: 'changes',
  database: 'shop',
  plugin: 'pgoutput',
  active: false,
  retained_bytes: 0,
  invalid: false,
  copies: [2, 3],
};
const POSTGRES: PostgresStatus = {
  availability: 'serving',
  reason: '',
  epoch: 1,
  primary: 1,
  servers: [],
  voters: [1, 2, 3],
  settings: {},
  overrides: [],
};
const STANDBY = {
  node: 2,
  name: 'db-2',
  role: 'standby',
  alive: true,
  replayed: '0/0',
  lag_bytes: 0,
  note: '',
} as const;

const nodesIn = (...zones: string[]) =>
  zones.map((zone, at) => ({ id: at + 1, name: `db-${at + 1}`, host: '', alive: true, ports: NO_PORTS, zone }));

/** Three nodes at one host. */
const nodesWith = (portsOf: (id: number) => Partial<NodePorts>) =>
  nodesIn('a', 'b', 'c').map((node) => ({ ...node, ports: { ...NO_PORTS, ...portsOf(node.id) } }));

/** A healthy cluster, but for these changes. `vitals` are those of its first node. */
function checkup(status: Partial<ClusterStatus>, vitals: Partial<NodeVitals> = {}, lastSeal_ms = NOW_MS): Checkup {
  const healthy = {
    version: '0.3.0',
    disk: { free_bytes: 5e9, size_bytes: 10e9 },
    clockAhead_ms: 300,
    certificateExpires_ms: NOW_MS + 60 * DAY_MS,
    load: { requests: 90_000, topSlot: 7, topRequests: 60_000 },
  };
  const nodes = nodesIn('a', 'b', 'c');
  const whole = { clusterId: 'c', self: 1, nodes, tablets: [TABLET], underReplicated: 0, replicationFactor: 3 };
  return {
    now_ms: NOW_MS,
    lastSeal_ms,
    status: { ...whole, postgres: POSTGRES, version: '0.3.0', viewVersion: 1, ...status },
    vitals: nodes.map(({ id: node }) => ({ node, ...healthy, ...(node === 1 && vitals) })),
  };
}

test.each<[string, Checkup]>([
  ['', checkup({})],
  ['', checkup({ nodes: nodesIn('a', 'a', 'a') }, { disk: { free_bytes: 90e9, size_bytes: 1e12 } })],
  ['error not-formed', checkup({ tablets: [] })],
  ['error no-leader', checkup({ tablets: [{ ...TABLET, leader: 0 }] })],
  ['warning replica-lag', checkup({ tablets: [{ ...TABLET, lag: 50_000 }] })],
  ['warning no-redundancy', checkup({ replicationFactor: 1 })],
  ['advice no-redundancy', checkup({ nodes: nodesIn('a', 'b') })],
  ['warning misplaced-replicas', checkup({ misplaced: [2] })],
  [
    'warning node-majority',
    checkup({ postgres: { ...POSTGRES, servers: [{ ...STANDBY, role: 'primary' }], voters: [2] } }),
  ],
  [
    'warning placement-waits',
    { ...checkup({}), waits: [{ cause: 'down', tablets: [2], nodes: [4], problem: '', cure: '' }] },
  ],
  ['warning zone-majority', checkup({ nodes: nodesIn('a', 'a', 'b') })],
  [
    'error catalog-behind',
    checkup({ nodes: nodesIn('a', 'b', 'c').map((node) => ({ ...node, catalogBehind: node.id === 2 })) }),
  ],
  ['error address-shared', checkup({ nodes: nodesWith(() => ({ redis: 6_379, cql: 9_042 })) })],
  ['error address-shared', checkup({ nodes: nodesWith((id) => ({ redis: 7_000 + id, cql: 7_002 + id })) })],
  ['advice address-shared', checkup({ nodes: nodesWith((id) => ({ redis: 7_000 + id, postgres: 5_432 })) })],
  ['', checkup({ nodes: nodesWith((id) => ({ redis: 7_000 + id, peer: 7_071 })) })],
  ['warning disk-low', checkup({}, { disk: { free_bytes: 1e9, size_bytes: 10e9 } })],
  ['warning clock-skew', checkup({}, { clockAhead_ms: -5_000 })],
  ['warning certificate-expiry', checkup({}, { certificateExpires_ms: NOW_MS + 20 * DAY_MS })],
  ['error certificate-expiry', checkup({}, { certificateExpires_ms: NOW_MS - 1 })],
  ['warning mixed-versions', checkup({}, { version: '0.3.1' })],
  ['warning mixed-versions', checkup({ upgradeWaitsFor: ['db-2'] })],
  ['warning postgres-readers', checkup({ postgres: { ...POSTGRES, readersWanted: 1 } })],
  ['warning postgres-slot-lost', checkup({ postgres: { ...POSTGRES, lostSlots: [{ name: 'changes', at_ms: 0 }] } })],
  ['warning postgres-slot-lost', checkup({ postgres: { ...POSTGRES, slots: [{ ...SLOT, invalid: true }] } })],
  ['warning postgres-slot-idle', checkup({ postgres: { ...POSTGRES, slots: [{ ...SLOT, retained_bytes: 2e9 }] } })],
  [
    'advice postgres-slot-uncopied',
    checkup({ postgres: { ...POSTGRES, servers: [STANDBY], slots: [{ ...SLOT, copies: [] }] } }),
  ],
  ['warning postgres-standby', checkup({ postgres: { ...POSTGRES, servers: [{ ...STANDBY, lag_bytes: 1e9 }] } })],
  ['warning postgres-standby', checkup({ postgres: { ...POSTGRES, servers: [{ ...STANDBY, role: 'down' }] } })],
  [
    'warning postgres-copied-again',
    checkup({ postgres: { ...POSTGRES, servers: [{ ...STANDBY, role: 'down', copiesInARow: 2 }] } }),
  ],
  [
    'advice postgres-unchecked',
    { ...checkup({}), postgres: [{ group: 1, servers: [], unguarded: [], isCronStopped: false, unchecked: ['shop'] }] },
  ],
  ['warning backup-stale', checkup({}, {}, NOW_MS - 2 * DAY_MS)],
  ['error restore-incomplete,warning clock-skew', checkup({ restoring: 'everything' }, { clockAhead_ms: 5_000 })],
])('finds "%s"', (found, given) => {
  expect(
    findingsOf(given)
      .map(({ severity, code }) => `${severity} ${code}`)
      .join(),
  ).toBe(found);
});

test('a standby is not to be copied anew while nodes have just started', () => {
  const postgres = { ...POSTGRES, servers: [{ ...STANDBY, role: 'down' as const }] };
  const cureAfter = (uptime_s: number) => findingsOf(checkup({ postgres }, { uptime_s }))[0]?.cure;
  expect(cureAfter(5)).toMatch(/^Wait/);
  expect(cureAfter(600)).toContain('pg reinit');
});

test('only a server that has said how far it is has a lag', () => {
  const problemAt = (replayed: string) =>
    findingsOf(checkup({ postgres: { ...POSTGRES, servers: [{ ...STANDBY, replayed, lag_bytes: 1e9 }] } }))[0]?.problem;
  expect(problemAt('0/3000148')).toBe('PostgreSQL on db-2 is 1,000 MB behind');
  expect(problemAt('0/0')).toBe('PostgreSQL on db-2 does not follow the primary');
});
