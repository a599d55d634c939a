/** `folkmoot clone NAME`: turns a copy of a data folder into a node of a new, separate cluster. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { cloneFolder } from '../cluster/membership/clone.ts';
import { RealDisk } from '../node/system/real-disk.ts';
import { type Command, ExitCode } from './command.ts';
import { withStoppedFolder } from './stopped-folder.ts';

/** Only a running server can name them. */
const SUBSCRIPTION_LINES = [
  'SQL subscriptions and jobs of pg_cron will be disabled before any runs, and the log of the first primary will have the statements that enable them.',
  "This query also gives those for subscriptions: SELECT datname, format('ALTER SUBSCRIPTION %I ENABLE', subname) FROM pg_subscription JOIN pg_database d ON d.oid = subdbid",
];

export const cloneCommand: Command = {
  name: 'clone',
  summary: 'turn copies of data folders into a separate cluster',
  details: `Gives a copy of a node's data folder, such as a disk snapshot, the id of a new cluster. Run it on the copy of every node, with the same NAME and while no node uses the copy. Then start all of them, with --join naming their new addresses. The new cluster takes the newest data among the copies, never talks to the old one, and disables its SQL subscriptions. Use a new NAME for each clone.

  folkmoot clone staging --data=/var/lib/folkmoot`,
  argument: { name: 'name', description: 'any word; the same for all nodes of the new cluster' },
  run: ({ options, argument, print }) =>
    withStoppedFolder(options.data, async (folder, siblings) => {
      // A start refuses the folders while only some are cloned, and cloning one again changes nothing.
      for (const sibling of siblings) await cloneFolder(new RealDisk(), sibling, argument);
      const { node, clusterId, seeds } = await cloneFolder(new RealDisk(), folder, argument);
      print(`${folder} is now node ${node} of cluster ${clusterId}`);
      const all = siblings.length === 0 ? `${seeds.length} nodes` : 'machines';
      if (seeds.length > 1 + siblings.length)
        print(`it serves once all ${all} are cloned as "${argument}" and started`);
      if (existsSync(join(folder, 'postgres'))) for (const line of SUBSCRIPTION_LINES) print(line);
      return ExitCode.ok;
    }),
};
