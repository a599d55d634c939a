/**
 * The points of the production checklist (docs/operations/production.md) that a cluster does not meet. They are advice, and stand apart
 * from the findings, which scripts compare. Too few nodes and a missing backup are findings already.
 */
import { bytesText, counted } from '../../base/count.ts';
import { listed } from '../../base/listed.ts';
import { isCutOff } from '../cut-off.ts';
import { machinesOf } from '../machine-status.ts';
import type { ChecklistPoint, Checkup, LoginCheckup, NodeSetup, NodeVitals } from './checkup.ts';

const GIB = 1_024 ** 3;
const MACHINES_MIN = 3;
const CORES_MIN = 2;
/** With less, a node lowers its limits. */
const MEMORY_BYTES_MIN = 3 * GIB;
const DISK_BYTES_MIN = 10 * GIB;
const SCRAPE_MINUTES_MAX = 10;

type Point = Omit<ChecklistPoint, 'severity'>;
type CheckedNode = NodeSetup & Pick<NodeVitals, 'disk'> & { readonly name: string; readonly processes: number };

/** `problem` is followed by the names of the nodes that fail. */
const NODE_CHECKS: readonly (Point & { readonly fails: (node: CheckedNode) => boolean })[] = [
  {
    code: 'blocking-reads',
    fails: (node) => node.blocksOnReads === true,
    problem: 'reads from the disk hold up all clients of',
    effect: 'Once the data no longer fits into memory, every request waits for the reads of the others.',
    cure: "Keep the data on a volume with ext4 or XFS, not in a container's own file system. Run 64-bit Linux.",
  },
  {
    code: 'plain-clients',
    fails: (node) => !node.requiresClientTls,
    problem: 'clients can connect without TLS to',
    effect: 'Their data and passwords can be read on the network.',
    cure: 'Make certificates with "folkmoot cert", and start each node with --tls-dir and without --client-tls=optional.',
  },
  {
    code: 'plain-peers',
    fails: (node) => !node.requiresPeerTls,
    problem: 'other nodes can connect without TLS to',
    effect: 'Replicated data can be read on the network.',
    cure: 'Give each node --tls-dir. A running cluster needs three rolling restarts: with --peer-tls=accept, use and require.',
  },
  {
    code: 'admin-trust',
    fails: (node) => node.trustsAllAccounts,
    problem: 'every local account can use the admin port of',
    effect: 'Any program on such a machine gets in without a password.',
    cure: 'Start each node with --admin-trust=owner.',
  },
  {
    code: 'not-scraped',
    fails: ({ sinceScrape_ms }) => sinceScrape_ms === null || sinceScrape_ms > SCRAPE_MINUTES_MAX * 60_000,
    problem: 'nothing has lately read the metrics of',
    effect: 'No alert tells you of a dead node, a full disk or a failing backup.',
    cure: 'Let Prometheus scrape /metrics at each admin port, with the rules in deploy/monitoring/alerts.yml.',
  },
];

export function checklistOf({ status, vitals }: Checkup, logins: LoginCheckup): ChecklistPoint[] {
  if (status.tablets.length === 0 || isCutOff(status)) return [];
  const members = machinesOf(status.nodes);
  const nodes = members.flatMap(({ id, name, processes }) => {
    const own = vitals.find(({ node }) => node === id);
    if (own?.setup === undefined) return [];
    const memory_bytes = own.setup.memory_bytes * processes.length;
    return [{ ...own.setup, memory_bytes, disk: own.disk, name, processes: processes.length }];
  });
  const points = [...machinePoints(nodes, members.length), ...loginPoints(logins, nodes), ...nodePoints(nodes)];
  return points.map((point) => ({ ...point, severity: 'advice' }));
}

