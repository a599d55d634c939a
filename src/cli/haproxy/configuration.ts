/** The text of an HAProxy configuration. Pure. Of what users have chosen, only checked hosts and cleaned names get into it. */
import { assert } from '../../base/assert.ts';
import { isLoopback } from '../../base/loopback.ts';
import { formatAddress } from '../../base/network.ts';
import { type Balancer, type Front, isPlainHost, type Server } from './balancer.ts';

/** With the default timeout, a silent node is given up after 500 + 3 × 600 + 2 × 50 ms at the latest. */
const CHECK_INTERVAL_SHARE = 5 / 6;
const CHECK_AGAIN_MS = 50;
const FAILED_CHECKS = 3;
const CHECKS = 'folkmoot-nodes';

export function configurationLines(balancer: Balancer): string[] {
  return [
    '# Printed by "folkmoot haproxy". Print it again when nodes, their addresses or their use of TLS change.',
    '',
    'global',
    '  # After a reload the old process checks no node any more, so its sessions must not stay.',
    '  hard-stop-after 30s',
    '',
    ...defaultLines(balancer),
    '',
    ...checkLines(balancer),
    ...balancer.fronts.flatMap((front) => ['', ...frontLines(balancer, front)]),
  ];
}

function defaultLines({ bind, checkTimeout_ms }: Balancer): string[] {
  const keepalive = [
    "  # The nodes' keepalive reaches only HAProxy. This one frees the locks of a client whose machine has vanished.",
    '  option clitcpka',
    '  clitcpka-idle 290s',
    '  clitcpka-intvl 1s',
    '  clitcpka-cnt 10',
  ];
  return [
    'defaults folkmoot',
    '  mode tcp',
    '  log global',
    '  option dontlog-normal',
    '  balance leastconn',
    '  # Only a connection that no node has accepted is tried again.',
    '  retries 3',
    '  option redispatch 1',
    `  timeout connect ${checkTimeout_ms}ms`,
    `  timeout check ${checkTimeout_ms}ms`,
    // HAProxy wants these also in the sections that only follow the checks.
    '  # 200: the node takes new sessions. 404: it only keeps those that it has. Otherwise they are ended.',
    '  option httpchk GET /readyz/node?sessions',
    '  http-check disable-on-404',
    '  # Pools, subscribers and blocked commands are silent for long. HAProxy allows hardly more than this.',
    '  timeout client 24d',
    '  timeout server 24d',
    ...(isLoopback(bind) ? [] : keepalive),
  ];
}

function checkLines({ servers, hasTls, sendsProxyHeader, checkTimeout_ms }: Balancer): string[] {
  // HAProxy also limits the connecting of a check to this interval, so it grows with the timeout.
  const interval_ms = Math.round(checkTimeout_ms * CHECK_INTERVAL_SHARE);
  const timing = `inter ${interval_ms}ms fastinter ${CHECK_AGAIN_MS}ms fall ${FAILED_CHECKS} rise 2`;
  const tls = [
    '  # A check carries no secret. Clients verify the certificates of the nodes themselves.',
    '  default-server check-ssl verify none',
  ];
  return [
    `backend ${CHECKS}`,
    `  default-server init-addr libc,none check ${timing}${sendsProxyHeader ? ' send-proxy-v2' : ''}`,
    ...(hasTls ? tls : []),
    ...servers.map((server) => `  server ${nameOf(server)} ${addressOf(server.host, server.ports.admin)}`),
  ];
}

function frontLines({ bind, sendsProxyHeader }: Balancer, { door, name, port, servers }: Front): string[] {
  return [
    `listen folkmoot-${name}`,
    `  bind ${addressOf(bind, port)}${bind === '::' ? ' v4v6' : ''}`,
    `  default-server init-addr libc,none on-marked-down shutdown-sessions${sendsProxyHeader ? ' send-proxy-v2' : ''}`,
    ...servers.map((server) => {
      const own = nameOf(server);
      return `  server ${own} ${addressOf(server.host, server.ports[door])} track ${CHECKS}/${own}`;
    }),
  ];
}

/** The id keeps names apart that differ only in what HAProxy does not allow. */
function nameOf({ id, name }: Server): string {
  return `${id}-${name.replace(/[^\w.-]+/g, '_').slice(0, 64)}`;
}

function addressOf(host: string, port: number): string {
  assert(isPlainHost(host), 'a host in the configuration has been checked');
  return formatAddress(host, port);
}
