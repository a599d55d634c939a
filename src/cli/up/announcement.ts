/** What `folkmoot up` prints when its nodes serve. */
import { counted } from '../../base/count.ts';
import { LOCAL_SUPERUSERS } from '../../cluster/access/first-users.ts';
import type { NodeAddress } from '../../node/launch/addresses.ts';
import { urlsOf } from '../../testing/urls.ts';
import { readyLine } from '../ready-line.ts';
import { variablesOf } from './environment.ts';

export interface RunningCluster {
  readonly addresses: readonly (NodeAddress & { readonly name: string })[];
  readonly hasUsers: boolean;
  /** The path of ca.crt; null without TLS. */
  readonly authority: string | null;
  /** The system user that runs PostgreSQL; null unless it is another one than that of the nodes. */
  readonly account: string | null;
}

/** A pipe gets the ready line first. A terminal gets the same lines, after a command for each door, and that long one last. */
export function announcement(cluster: RunningCluster, isTerminal: boolean): string[] {
  const { addresses, authority } = cluster;
  const first = addresses[0] as NodeAddress;
  const nodes = counted(addresses.length, 'node');
  const ready = readyLine(nodes, addresses, authority !== null);
  const page = `console ${authority === null ? 'http' : 'https'}://${first.host}:${first.ports.admin}/`;
  if (!isTerminal) return [ready, ...notes(cluster), page];
  const commands = clientCommands(first, cluster).map((command) => `  ${command}`);
  const headline = `A cluster of ${nodes} is running, until you press Ctrl-C. In another terminal, try:`;
  return [headline, '', ...commands, '', page, ...notes(cluster), '', ready];
}

/** One line. `urls` and `environment` lead to the first node. */
export function addressesAsJson({ addresses, authority }: RunningCluster): string {
  const ca = authority ?? undefined;
  const nodes = addresses.map((address) => {
    return { name: address.name, host: address.host, ports: address.ports, urls: urlsOf(address, ca) };
  });
  const urls = urlsOf(addresses[0] as NodeAddress, ca);
  return JSON.stringify({ urls, ca: authority, nodes, environment: variablesOf(urls, ca) });
}

function* notes({ hasUsers, account, authority }: RunningCluster): Iterable<string> {
  if (hasUsers) yield `users ${LOCAL_SUPERUSERS.join(', ')}: the password is the name; Redis clients need none`;
  if (account !== null)
    yield `PostgreSQL runs as the user ${account}, since it refuses root; all programs of that user can read its data. See --postgres-user`;
  if (authority !== null) yield `TLS: clients trust ${authority}`;
}

function clientCommands({ host, ports }: NodeAddress, { hasUsers, authority }: RunningCluster): string[] {
  const ca = authority === null ? null : `'${authority.replaceAll("'", "'\\''")}'`;
  const cqlsh = ca === null ? 'cqlsh' : `SSL_CERTFILE=${ca} cqlsh --ssl`;
  return [
    `redis-cli -c -h ${host} -p ${ports.redis}${ca === null ? '' : ` --tls --cacert ${ca}`}`,
    `${cqlsh}${hasUsers ? ' -u cassandra -p cassandra' : ''} ${host} ${ports.cql}`,
    ...(ports.postgres === 0
      ? []
      : [`psql postgresql://postgres${hasUsers ? ':postgres' : ''}@${host}:${ports.postgres}/`]),
  ];
}
