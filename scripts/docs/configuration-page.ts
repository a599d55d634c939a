/** docs/reference/configuration.md, written from the option table; a test fails when the file is stale. */
import { plain } from '../../src/base/option-values.ts';
import type { OptionGroup, OptionSpec } from '../../src/base/options/option-spec.ts';
import { type OptionName, optionList } from '../../src/base/options.ts';
import { code, page, table } from './markdown.ts';

const GROUPS: readonly OptionGroup[] = [
  'Node',
  'Cluster',
  'Security',
  'Ports',
  'Timing',
  'Limits',
  'Logging',
  'Command',
];

const INTRODUCTION = `An option comes from the first of these that names it:

1. the command line: \`--redis-port=6400\`,
2. the environment: \`FOLKMOOT_REDIS_PORT=6400\`,
3. the JSON file that \`--config=FILE\` (or \`FOLKMOOT_CONFIG\`) names: \`{ "redis-port": 6400 }\`.

Bad values and unknown names are errors. One file may serve all commands; [Command line](cli.md) lists the options of
each. Sizes take \`kb\`, \`mb\` and \`gb\` (powers of 1,024). Lists are comma-separated, or given several times. SIGHUP reloads
the options marked *reloadable* from the file; the others need a restart. Those marked *flag only* come from the command
line alone.`;

export function configurationPage(): string {
  const sections = GROUPS.flatMap((group) => {
    const options = optionList.filter(([, spec]) => spec.group === group && spec.hidden !== true);
    return [
      `## ${group === 'Command' ? 'Single commands' : group}`,
      table(
        ['option', 'default (values)', 'meaning'],
        options.map(([name, spec]) => row(name, spec)),
      ),
    ];
  });
  return page('Configuration', 'src/base/options/', INTRODUCTION, ...sections);
}

function row(name: OptionName, spec: OptionSpec): string[] {
  const flag = spec.type === 'boolean' ? `--${name}` : `--${name}=${spec.placeholder}`;
  const marks = `${spec.flagOnly ? ' *Flag only.*' : ''}${spec.reloadable ? ' *Reloadable.*' : ''}`;
  return [code(flag), valueNote(spec), spec.description + marks];
}

function valueNote(spec: OptionSpec): string {
  switch (spec.type) {
    case 'integer':
    case 'bytes':
      return `${defaultsNote(spec)} (${plain(spec.min)} to ${plain(spec.max)})`;
    case 'boolean':
      return 'off';
    case 'choice':
      return `${defaultsNote(spec)} (${spec.choices.join(', ')})`;
    case 'list':
      return '';
    case 'string':
      return spec.default ?? '';
  }
}

function defaultsNote(spec: OptionSpec): string {
  const others = Object.entries(spec.defaults ?? {}).map(([command, value]) => `; ${plain(value)} for \`${command}\``);
  return plain(spec.default) + others.join('');
}
