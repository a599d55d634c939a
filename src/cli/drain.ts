/** `folkmoot drain NODE`: takes the leadership away from a node, before its machine is worked on. */
import { FolkmootError } from '../base/errors.ts';
import { adminClient, adminClientOf, findNode } from './admin-host.ts';
import { type Command, ExitCode } from './command.ts';
import { drainLines } from './dry-run.ts';

export const drainCommand: Command = {
  name: 'drain',
  summary: 'move all leadership away from a node, for maintenance',
  details: `Hands everything that NODE leads over to other nodes, without failing requests. NODE leads nothing until you run the command with --undo or restart the node. Clients may stay connected to it. If no other node can take over, or pg switchover would refuse, the command refuses, and says what it has handed over by then, if anything. --force goes on where pg switchover --force would. A node that gets SIGTERM drains itself before it exits.

  folkmoot drain node-2 --dry-run
  folkmoot drain node-2
  folkmoot drain node-2 --undo`,
  argument: { name: 'node', description: 'id, name or host of the node' },
  async run({ options, argument, print }) {
    const client = adminClient(options);
    const status = await client.formedStatus();
    const node = findNode(status, argument);
    // Where the node was asked, it can be reached; the announced address may be one for the other side of a port mapping.
    const target = node.id === status.self ? client : adminClientOf(options, node);
    if (options['dry-run']) {
      if (options.undo) throw new FolkmootError('OPTION_INVALID', '--undo has no dry run', 'Leave one of them out.');
      for (const line of drainLines(status, node.name, await target.planDrain())) print(line);
      return ExitCode.ok;
    }
    const { leads, warnings = [] } = await target.drain(options.undo, options.force);
    for (const warning of warnings) print(`warning: ${warning}`);
    if (options.undo) {
      print(`${node.name} leads again what it is to lead, as soon as it has caught up`);
      return ExitCode.ok;
    }
    print(leads === 0 ? `${node.name} leads nothing any more` : `${node.name} still leads ${leads} tablets`);
    return leads === 0 ? ExitCode.ok : ExitCode.failed;
  },
};
