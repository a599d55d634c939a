/** The pure decisions of a machine with several processes. test/cluster/processes.test.ts runs real ones. */
import { expect, test } from 'vitest';
import { mergeMetrics } from '../../admin/merge-metrics.ts';
import { resolveOptions } from '../../base/option-values.ts';
import type { NodePorts } from '../../base/ports.ts';
import { ownPortsOf, PROCESSES_MAX } from '../../base/process-ports.ts';
import { completeNodeOptions } from '../options.ts';
import { afterEnd, type Ending, restartPause_ms } from './after-end.ts';
import { coreQuota, processesFor } from './process-count.ts';
import { optionsOfProcess } from './process-options.ts';

const GIB = 1_024 ** 3;

test.each<[Partial<Ending>, string]>([
  [{}, 'restart'],
  [{ hasMachineServed: false }, 'end-machine'],
  [{ hasMachineServed: false, wasKilled: true }, 'restart'],
  [{ wasRemoved: true }, 'discard'],
  [{ wasRemoved: true, number: 1 }, 'end-machine'],
  [{ wasRemoved: true, isStopping: true }, 'nothing'],
])('after an end with %o the supervisor does: %s', (facts, step) => {
  const usual = { number: 2, isStopping: false, wasRemoved: false, wasKilled: false, hasMachineServed: true };
  expect(afterEnd({ ...usual, ...facts })).toBe(step);
});

test('the first restart is immediate, and the pauses of a process that keeps ending are bounded', () => {
  expect([1, 2, 3, 2_000].map(restartPause_ms)).toEqual([0, 250, 500, 10_000]);
});

test('auto runs what both the cores and the memory carry', () => {
  const counts = [
    [1, 24],
    [3, 24],
    [16, 64],
    [16, 3],
    [256, 1_024],
  ].map(([cores = 0, memory = 0]) => processesFor({ cores, memory_bytes: memory * GIB }));
  expect(counts).toEqual([1, 1, 8, 3, PROCESSES_MAX]);
  expect(processesFor({ cores: 16, memory_bytes: 64 * GIB }, 3)).toBe(2);
});

test.each([
  [
    '0::/slice/unit',
    'cgroup2 none rw',
    { '/cg/slice/unit/cpu.max': 'max 100000\n', '/cg/slice/cpu.max': '400000 100000\n' },
    4,
  ],
  [
    '3:cpu,cpuacct:/',
    'cgroup none rw,cpu,cpuacct',
    { '/cg/cpu.cfs_quota_us': '150000\n', '/cg/cpu.cfs_period_us': '100000\n' },
    1.5,
  ],
  [
    '3:cpu,cpuacct:/',
    'cgroup none rw,cpu,cpuacct',
    { '/cg/cpu.cfs_quota_us': '-1\n', '/cg/cpu.cfs_period_us': '100000\n' },
    Infinity,
  ],
])('the quota of cores in the control group %s is read', (group, mount, files, cores) => {
  const all: Record<string, string> = {
    ...files,
    '/proc/self/cgroup': group,
    '/proc/self/mountinfo': `1 1 0:1 / /cg rw - ${mount}`,
  };
  expect(coreQuota((path) => all[path] ?? '')).toBe(cores);
});

test('no two processes share a port, and the range is the documented one', () => {
  const ports = Array.from({ length: PROCESSES_MAX - 1 }, (_, at) => Object.values(ownPortsOf(7_071, at + 2))).flat();
  expect([new Set(ports).size, Math.min(...ports), Math.max(...ports)]).toEqual([93, 7_072, 7_166]);
});

test('the option takes a number or auto, and refuses ports that clash', () => {
  const resolve = (flags: Record<string, unknown>) =>
    resolveOptions('start', { flags, environment: {} }).values.processes;
  expect([{}, { processes: '4' }, { processes: 'Auto' }].map(resolve)).toEqual([1, 4, 0]);
  expect(() => resolve({ processes: '33' })).toThrow('from 1 to 32, or auto');
  expect(() => resolve({ processes: '2', 'cql-port': '7104' })).toThrow('cql-port (7104) is one of them');
  expect(() => resolve({ processes: '2', 'peer-port': '65500' })).toThrow('beyond 65535');
  expect(resolve({ 'cql-port': '7104' })).toBe(1);
});

test('behind a port mapping, a further process is announced in the mapped range and joins through the first', () => {
  const announce = { host: 'db.example', ports: { peer: 17_071, redis: 16_379, cql: 19_042 } };
  const machine = completeNodeOptions({ dataFolder: '/data', host: '0.0.0.0', announce, postgres: 'on' });
  expect(optionsOfProcess(machine, 1)).toBe(machine);
  expect(optionsOfProcess(machine, 3)).toMatchObject({
    name: 'db.example/3',
    dataFolder: '/data/processes/3',
    postgres: 'off',
    join: ['db.example:17071'],
    ports: { peer: 7_073, redis: 7_105, admin: 7_137, cql: 9_042, redisSingle: 6_380, postgres: 0 },
    announce: { host: 'db.example', ports: { peer: 17_073, redis: 17_105, admin: 17_137, cql: 19_042 } },
  });
});

test('without a mapped peer port, the ports of a further process are moved as far as those of its machine', () => {
  const announced = (ports: Partial<NodePorts>) =>
    optionsOfProcess(completeNodeOptions({ dataFolder: '/data', announce: { host: 'db.example', ports } }), 2).announce;
  expect(announced({ redis: 16_379 })).toEqual({ host: 'db.example', ports: { redis: 17_104 } });
  expect(announced({ redis: 7_001, admin: 8_070 })?.ports).toEqual({ redis: 7_726, admin: 8_136 });
  expect(announced({})?.ports).toEqual({});
});

test('a mapping that would move a further process out of the range of ports is refused', () => {
  const resolve = (flags: Record<string, string>) => () =>
    resolveOptions('start', { flags: { processes: '2', ...flags }, environment: {} });
  expect(resolve({ 'announce-redis-port': '65000' })).toThrow('announce-redis-port (65000)');
  expect(resolve({ 'redis-port': '9000', 'announce-redis-port': '80' })).toThrow('announce-redis-port (80)');
  expect(resolve({ 'announce-peer-port': '65500' })).toThrow('announce-peer-port (65500)');
  expect(resolve({ 'announce-redis-port': '65000', 'announce-peer-port': '17071' })).not.toThrow();
});

test('merged metrics keep the samples of a metric together, under one head', () => {
  const family = (name: string, node: string) =>
    `# HELP ${name} Text\n# TYPE ${name} gauge\n${name}{node="${node}"} 1\n`;
  expect(mergeMetrics([`${family('a', 'x')}\n${family('b', 'x')}`, family('a', 'y')])).toBe(
    `${family('a', 'x')}a{node="y"} 1\n\n${family('b', 'x')}`,
  );
});
