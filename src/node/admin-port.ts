/** The admin port of a node: where it listens, under which names, and whom it lets in. */

import { hostname } from 'node:os';
import { AdminServer } from '../admin/admin-server.ts';
import type { AdminSource } from '../admin/admin-source.ts';
import { AdminToken } from '../admin/admin-token.ts';
import { adminUsers } from './admin-users.ts';
import { nameOf } from './node-address.ts';
import type { NodeParts } from './node-parts.ts';
import { proxyGate } from './proxy-gate.ts';
import { doorServerFactory } from './tls/door-server.ts';

/** What a login has to know of the node's start. */
export interface LoginFacts {
  readonly hasIdentity: () => boolean;
  readonly knowsUsers: () => boolean;
}

export function makeAdminPort(parts: NodeParts, source: AdminSource, facts: LoginFacts): AdminServer {
  const { options, cluster, certificates, secret, audit, proxies } = parts;
  const { logger } = options;
  return new AdminServer({
    host: options.host,
    port: options.ports.admin,
    faultInjection: options.faultInjection,
    createServer: doorServerFactory(certificates, !options.plainClients, null, proxyGate(proxies, 'admin')),
    source,
    audit,
    trust: options.adminTrust,
    token: new AdminToken(options.dataFolder),
    users: adminUsers(cluster.access, () => ({
      hasIdentity: facts.hasIdentity(),
      clusterId: cluster.identity.clusterId,
      isCurrent: facts.knowsUsers(),
      peersKey: certificates?.seal.key ?? secret?.sealKey ?? '',
    })),
    names: new Set(
      [
        options.host,
        options.announce?.host ?? options.host,
        nameOf(options),
        hostname(),
        ...(options.adminNames ?? []),
      ].map((n) => n.toLowerCase()),
    ),
    logger,
  });
}
