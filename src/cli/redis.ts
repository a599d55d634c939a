/** `folkmoot redis`: the settings that CONFIG SET has stored. */
import { adminClient } from './admin-host.ts';
import { type Command, ExitCode } from './command.ts';
import { left, table } from './table.ts';

export const redisCommand: Command = {
  name: 'redis',
  summary: 'show and reset the stored settings of the Redis door',
  details: `CONFIG SET stores a setting for the whole cluster. These commands use the admin port, so they also work while a setting such as maxclients keeps Redis clients out.

  folkmoot redis settings
  folkmoot redis reset maxclients`,
  subcommands: [
    {
      syntax: 'settings',
      summary: 'list the stored settings',
      async run({ options, print }) {
        const rows = Object.entries(await adminClient(options).redisSettings());
        const lines = rows.length === 0 ? ['no setting is stored'] : table([left('setting'), left('value')], rows);
        for (const line of lines) print(line);
        return ExitCode.ok;
      },
    },
    {
      syntax: 'reset <NAME>',
      summary: 'remove a stored setting, so that each node uses its option or the default',
      async run({ options, words: [name = ''], print }) {
        await adminClient(options).resetRedisSetting(name);
        print(`the cluster no longer stores ${name}`);
        return ExitCode.ok;
      },
    },
  ],
};
