/**
 * The ports of a node, in one table: their options, what nodes tell each other, `folkmoot status` and the ready line follow from it. The key is
 * the name in `NodePorts`, in records and in JSON, so it stays as it is for ever. A node of another version may lack a port that is listed
 * here, or have one that is not.
 */
export interface PortSpec {
  readonly option: `${string}-port`;
  readonly default: number;
  /** For help and docs. */
  readonly description: string;
  /** Heads its column in `folkmoot status`. Left out: it has none. */
  readonly column?: string;
  /** The option that closes the port when it is `off`. */
  readonly closedBy?: 'postgres';
}

export const PORTS = {
  /** Redis Cluster port; 0 where the door is closed. */
  redis: {
    option: 'redis-port',
    default: 6_379,
    description: 'The port for Redis Cluster clients.',
    column: 'redis',
  },
  /** Redis single-endpoint port. */
  redisSingle: {
    option: 'redis-single-port',
    default: 6_380,
    description: 'The single-endpoint port, for Redis clients without cluster support. Any node answers for all keys.',
    column: 'single',
  },
  /** Cassandra's native protocol. */
  cql: {
    option: 'cql-port',
    default: 9_042,
    description: 'The port for Cassandra drivers (CQL). Drivers assume the same port on all nodes.',
    column: 'cql',
  },
  /** PostgreSQL's protocol, to the primary; 0 where the door is closed. */
  postgres: {
    option: 'postgres-port',
    default: 5_432,
    description: 'The port for PostgreSQL clients. Any node forwards them to the primary.',
    closedBy: 'postgres',
  },
  /** The same, to the standbys. */
  postgresRead: {
    option: 'postgres-read-port',
    default: 5_433,
    description: 'The port for PostgreSQL clients that only read. It forwards them to the standbys.',
    closedBy: 'postgres',
  },
  admin: {
    option: 'admin-port',
    default: 7_070,
    description: 'The HTTP port for the console, health checks, metrics and the admin API.',
    column: 'admin',
  },
  peer: {
    option: 'peer-port',
    default: 7_071,
    description: 'The port (TCP and UDP) on which nodes talk to each other.',
  },
} as const satisfies Record<string, PortSpec>;

/** Closed unless their option is given, and then missing from `NodePorts`. */
const OPTIONAL_PORTS = {
  sentinel: {
    option: 'sentinel-port',
    default: 0,
    description:
      'The port for Redis Sentinel clients, usually 26379. It tells them which single-endpoint port to use. With 0 it stays closed.',
  },
} as const satisfies Record<string, PortSpec>;

export const ALL_PORTS = { ...PORTS, ...OPTIONAL_PORTS };

export type NodePorts = { readonly [Name in keyof typeof PORTS]: number } & {
  readonly [Name in keyof typeof OPTIONAL_PORTS]?: number;
};
export type PortName = keyof NodePorts;
export type PortOption = (typeof ALL_PORTS)[PortName]['option'];
type PortList<Name> = readonly (readonly [Name, PortSpec & { readonly option: PortOption }])[];

/** The tables as lists, in their order. */
export const portList = Object.entries(PORTS) as unknown as PortList<keyof typeof PORTS>;
export const allPorts = Object.entries(ALL_PORTS) as unknown as PortList<PortName>;

/** Those that `ports` has. */
export function portsIn(ports: NodePorts): { name: PortName; option: PortOption; port: number }[] {
  return allPorts.flatMap(([name, { option }]) =>
    ports[name] === undefined ? [] : { name, option, port: ports[name] },
  );
}

export function portsBy(read: (spec: (typeof PORTS)[keyof typeof PORTS]) => number): NodePorts {
  return Object.fromEntries(portList.map(([name]) => [name, read(PORTS[name])])) as NodePorts;
}

export const NO_PORTS: NodePorts = portsBy(() => 0);
