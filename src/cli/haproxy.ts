/** `folkmoot haproxy`: prints a configuration that gives clients one address which outlives any node. */
import { canonicalHost } from '../base/address.ts';
import { FolkmootError } from '../base/errors.ts';
import { isLoopback } from '../base/loopback.ts';
import { adminClient } from './admin-host.ts';
import { type Command, ExitCode } from './command.ts';
import { balancerFor, hidesClients } from './haproxy/balancer.ts';
import { configurationLines } from './haproxy/configuration.ts';

export const haproxyCommand: Command = {
  name: 'haproxy',
  summary: 'print an HAProxy configuration for clients that take only one address',
  details: `Asks the node on --host for the members of its cluster, and prints a configuration for HAProxy 2.6 or newer. It covers the single-endpoint Redis port and both PostgreSQL ports. HAProxy checks each node at its admin port, passes TLS through, and ends the sessions of a node that has failed. Clients of Redis Cluster, Sentinel and CQL need none of this, since they find all nodes by themselves.

For nodes with certificates, give --ca. The health checks then use TLS too.

  folkmoot haproxy --host=10.0.0.1 > folkmoot.cfg
  folkmoot haproxy --host=10.0.0.1 --bind=10.0.2.5 --proxy-protocol > folkmoot.cfg`,
  async run({ options, print, warn }) {
    if (options['proxy-protocol'] && isLoopback(canonicalHost(options.bind))) {
      throw new FolkmootError(
        'OPTION_INVALID',
        '--proxy-protocol is only for an HAProxy on a machine of its own, and --bind names none',
        'Give the address of that machine. Beside the application, leave --proxy-protocol out: any program there could claim any address.',
      );
    }
    const { nodes, trustsOwnMachine } = await adminClient(options).status();
    const balancer = balancerFor(nodes, options, trustsOwnMachine);
    if (hidesClients(balancer)) {
      warn(
        "without --proxy-protocol, the nodes see HAProxy's address for all clients, also in rules by address and in the limit on wrong passwords; do not run it on a node's machine, whose clients are trusted more",
      );
    }
    for (const line of configurationLines(balancer)) print(line);
    return ExitCode.ok;
  },
};
