/** The admin port of a node: where it listens, under which names, and whom it lets in. */

import { hostname } from 'node:os';
import { AdminServer } from '../admin/admin-server.ts';
import type { AdminSource } from '../admin/admin-source.ts';
import { AdminToken } from '../admin/admin-token.ts';
import { type Knowledge, postureOf } from '../cluster/access/posture.ts';
import { adminUsers } from './admin-users.ts';
import { isFounder } from './founder-proof.ts';
import { nameOf } from './node-address.ts';
import type { NodeParts } from './node-parts.ts';
import { proxyGate } from './proxy-gate.ts';
import { doorServerFactory } from './tls/door-server.ts';

export function makeAdminPort(parts: NodeParts, source: AdminSource, knowledge: () => Knowledge): AdminServer {
  const { options, cluster, certificates, secret, secretFile, audit, proxies } = parts;
  const { logger } = options;
  const isUnformed = (): boolean => postureOf(cluster.access, knowledge()) === 'unformed';
  return new AdminServer({
    host: options.host,
    port: options.ports.admin,
    faultInjection: options.faultInjection,
    createServer: doorServerFactory(certificates, !options.plainClients, null, proxyGate(proxies, 'admin'), isUnformed),
    source,
    audit,
    trust: options.adminTrust,
    token: new AdminToken(options.dataFolder),
    mayForm: async (request) => options.access.auth === 'off' || isFounder(request, options.peerSecret, secretFile),
    users: adminUsers(cluster.access, () => ({
      ...knowledge(),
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
