/** `folkmoot init`: forms the cluster from the nodes that wait for it. */
import { adminClient } from './admin-host.ts';
import { type Command, ExitCode } from './command.ts';
import { accessRequest } from './first-access.ts';

export const initCommand: Command = {
  name: 'init',
  summary: 'form a new cluster from started nodes',
  details: `Forms the cluster from the nodes that were started with the same --join list. Run it once, against any one of them.

  folkmoot init --host=10.0.0.1 --superuser=admin

The command asks for the password of the superuser, unless FOLKMOOT_SUPERUSER_PASSWORD or --superuser-password-file gives it. Without --superuser the cluster has no authentication. That is accepted only if the nodes listen on loopback addresses (127.0.0.0/8), or if you pass --auth=off.

Run the command on a node's machine, as root or as the node's account. From anywhere else it has to show the nodes' secret (FOLKMOOT_PEER_SECRET), or a certificate of their authority (--client-cert and --client-key).`,
  async run({ options, given, print }) {
    const access = await accessRequest({ options, given }, process.stdin.isTTY === true);
    const { clusterId, next } = await adminClient(options).init(access, options['peer-secret']);
    print(`cluster ${clusterId} is formed`);
    if (access.superuser !== undefined) print(`its first user is ${access.superuser.name}`);
    if (next !== undefined) print(next);
    return ExitCode.ok;
  },
};
