/** docs/reference/cli.md, from the list of commands. */

import { optionsOf } from '../../src/base/options.ts';
import { type Command, usageOf } from '../../src/cli/command.ts';
import { COMMANDS } from '../../src/cli/commands.ts';
import { code, fenced, page, paragraph, table } from './markdown.ts';

export function commandsPage(): string {
  return page(
    'Command line',
    'src/cli/',
    table(
      ['command', 'purpose'],
      COMMANDS.map(({ name, summary }) => [`[${name}](#${name})`, summary]),
    ),
    paragraph(
      'The exit code is 0 for success, 1 for a failure and 2 for a wrong command line. `verify`, `doctor` and `upgrade` also use 3, as described below. The options are described in [Configuration](configuration.md).',
    ),
    ...COMMANDS.flatMap((command) => {
      const { name, details } = command;
      const flags = optionsOf(name)
        .filter(([, spec]) => spec.hidden !== true)
        .map(([option]) => code(`--${option}`));
      const blocks = details
        .split('\n\n')
        .map((block) => (block.includes('\n') || block.startsWith(' ') ? fenced('text', block) : paragraph(block)));
      return [`## ${name}`, usage(command), ...blocks, paragraph(`Options: ${flags.join(', ')}.`)];
    }),
  );
}

function usage(command: Command): string {
  if ('subcommands' in command) {
    const rows = command.subcommands.map((each) => [code(usageOf(command, each)), each.summary]);
    return table(['command', 'purpose'], rows);
  }
  const { name, argument } = command;
  return fenced(
    'text',
    `folkmoot ${name} [options]${argument === undefined ? '' : argument.isOptional ? ` [${argument.name}]` : ` <${argument.name}>`}`,
  );
}
