/** docs/reference/cli.md, from the list of commands. */

import { NODE_CONFIG_FILE } from '../../src/base/options/node-options.ts';
import { CLIENT } from '../../src/base/options/option-spec.ts';
import { optionList, optionsOf } from '../../src/base/options.ts';
import { type Command, usageOf } from '../../src/cli/command.ts';
import { COMMANDS } from '../../src/cli/commands.ts';
import { code, fenced, page, paragraph, table } from './markdown.ts';

const CONNECTION_OPTIONS = optionList
  .filter(([, { commands }]) => CLIENT.every((name) => commands.includes(name)))
  .map(([option]) => option);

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
    ...connecting(),
    ...COMMANDS.flatMap((command) => {
      const { name, details } = command;
      const connects = CLIENT.includes(name);
      const flags = optionsOf(name)
        .filter(([option, spec]) => spec.hidden !== true && !(connects && CONNECTION_OPTIONS.includes(option)))
        .map(([option]) => code(`--${option}`));
      if (connects) flags.unshift('those for [connecting](#connecting-to-a-node)');
      const blocks = details
        .split('\n\n')
        .map((block) => (block.includes('\n') || block.startsWith(' ') ? fenced('text', block) : paragraph(block)));
      return [`## ${name}`, ...usage(command), ...blocks, paragraph(`Options: ${flags.join(', ')}.`)];
    }),
  );
}

function connecting(): string[] {
  const flags = CONNECTION_OPTIONS.map((option) => code(`--${option}`)).join(', ');
  const paragraphs = [
    `The commands that ask a running node share these options: ${flags}.`,
    `On a node's machine, root and the node's user need none of them. Without a host, a command reads the file that \`--config\` or \`FOLKMOOT_CONFIG\` names, or else ${code(NODE_CONFIG_FILE)}. It takes only the node's address and its CA, the \`ca.crt\` in \`tls-dir\`. \`--admin-port\` and \`--ca\` override the file. With a host, the file is not read.`,
    'Without a host or a file, a command asks 127.0.0.1:7070. It also does so, with a warning, if the file is unreadable or broken, or if something other than that node listens there, such as `folkmoot up`. With the flag `--config`, it asks the node of that file or fails.',
  ];
  return ['## Connecting to a node', ...paragraphs.map((text) => paragraph(text))];
}

/** Nothing for a command that takes only options. */
function usage(command: Command): string[] {
  if ('subcommands' in command) {
    const rows = command.subcommands.map((each) => [code(usageOf(command, each)), each.summary]);
    return [table(['command', 'purpose'], rows)];
  }
  const { name, argument } = command;
  if (argument === undefined) return [];
  const operand = argument.isOptional ? `[${argument.name}]` : `<${argument.name}>`;
  return [fenced('text', `folkmoot ${name} [options] ${operand}`)];
}
