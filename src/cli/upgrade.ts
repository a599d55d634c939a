/** `folkmoot upgrade finish`: ends the hold on the cluster version. */
import { listed } from '../base/listed.ts';
import { releaseOf } from '../cluster/cluster-version.ts';
import { throughNode } from './admin-host.ts';
import { type Command, ExitCode } from './command.ts';

export const upgradeCommand: Command = {
  name: 'upgrade',
  summary: 'finish an upgrade that --hold-cluster-version has kept open',
  details:
    '"upgrade finish" raises the cluster version without a restart, and returns when the new features work on all nodes. Afterwards you cannot go back to the old release. The command changes nothing unless every node answers and runs the new release. Exit code 3 means that the version was raised, but a node has not confirmed it.',
  subcommands: [
    {
      syntax: 'finish',
      summary: 'turn the new features on; there is no way back',
      run: throughNode(async (client, _words, { print }) => {
        const { clusterVersion, wasRaised, unconfirmed } = await client.finishUpgrade();
        const release = releaseOf(clusterVersion);
        print(`the upgrade ${wasRaised ? 'is finished' : 'was finished already'}: cluster version ${clusterVersion}`);
        print(`there is no way back to a release before ${release}`);
        if (unconfirmed.length === 0) return ExitCode.ok;
        print(`NOT CONFIRMED by ${listed(unconfirmed)}: a node takes part only while it runs Folkmoot ${release}`);
        return ExitCode.unproved;
      }),
    },
  ],
};
