/** What an HAProxy in front of a cluster is to do, from the cluster's nodes and the command's options. Pure. */
import { isIPv6 } from 'node:net';
import type { NodeStatus } from '../../admin/cluster-status.ts';
import { sharedAddresses } from '../../admin/shared-addresses.ts';
import { canonicalHost, isWildcard } from '../../base/address.ts';
import { FolkmootError } from '../../base/errors.ts';
import { listed } from '../../base/listed.ts';
import { isLoopback } from '../../base/loopback.ts';
import { formatAddress } from '../../base/network.ts';
import type { HAPROXY_OPTIONS } from '../../base/options/haproxy-options.ts';
import type { OptionValues } from '../../base/options.ts';
import { type PortName, portsIn } from '../../base/ports.ts';

/** The doors whose clients know one address. Clients of Redis Cluster, Sentinel and CQL learn of all nodes, and go to them. */
const DOORS = [
  { door: 'redisSingle', name: 'redis', option: 'bind-redis-single-port' },
  { door: 'postgres', name: 'postgres', option: 'bind-postgres-port' },
  { door: 'postgresRead', name: 'postgres-read', option: 'bind-postgres-read-port' },
] as const;

export type Wishes = Pick<OptionValues, keyof typeof HAPROXY_OPTIONS | 'ca'>;
export type Server = Pick<NodeStatus, 'id' | 'name' | 'host' | 'ports'>;

/** A port of HAProxy, and the nodes at which its door is open. */
export type Front = (typeof DOORS)[number] & { readonly port: number; readonly servers: readonly Server[] };

export interface Balancer {
  readonly bind: string;
  /** One for each machine. */
  readonly servers: readonly Server[];
  readonly fronts: readonly Front[];
  /** Of the admin ports. What clients send is passed through either way. */
  readonly hasTls: boolean;
  readonly sendsProxyHeader: boolean;
  readonly checkTimeout_ms: number;
}

/** Throws where the configuration would not work, or would open the cluster to strangers. */
export function balancerFor(nodes: readonly NodeStatus[], wishes: Wishes, trustsOwnMachine = false): Balancer {
  const servers = nodes.filter(({ sibling, leaving }) => sibling === undefined && !leaving);
  const fronts = DOORS.map((each) => ({
    ...each,
    port: wishes[each.option],
    servers: servers.filter(({ ports }) => ports[each.door] !== 0),
  })).filter((front) => front.port !== 0 && front.servers.length > 0);
  const balancer = {
    bind: canonicalHost(wishes.bind),
    servers,
    fronts,
    hasTls: wishes.ca !== undefined,
    sendsProxyHeader: wishes['proxy-protocol'],
    checkTimeout_ms: wishes['check-timeout-ms'],
  };
  checkServers(servers, fronts);
  checkHiddenClients(balancer, trustsOwnMachine);
  checkFronts(balancer);
  return balancer;
}

/** HAProxy reads more into an address than a host: prefixes such as `unix@`, variables, and further words. */
export function isPlainHost(host: string): boolean {
  return /^\w[\w.-]*$/.test(host) || (isIPv6(host) && !host.includes('%'));
}

/** Whether other machines reach the nodes through it under its own address. */
export function hidesClients({ bind, sendsProxyHeader }: Balancer): boolean {
  return !isLoopback(bind) && !sendsProxyHeader;
}

function checkServers(servers: readonly NodeStatus[], fronts: readonly Front[]): void {
  if (servers.length === 0)
    throw new FolkmootError('NOT_READY', 'this node belongs to no formed cluster', 'Run "folkmoot init" first.');
  const odd = servers.find(({ host }) => !isPlainHost(host));
  if (odd !== undefined) {
    const text = `${odd.name} announces "${odd.host}", which HAProxy cannot take for a host`;
    throw new FolkmootError('CONFLICT', text, 'Start it with a name or an address as --announce.');
  }
  const used: readonly PortName[] = ['admin', ...fronts.map(({ door }) => door)];
  for (const { address, uses } of sharedAddresses(servers)) {
    const use = uses.find(({ port }) => used.includes(port));
    if (use === undefined) continue;
    throw new FolkmootError(
      'CONFLICT',
      `${listed(uses.map(({ node }) => node.name))} announce ${address}, so HAProxy could not tell them apart`,
      `Give each machine its own --announce, or its own --announce-${use.option}.`,
    );
  }
}

/** A node on HAProxy's machine takes its connections for local ones, which may use the well-known logins. */
function checkHiddenClients(balancer: Balancer, trustsOwnMachine: boolean): void {
  if (!hidesClients(balancer)) return;
  const { bind, servers } = balancer;
  if (servers.some(({ host }) => isLoopback(host) || host === bind)) {
    throw invalid(
      `through ${bind}, other machines would pass for clients on the nodes' own machine`,
      'Give a loopback address as --bind, or run HAProxy on a machine that has no node.',
    );
  }
  // Any other address may be one of a node's machine too.
  if (trustsOwnMachine) {
    throw invalid(
      `this cluster has no logins, or well-known ones, and ${bind} could open it to other machines`,
      'Give a loopback address as --bind. Or close the cluster first: start a node with --superuser, change the well-known passwords, and set one for the Redis user "default".',
    );
  }
}

function checkFronts({ bind, servers, fronts }: Balancer): void {
  if (!isPlainHost(bind))
    throw invalid(`--bind is "${bind}", which is not a host`, 'Give a name or an address, without a port.');
  if (fronts.length === 0)
    throw invalid('no door is left for HAProxy', 'Give a port other than 0 to a door that the nodes have open.');
  for (const { port, option } of fronts) {
    const twin = fronts.find((other) => other.port === port && other.option !== option);
    if (twin !== undefined) throw invalid(`--${option} and --${twin.option} are both ${port}`, 'Change one of them.');
    const isTaken = ({ host, ports }: Server): boolean =>
      (host === bind || (isWildcard(bind) && isLoopback(host))) && portsIn(ports).some((own) => own.port === port);
    const owner = servers.find(isTaken);
    if (owner !== undefined)
      throw invalid(`${owner.name} listens at ${formatAddress(owner.host, port)}`, `Change --bind or --${option}.`);
  }
}

function invalid(text: string, cure: string): FolkmootError {
  return new FolkmootError('OPTION_INVALID', text, cure);
}