function* machinePoints(nodes: readonly CheckedNode[], members: number): Iterable<Point> {
  // A node that has not answered may have a machine of its own.
  const machines = new Set(nodes.map(({ machine }) => machine)).size + members - nodes.length;
  if (members >= MACHINES_MIN && machines < MACHINES_MIN) {
    yield {
      code: 'shared-machines',
      problem: `the ${members} nodes run on no more than ${counted(machines, 'machine')}`,
      effect: 'The loss of one machine can stop the cluster.',
      cure: `Run nodes on at least ${MACHINES_MIN} machines.`,
    };
  }
  const crowded = nodes.filter(({ processes, cores }) => processes > 1 && processes > cores);
  if (crowded.length > 0) {
    yield {
      code: 'too-many-processes',
      problem: listed(
        crowded.map(({ name, processes, cores }) => `${name} runs ${processes} processes on ${counted(cores, 'core')}`),
      ),
      effect: 'Each process compiles its own code and sends its own heartbeats, so every request costs more.',
      cure: 'Start it with --processes=auto.',
    };
  }
  const small = nodes.filter((node) => shortageOf(node) !== '');
  if (small.length > 0) {
    yield {
      code: 'small-machine',
      problem: listed(small.map((node) => `${node.name} has only ${shortageOf(node)}`)),
      effect: 'That leaves little room for a peak of load, or for the work of a failed node.',
      cure: `Give each node at least ${CORES_MIN} cores, ${bytesText(MEMORY_BYTES_MIN)} of memory and ${bytesText(DISK_BYTES_MIN)} of disk.`,
    };
  }
}

function shortageOf({ cores, memory_bytes, disk }: CheckedNode): string {
  return [
    ...(cores < CORES_MIN ? [counted(cores, 'core')] : []),
    ...(memory_bytes < MEMORY_BYTES_MIN ? [`${bytesText(memory_bytes)} of memory`] : []),
    ...(disk !== null && disk.size_bytes < DISK_BYTES_MIN ? [`${bytesText(disk.size_bytes)} of disk`] : []),
  ].join(' and ');
}

function* loginPoints(logins: LoginCheckup, nodes: readonly CheckedNode[]): Iterable<Point> {
  if (!logins.isRequired) {
    yield {
      code: 'no-login',
      problem: 'the cluster asks nobody to log in',
      effect:
        "Every account on a node's machine can read and change everything, and with --auth=off whoever reaches a port.",
      cure: 'Start one node with --superuser=NAME and its password, and all nodes without --auth=off.',
    };
    return;
  }
  if (logins.hasPasswordlessUser) {
    yield {
      code: 'no-login',
      problem: 'a Redis user needs no password',
      effect: 'Whoever reaches a Redis port has its rights.',
      cure: 'ACL LIST marks it "nopass". Give it a password, or run "ACL SETUSER NAME off".',
    };
  }
  if (logins.withDefaultPassword.length > 0) {
    yield {
      code: 'default-password',
      problem: `the default password still works for ${listed(logins.withDefaultPassword)}`,
      effect: 'Anybody can guess it.',
      cure: 'Run "folkmoot user passwd NAME" for each.',
    };
  }
  if (logins.unlimitedSuperusers.length > 0) {
    yield {
      code: 'superuser-networks',
      problem: `${listed(logins.unlimitedSuperusers)} can log in from anywhere, with the rights of a superuser`,
      effect: "Whoever learns such a password can use it from the application's network, too.",
      cure: 'Run "folkmoot user networks NAME NETWORK..." for each. Root on a node can always undo that.',
    };
  }
  const withoutAuthority = nodes.filter(({ asksForCertificates }) => !asksForCertificates).map(({ name }) => name);
  if (logins.hasCertificateUser && withoutAuthority.length > 0) {
    yield {
      code: 'no-client-authority',
      problem: `users that need a certificate cannot log in at ${listed(withoutAuthority)}`,
      effect: 'Their programs fail whenever they come to such a node.',
      cure: 'Copy client-ca.crt, and client-ca.crl if there is one, to the --tls-dir of each node.',
    };
  }
  if (!logins.hasOrdinaryUser) {
    yield {
      code: 'no-application-user',
      problem: 'every user with a password is a superuser',
      effect: 'A flaw in an application can then change all data, the users and the cluster.',
      cure: 'Run "folkmoot user add NAME", and grant that user only what the application needs.',
    };
  }
}

function* nodePoints(nodes: readonly CheckedNode[]): Iterable<Point> {
  for (const { fails, ...point } of NODE_CHECKS) {
    const names = nodes.filter(fails).map(({ name }) => name);
    if (names.length > 0) yield { ...point, problem: `${point.problem} ${listed(names)}` };
  }
}
