/** The commands and addresses with which a client reaches each door of this cluster. None of them holds a password. */
import type { NodeStatus } from '../src/admin/cluster-status.ts';
import type { DoorName } from '../src/admin/console-api.ts';
import { formatAddress } from '../src/base/network.ts';
import type { PortName } from '../src/base/ports.ts';
import { shellLine } from '../src/base/shell-line.ts';

const CA = 'ca.crt';

export interface Target {
  /** Have the door open; clients that take one address get the first. */
  readonly nodes: readonly [NodeStatus, ...NodeStatus[]];
  /** Empty where the cluster has no users. */
  readonly user: string;
  readonly hasTls: boolean;
}

export type Recipe = readonly [purpose: string, text: string];

export const RECIPES: Readonly<Record<DoorName, (target: Target) => Recipe[]>> = { redis, cql, postgres };

function addresses(nodes: readonly NodeStatus[], port: PortName): string[] {
  return nodes.map(({ host, ports }) => formatAddress(host, ports[port] ?? 0));
}

function redis({ nodes, user, hasTls }: Target): Recipe[] {
  const [{ host, ports }] = nodes;
  const flags = [...(hasTls ? ['--tls', '--cacert', CA] : []), ...(user ? ['--user', user, '--askpass'] : [])];
  const start = `${hasTls ? 'rediss' : 'redis'}://${user && `${encodeURIComponent(user)}:PASSWORD@`}`;
  const sentinels = nodes.filter((node) => node.ports.sentinel);
  return [
    ['In a terminal', shellLine('redis-cli', '-c', '-h', host, '-p', ports.redis, ...flags)],
    [
      'For a Redis Cluster client, which finds the other nodes itself',
      addresses(nodes, 'redis')
        .map((address) => start + address)
        .join('\n'),
    ],
    [
      'For a client without cluster support: any node answers for all keys',
      start + formatAddress(host, ports.redisSingle),
    ],
    ...(sentinels.length > 0 ? [['For a Sentinel client', addresses(sentinels, 'sentinel').join('\n')] as const] : []),
  ];
}

function cql({ nodes, user, hasTls }: Target): Recipe[] {
  const [{ host, ports }] = nodes;
  const shell = shellLine('cqlsh', ...(hasTls ? ['--ssl'] : []), ...(user ? ['-u', user] : []), host, ports.cql);
  return [
    ['In a terminal', hasTls ? `SSL_CERTFILE=${CA} ${shell}` : shell],
    ['Contact points for a Cassandra driver', addresses(nodes, 'cql').join('\n')],
    ['Local data center', 'datacenter1'],
  ];
}

function postgres({ nodes, user, hasTls }: Target): Recipe[] {
  const url = (hosts: readonly NodeStatus[], port: PortName): string =>
    `postgresql://${encodeURIComponent(user || 'postgres')}@${addresses(hosts, port).join()}/postgres` +
    (hasTls ? `?sslmode=verify-full&sslrootcert=${CA}` : '');
  const first = nodes.slice(0, 1);
  return [
    ['In a terminal', shellLine('psql', url(first, 'postgres'))],
    ['For reads and writes: any node leads to the primary', url(first, 'postgres')],
    ['The same for a client that tries several hosts, as libpq does', url(nodes, 'postgres')],
    ['For reads from the standbys', url(first, 'postgresRead')],
  ];
}
