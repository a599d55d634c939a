/** docs/reference/cli.md, from the list of commands. */
import { optionsOf } from '../../src/base/options.ts';
import { COMMANDS } from '../../src/cli/program.ts';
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
      'Exit codes: 0 success, 1 failure, 2 wrong command line, 3 no verdict (`verify`). The options are described in [Configuration](configuration.md).',
    ),
    ...COMMANDS.flatMap(({ name, argument, details }) => {
      const usage = `folkmoot ${name} [options]${argument === undefined ? '' : ` <${argument.name}>`}`;
      const flags = optionsOf(name)
        .filter(([, spec]) => spec.hidden !== true)
        .map(([option]) => code(`--${option}`));
      const blocks = details
        .split('\n\n')
        .map((block) => (block.includes('\n') || block.startsWith(' ') ? fenced('text', block) : paragraph(block)));
      return [`## ${name}`, fenced('text', usage), ...blocks, paragraph(`Options: ${flags.join(', ')}.`)];
    }),
  );
}
