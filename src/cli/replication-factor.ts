/** `folkmoot replication-factor N`: changes the number of replicas of each tablet. */
import { FolkmootError } from '../base/errors.ts';
import { adminClient } from './admin-host.ts';
import { type Command, ExitCode } from './command.ts';
import { planLines } from './dry-run.ts';
import { replicationLine } from './status.ts';

export const replicationFactorCommand: Command = {
  name: 'replication-factor',
  summary: 'change the number of replicas of each tablet',
  details: `Sets the number of replicas of each tablet and returns at once. Replicas are then copied or dropped in the background, while the cluster keeps serving clients. A factor above the number of nodes is reached as more nodes join. To lower the factor, all nodes must be up. "folkmoot status" shows the factor and the progress.

  folkmoot replication-factor 3 --dry-run
  folkmoot replication-factor 3`,
  argument: { name: 'factor', description: 'replicas of each tablet, 1 to 7' },
  async run({ options, argument, print }) {
    if (!/^\d{1,9}$/.test(argument)) {
      throw new FolkmootError('OPTION_INVALID', `"${argument}" is not a number of replicas`, 'Give one from 1 to 7.');
    }
    const client = adminClient(options);
    const replicationFactor = Number(argument);
    if (options['dry-run']) {
      const plan = await client.plan({ type: 'setReplicationFactor', factor: replicationFactor });
      for (const line of planLines(await client.status(), plan)) print(line);
      return ExitCode.ok;
    }
    await client.setReplicationFactor(replicationFactor);
    print(replicationLine({ ...(await client.status()), replicationFactor }));
    return ExitCode.ok;
  },
};
