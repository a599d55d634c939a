/** `folkmoot downgrade`: writes a stopped node's store in the format of releases 0.3 and 0.4 again. */
import { type Command, ExitCode } from './command.ts';
import { withStoppedFolder } from './stopped-folder.ts';

export const downgradeCommand: Command = {
  name: 'downgrade',
  summary: "prepare a stopped node's data folder for release 0.3 or 0.4",
  details: `For a cluster whose version is held at 3 or 4. A node converts its store when it first starts with this release, and older releases refuse its folder from then on. Stop the node, run this command as the node's user, and then start the older release. All data stays. The command needs free disk space for a copy of the data in the older format, and says how much if that is missing. If it is interrupted, run it again. From cluster version 5 on, going back to 0.5 needs no command.

  folkmoot downgrade --data=/var/lib/folkmoot`,
  run: async ({ options, print }) => {
    // Loaded here, since other commands need no store.
    const { downgradeFolder } = await import('../node/downgrade-folder.ts');
    const { makeRoomToStart } = await import('../node/open-store.ts');
    // A conversion may have failed on a full disk, where not even the folder's lock can be written.
    if (options.data !== undefined) await makeRoomToStart(options.data);
    return await withStoppedFolder(options.data, async (folder) => {
      const version = await downgradeFolder(folder);
      print(`${folder} is at cluster version ${version}, and opens with the older release again`);
      return ExitCode.ok;
    });
  },
};
