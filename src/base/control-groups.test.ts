import { totalmem } from 'node:os';
import { expect, test, vi } from 'vitest';
import { controlGroups, groupLevel } from './control-groups.ts';
import { resolveOptions } from './option-values.ts';
import { allowedMemory_bytes } from './process-memory.ts';

const MIB = 1_024 * 1_024;
const UNLIMITED = '9223372036854771712\n';
const mount = (root: string, point: string, system: string) => `40 36 0:36 ${root} ${point} rw shared:9 - ${system}\n`;
const SECOND = mount('/', '/cg', 'cgroup2 cgroup2 rw');
const first = (root: string) =>
  mount('/', '/cg/cpu', 'cgroup cgroup rw,cpu') + mount(root, '/cg/memory', 'cgroup cgroup rw,memory');

function kernel(memberships: string, mountinfo: string, files: Record<string, string | number>) {
  const all: typeof files = { '/proc/self/cgroup': memberships, '/proc/self/mountinfo': mountinfo, ...files };
  return (path: string): string => String(all[path] ?? '');
}

test.each<[string, number, ...Parameters<typeof kernel>]>([
  ['no control groups', 0, '', '', {}],
  ['no mount', 0, '0::/a\n', '', {}],
  ['a parent in version 2', 300, '0::/a/b\n', SECOND, { '/cg/a/b/memory.max': 'max\n', '/cg/a/memory.max': 300 * MIB }],
  ['the least limit', 200, '0::/a/b\n', SECOND, { '/cg/a/b/memory.max': 200 * MIB, '/cg/a/memory.max': 300 * MIB }],
  ['a namespace', 300, '0::/\n', SECOND, { '/cg/memory.max': `${300 * MIB}\n`, '/cg/memory.high': 100 * MIB }],
  ['a group outside the namespace', 300, '0::/../a\n', SECOND, { '/cg/memory.max': 300 * MIB, '/a/memory.max': MIB }],
  ['a mount with a space', 300, '0::/\n', mount('/', '/c\\040g', 'cgroup2 none rw'), { '/c g/memory.max': 300 * MIB }],
  [
    'a parent in version 1, beside version 2',
    300,
    '4:memory:/a/b\n1:cpu:/\n0::/\n',
    SECOND + first('/'),
    { '/cg/memory/a/b/memory.limit_in_bytes': UNLIMITED, '/cg/memory/a/memory.limit_in_bytes': 300 * MIB },
  ],
  [
    'a container with a soft limit',
    400,
    '4:memory:/docker/1\n',
    first('/docker/1'),
    { '/cg/memory/memory.limit_in_bytes': 400 * MIB, '/cg/memory/memory.soft_limit_in_bytes': 128 * MIB },
  ],
  [
    'a parent that the container cannot see',
    300,
    '4:memory:/task/1\n',
    first('/task/1'),
    {
      '/cg/memory/memory.limit_in_bytes': UNLIMITED,
      '/cg/memory/memory.stat': `rss 1\nhierarchical_memory_limit ${300 * MIB}\n`,
    },
  ],
])('the allowed memory with %s', (_, mib, ...files) => {
  expect(allowedMemory_bytes(kernel(...files))).toBe(mib * MIB || totalmem());
});

test('what a group has left includes its cached files, but not shared memory', () => {
  const levels = (read: ReturnType<typeof kernel>) =>
    controlGroups(read).map((group) => groupLevel(group, 5_000, read));
  const second = kernel('0::/a\n', SECOND, {
    '/cg/a/memory.max': 2_000,
    '/cg/a/memory.high': 1_000,
    '/cg/a/memory.current': 900,
    '/cg/a/memory.stat': 'file 600\nshmem 300\ninactive_file 200\nactive_file 100\n',
  });
  expect(levels(second)).toEqual([{ total_bytes: 1_000, left_bytes: 400 }, undefined]);
  const earlier = kernel('4:memory:/\n', first('/'), {
    '/cg/memory/memory.limit_in_bytes': 1_000,
    '/cg/memory/memory.usage_in_bytes': 900,
    '/cg/memory/memory.stat': 'active_file 1\ntotal_inactive_file 200\ntotal_active_file 100\n',
  });
  expect(levels(earlier)).toEqual([{ total_bytes: 1_000, left_bytes: 400 }]);
});

test.each([
  [512 * MIB, 1, 512 * MIB],
  [512 * MIB, 2, 256 * MIB],
  [0, 2, Math.floor(allowedMemory_bytes() / 2)],
  [2 ** 50, 1, allowedMemory_bytes()],
])('a budget of %d bytes for %d processes is settled once', async (given_bytes, processes, expected) => {
  vi.resetModules();
  const { memoryBudget_bytes, settleMemoryBudget } = await import('./process-memory.ts');
  settleMemoryBudget(given_bytes, processes);
  expect(memoryBudget_bytes()).toBe(expected);
  expect(() => settleMemoryBudget(MIB)).toThrow('settled before it is read');
});

test('a budget without its unit is refused', () => {
  expect(() => resolveOptions('start', { flags: { 'memory-bytes': '4096' }, environment: {} })).toThrow(
    'less than 256mb',
  );
});
