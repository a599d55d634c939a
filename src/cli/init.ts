/** `folkmoot init`: forms the cluster from the nodes that wait for it. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { AdminClient } from '../admin/admin-client.ts';
import { messageOf } from '../base/errors.ts';
import { adminClient } from './admin-host.ts';
import { type Command, ExitCode } from './command.ts';
import { accessRequest } from './first-access.ts';

const WAIT_MS = 30_000;
const POLL_MS = 100;

export const initCommand: Command = {
  name: 'init',
  summary: 'form a new cluster from started nodes',
  details: `Forms the cluster from the nodes that were started with the same --join list. Run it once, against any one of them. It waits up to ${WAIT_MS / 1_000} seconds for that node to serve.

  folkmoot init --host=10.0.0.1 --superuser=admin

The command asks for the password of the superuser, unless FOLKMOOT_SUPERUSER_PASSWORD or --superuser-password-file gives it. Without --superuser the cluster has no authentication. That is accepted only if the nodes listen on loopback addresses (127.0.0.0/8), or if you pass --auth=off.

Run the command on a node's machine, as root or as the node's account. From anywhere else it has to show the nodes' secret (FOLKMOOT_PEER_SECRET), or a certificate of their authority (--client-cert and --client-key).`,
  async run({ options, given, print }) {
    const access = await accessRequest({ options, given }, process.stdin.isTTY === true);
    const client = adminClient(options);
    const { clusterId, next } = await client.init(access, options['peer-secret']);
    print(`cluster ${clusterId} is formed`);
    if (access.superuser !== undefined) print(`its first user is ${access.superuser.name}`);
    // The other nodes cannot join before the operator has taken the next step.
    if (next !== undefined) print(next);
    else {
      const problems = await untilServing(client);
      if (problems.length > 0) print(`it does not serve yet: ${problems.join('; ')}. See folkmoot status`);
    }
    return ExitCode.ok;
  },
};

/** Until the others have joined, the new cluster looks as if it had lost its majority. Returns what still holds the node up. */
async function untilServing(client: AdminClient): Promise<readonly string[]> {
  for (const end_ms = performance.now() + WAIT_MS; ; await sleep(POLL_MS)) {
    const problems = await client.problemsOf('node').catch((error: unknown) => [messageOf(error)]);
    if (problems.length === 0 || performance.now() >= end_ms) return problems;
  }
}
