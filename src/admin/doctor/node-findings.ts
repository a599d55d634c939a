/** Findings about single nodes and their machines. */
import { shellLine } from '../../base/shell-line.ts';
import { processesOf } from '../../cluster/machines.ts';
import { nodesThat } from '../machine-status.ts';
import type { Checkup, Finding } from './checkup.ts';

const DAY_MS = 86_400_000;
const DISK_FREE_SHARE_MIN = 0.15;
/** So much is enough on a disk of any size. */
const DISK_FREE_BYTES_AMPLE = 50e9;
const CLOCK_SKEW_MS_MAX = 1_000;
const CERTIFICATE_DAYS = { warning: 30, error: 7 };

export function* deadNodeFindings({ status }: Checkup): Iterable<Finding> {
  for (const { id: node, name } of nodesThat(status.nodes, ({ alive }) => !alive)) {
    const isMachineAlive = processesOf(status.nodes, node).some(({ alive }) => alive);
    yield {
      code: 'node-dead',
      severity: 'error',
      node,
      problem: `${name} is dead, or its peer port cannot be reached over both TCP and UDP`,
      effect: 'Its replicas are missing, so another failure may stop the cluster.',
      cure: isMachineAlive
        ? 'Its supervisor starts it again; the log of its machine says why it has ended. Open the ports that follow the peer port.'
        : `Start it. If it is lost for good, add a machine and run "folkmoot remove ${shellLine(name)}"; its data folder is of no use after that.`,
    };
  }
}

export function* memberFindings({ status }: Checkup): Iterable<Finding> {
  const living = status.nodes.filter(({ alive }) => alive);
  const full = nodesThat(living, ({ diskFull }) => diskFull);
  const drained = nodesThat(living, ({ drained, leaving }) => drained && !leaving);
  for (const member of living) {
    const { id: node, name, sick, catalogBehind } = member;
    if (full.includes(member)) {
      yield {
        code: 'disk-full',
        severity: 'error',
        node,
        problem: `the disk of ${name} is full`,
        effect: 'It takes no writes; they stop where a majority of replicas is full.',
        cure: 'Enlarge the volume, or delete data: DEL, FLUSHALL, TRUNCATE and DROP still work.',
      };
    }
    if (catalogBehind) {
      yield {
        code: 'catalog-behind',
        severity: 'error',
        node,
        problem: `${name} cannot confirm its users and schemas with the other nodes`,
        effect: 'It refuses clients.',
        cure: 'Repair its links, or start the nodes that are down.',
      };
    }
    if (sick !== undefined) {
      yield {
        code: 'node-sick',
        severity: 'warning',
        node,
        problem: `${name} is degraded: ${sick}`,
        effect: 'It leads nothing, so the other nodes do its work.',
        cure: 'Repair its network or disk; it then takes its share again by itself.',
      };
    }
    if (drained.includes(member)) {
      yield {
        code: 'node-drained',
        severity: 'warning',
        node,
        problem: `${name} is drained`,
        effect: 'It leads nothing, and replicas are not balanced meanwhile.',
        cure: `Run "folkmoot drain ${shellLine(name)} --undo".`,
      };
    }
  }
}

export function* machineFindings({ status, vitals, now_ms }: Checkup): Iterable<Finding> {
  for (const { node, disk, clockAhead_ms, certificateExpires_ms, isSupervisorSilent } of vitals) {
    const { name = `node ${node}`, diskFull, sibling } = status.nodes.find(({ id }) => id === node) ?? {};
    // Its disk, clock and certificate are those of the machine's first process.
    if (sibling !== undefined) continue;
    if (isSupervisorSilent) {
      yield {
        code: 'supervisor-silent',
        severity: 'error',
        node,
        problem: `the supervisor of ${name} does not answer`,
        effect: 'New clients of its single-endpoint and CQL ports hang, and a process that dies is not started again.',
        cure: 'If its "folkmoot start" has been stopped by a signal, continue it. Otherwise kill it, and start the node again.',
      };
    }
    if (disk && !diskFull && disk.free_bytes < Math.min(disk.size_bytes * DISK_FREE_SHARE_MIN, DISK_FREE_BYTES_AMPLE)) {
      const used = Math.floor(100 * (1 - disk.free_bytes / disk.size_bytes));
      yield {
        code: 'disk-low',
        severity: 'warning',
        node,
        problem: `the disk of ${name} is ${used} % full, with ${Math.floor(disk.free_bytes / 1e6)} MB left`,
        effect: 'Writes stop when it is full.',
        cure: 'Enlarge the volume, delete data, or add a machine.',
      };
    }
    if (Math.abs(clockAhead_ms) > CLOCK_SKEW_MS_MAX) {
      yield {
        code: 'clock-skew',
        severity: 'warning',
        node,
        problem: `the clock of ${name} is ${(Math.abs(clockAhead_ms) / 1_000).toFixed(1)} s ${clockAhead_ms > 0 ? 'ahead of' : 'behind'} the majority`,
        effect: "Expiry follows the majority, but PostgreSQL and the node's log use the wrong time.",
        cure: 'Synchronize it: "timedatectl set-ntp true".',
      };
    }
    const days = Math.floor(((certificateExpires_ms ?? Number.POSITIVE_INFINITY) - now_ms) / DAY_MS);
    if (days < CERTIFICATE_DAYS.warning) {
      yield {
        code: 'certificate-expiry',
        severity: days < CERTIFICATE_DAYS.error ? 'error' : 'warning',
        node,
        problem: `the certificate of ${name} ${days < 0 ? 'has expired' : `expires within ${days + 1} days`}`,
        effect: 'Without a valid one, neither clients nor other nodes can connect.',
        cure: 'Run "folkmoot cert" again in its folder and copy the new files to the node, which reloads them. If it has a doors.crt, check the end of that too.',
      };
    }
  }
}
