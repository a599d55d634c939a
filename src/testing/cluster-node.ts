/** One node of a test cluster, as tests see it. What happens to it is asked of the `Cluster`. */
import { readFileSync } from 'node:fs';
import { AdminClient, type AdminLogin } from '../admin/admin-client.ts';
import { ownPortsOf } from '../base/process-ports.ts';
import { LOCAL_SUPERUSERS } from '../cluster/access/first-users.ts';
import type { NodePorts } from '../cluster/view.ts';
import type { NodeAddress } from '../node/launch/addresses.ts';
import type { ChildNode } from '../node/launch/child-node.ts';
import { type ClusterUrls, urlsOf } from './urls.ts';

const ADMIN_TIMEOUT_MS = 10_000;

/** One node: where it is and how it is. */
export interface ClusterNode {
  /** As in the cluster's status; 0 until the cluster has given it one. */
  readonly id: number;
  /** `node-1`, `node-2`, ... in the order of `cluster.nodes`. */
  readonly name: string;
  readonly host: string;
  /** Equal on all nodes where the system has more than one loopback address (Linux). */
  readonly ports: NodePorts;
  readonly urls: ClusterUrls;
  /** undefined while no process runs. */
  readonly pid: number | undefined;
  /** With the option `processes`: the system's ids of those that run, in order. `pid` is then their supervisor. */
  readonly pids?: readonly number[];
  readonly running: boolean;
  readonly paused: boolean;
  readonly dataFolder: string;
  /** How its process ended whenever nobody had ended it, with the last lines of its log; empty when all is well. */
  readonly crashes: readonly string[];
  /** The last lines that it logged, over restarts; 20 when `lines` is left out. */
  logTail(lines?: number): string;
}

/** Asks a node of a local cluster. `caFile`: of a cluster with certificates. */
export function localAdmin(host: string, port: number, caFile: string | undefined): AdminClient {
  // One of the users that local clusters begin with; asked for where a node is in a network of its own.
  const login = (): AdminLogin => ({ user: LOCAL_SUPERUSERS[0], password: LOCAL_SUPERUSERS[0] });
  const ca = caFile === undefined ? undefined : readFileSync(caFile);
  return new AdminClient({ host, port, ca, login }, ADMIN_TIMEOUT_MS);
}

/** The node with its process; only the cluster sees this side of it. */
export class TestNode implements ClusterNode {
  readonly child: ChildNode;
  readonly #ca: string | undefined;
  admin: AdminClient;
  id = 0;
  /** Those of all its processes, as last heard. */
  ids: readonly number[] = [];
  /** True while its admin port can be asked: not yet while it starts. */
  listening = false;
  /** Nodes that it must exchange nothing with; put into force when its process can take it. */
  blocked: readonly TestNode[] = [];
  /** Nodes that it must hear nothing of. */
  deafTo: readonly TestNode[] = [];
  /** What a round trip to other nodes takes longer, in ms. */
  readonly delays = new Map<TestNode, number>();

  /** `ca`: the file of the authority, in a cluster with certificates. */
  constructor(child: ChildNode, ca?: string) {
    this.child = child;
    this.#ca = ca;
    this.admin = this.#adminClient();
  }

  /** For its next start. */
  moveTo(address: NodeAddress): void {
    this.child.options = { ...this.child.options, launcher: [], ...address };
    this.admin = this.#adminClient();
  }

  /** Of each of its processes: a fault strikes the whole machine. */
  get admins(): AdminClient[] {
    const siblings = [...this.child.processes.keys()].filter((number) => number > 1);
    return [this.admin, ...siblings.map((number) => this.#adminClient(ownPortsOf(this.ports.peer, number).admin))];
  }

  #adminClient(port = this.ports.admin): AdminClient {
    return localAdmin(this.host, port, this.#ca);
  }

  get urls(): ClusterUrls {
    return urlsOf(this.address, this.#ca);
  }

  get address(): NodeAddress {
    const { host, ports, launcher = [] } = this.child.options;
    return { host, ports, launcher };
  }

  get name(): string {
    return this.child.name;
  }

  get host(): string {
    return this.child.options.host;
  }

  get ports(): NodePorts {
    return this.child.options.ports;
  }

  get pid(): number | undefined {
    return this.child.pid;
  }

  get pids(): readonly number[] {
    return [...this.child.processes].sort(([a], [b]) => a - b).flatMap(([, pid]) => pid ?? []);
  }

  get running(): boolean {
    return this.child.running;
  }

  get paused(): boolean {
    return this.child.paused;
  }

  get dataFolder(): string {
    return this.child.options.dataFolder;
  }

  get crashes(): readonly string[] {
    return this.child.crashes;
  }

  logTail(lines?: number): string {
    return this.child.logTail(lines);
  }
}
