/**
 * The memory limits of Linux's control groups, versions 1 and 2. A limit on any ancestor binds the process too, as that of a systemd slice does.
 * `process.constrainedMemory()` reads only the process's own group, and takes a soft limit for a hard one.
 */
import { posix } from 'node:path';

/** The text of a file of the kernel, or '' if it cannot be read. */
export type ReadText = (path: string) => string;

/** Memory that is shared by whatever runs within it: a machine, a control group, or the budget of a process. */
export interface MemoryLevel {
  readonly total_bytes: number;
  /** Free, or holding files that the kernel can read again. */
  readonly left_bytes: number;
}

export interface ControlGroup {
  readonly version: 1 | 2;
  readonly folder: string;
}

/** The group of this process and those of its ancestors that it can see, innermost first. */
export function controlGroups(read: ReadText, controller: 'memory' | 'cpu' = 'memory'): ControlGroup[] {
  const memberships = read('/proc/self/cgroup');
  const first = new RegExp(`^\\d+:(?:[^:\\n]*,)?${controller}(?:,[^:\\n]*)?:(.*)$`, 'm').exec(memberships)?.[1];
  const path = first ?? /^0::(.*)$/m.exec(memberships)?.[1];
  if (path === undefined) return [];
  const version = first === undefined ? 2 : 1;
  const mounts = mountsOf(read('/proc/self/mountinfo'), version, controller);
  const mount = mounts.find(({ root }) => isWithin(path, root)) ?? mounts[0];
  if (mount === undefined) return [];
  // In a container, the mount's root is the container's own group, which the path may or may not name.
  const names = isWithin(path, mount.root) ? path.slice(mount.root.length).split('/').filter(Boolean) : [];
  const folders = names.map((_, index) => posix.join(mount.point, ...names.slice(0, names.length - index)));
  return [...folders, mount.point].map((folder) => ({ version, folder }));
}

/** Beyond it the kernel kills a process. Infinity without one. */
export function hardLimit_bytes({ version, folder }: ControlGroup, read: ReadText): number {
  if (version === 2) return limitIn(read(`${folder}/memory.max`));
  // Version 1 also tells the least limit of all ancestors, among them those that a container cannot see.
  const inherited = fieldIn(read(`${folder}/memory.stat`), 'hierarchical_memory_limit') || Number.POSITIVE_INFINITY;
  return Math.min(limitIn(read(`${folder}/memory.limit_in_bytes`)), inherited);
}

/** Undefined for a group that allows no less than the machine has. `memory.high` counts here: the kernel throttles a group above it. */
export function groupLevel(group: ControlGroup, machine_bytes: number, read: ReadText): MemoryLevel | undefined {
  const { version, folder } = group;
  const high_bytes = version === 2 ? limitIn(read(`${folder}/memory.high`)) : Number.POSITIVE_INFINITY;
  const total_bytes = Math.min(hardLimit_bytes(group, read), high_bytes);
  if (total_bytes >= machine_bytes) return undefined;
  const [usage, prefix] = version === 2 ? ['memory.current', ''] : ['memory.usage_in_bytes', 'total_'];
  const stat = read(`${folder}/memory.stat`);
  const files_bytes = fieldIn(stat, `${prefix}active_file`) + fieldIn(stat, `${prefix}inactive_file`);
  const held_bytes = Math.max(0, Number(read(`${folder}/${usage}`)) - files_bytes);
  return { total_bytes, left_bytes: total_bytes - held_bytes };
}

/** A line of mountinfo: `40 36 0:36 ROOT POINT flags... - TYPE source OPTIONS`. */
function mountsOf(mountinfo: string, version: 1 | 2, controller: string): { root: string; point: string }[] {
  return mountinfo.split('\n').flatMap((line) => {
    const [mount = '', system = ''] = line.split(' - ');
    const [type, , options = ''] = system.split(' ');
    const isOurs = version === 2 ? type === 'cgroup2' : type === 'cgroup' && options.split(',').includes(controller);
    const [root = '', point = ''] = mount.split(' ').slice(3, 5).map(unescaped);
    return isOurs ? [{ root, point }] : [];
  });
}

function unescaped(path: string): string {
  return path.replaceAll(/\\([0-7]{3})/g, (_, octal: string) => String.fromCharCode(Number.parseInt(octal, 8)));
}

function isWithin(path: string, root: string): boolean {
  return !path.startsWith('/..') && (root === '/' || `${path}/`.startsWith(`${root}/`));
}

/** Version 2 writes `max` for no limit. */
function limitIn(text: string): number {
  return Number(text) || Number.POSITIVE_INFINITY;
}

function fieldIn(stat: string, name: string): number {
  return Number(new RegExp(`^${name} (\\d+)$`, 'm').exec(stat)?.[1] ?? 0);
}
