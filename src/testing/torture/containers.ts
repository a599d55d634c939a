/** What a container is to a node: another host name, and process ids of its own, in which the node has the number 1. */
import { spawnSync } from 'node:child_process';

/** A command that runs the one behind it in new namespaces. Killing it ends everything in them. */
export function containerNamed(hostName: string): string[] {
  const rights = process.getuid?.() === 0 ? [] : ['--map-current-user', '--keep-caps'];
  const namespaces = ['--uts', '--pid', '--mount-proc', '--fork', '--kill-child'];
  return ['unshare', ...rights, ...namespaces, 'sh', '-c', 'hostname "$0" && exec "$@"', hostName];
}

export function hasContainers(): boolean {
  const [program = '', ...rest] = containerNamed('trial');
  return spawnSync(program, [...rest, 'true']).status === 0;
}
