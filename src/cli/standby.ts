/** `folkmoot standby`: the role of a cluster in a pair of regions. */
import type { CommandGroup } from './command.ts';

const actions = () => import('./standby/actions.ts');

export const standbyCommand: CommandGroup = {
  name: 'standby',
  summary: 'show or promote a standby cluster, or switch regions',
  details:
    'A standby is a cluster that was started with --standby-of. It follows the continuous backup of its primary and serves reads. These commands act on the cluster on --host. Those that change its role ask for confirmation unless they get --yes, and resume when they are run again.',
  subcommands: [
    {
      syntax: 'status',
      summary: 'show the role and the lag; exit with 1 if it is behind, has stopped following, or was replaced',
      run: async (context) =>
        context.options.supervised
          ? (await import('./standby/trial-process.ts')).serveTrial()
          : (await actions()).showStandby(context),
    },
    {
      syntax: 'promote',
      summary: 'open a standby for writes, after its primary was lost',
      run: async (context) => (await actions()).promoteStandby(context),
    },
    {
      syntax: 'switch',
      summary: 'let a standby and its --primary change places, without losing a write',
      run: async (context) => (await actions()).switchClusters(context),
    },
    {
      syntax: 'follow <TARGET>',
      summary: 'make the cluster a standby of that target, whose data replaces its own',
      run: async (context) =>
        context.options.supervised
          ? (await import('./standby/run-follower.ts')).runFollower(context.words[0] ?? '')
          : (await actions()).followTarget(context),
    },
  ],
};
