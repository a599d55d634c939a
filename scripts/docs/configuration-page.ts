/** docs/reference/configuration.md, written from the option table; a test fails when the file is stale. */

import { plain } from '../../src/base/option-values.ts';
import type { OptionGroup, OptionSpec } from '../../src/base/options/option-spec.ts';
import { type OptionName, optionList } from '../../src/base/options.ts';
import { PROTECTIVE_OPTIONS } from '../../src/base/protective-options.ts';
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

The file may have comments (\`//\` and \`/* */\`), and a comma after the last entry of an object or a list. Releases before 0.6
refuse both.

An invalid value is an error, and so is an unknown name on the command line or in the file. An unknown \`FOLKMOOT_\` variable
is not an error. \`start\` and \`up\` log a warning about it; the other commands warn only if it looks like a misspelling of
one of their options. An empty variable counts as not set.

Leaving out one of these options turns a protection off: ${PROTECTIVE_OPTIONS.map((name) => `\`${name}\``).join(', ')}.
Unless such an option is given in another way, an empty variable for it is an error. So is an unknown variable that resembles one
of the longer names, such as \`FOLKMOOT_PASPHRASE\` or \`FOLKMOOT_TLS_DIRECTORY\`.

Only \`start\` and \`up\` read the whole file, and both can use the same one. Other commands
[find their node](cli.md#connecting-to-a-node) by it. [Command line](cli.md) lists the options of each command.

A size is a number of bytes, or has one of the units \`kb\`, \`mb\`, \`gb\` and \`tb\`, which are powers of 1,024: \`64mb\`, \`1.5gb\`.
To give a list, separate its items with commas or repeat the flag. If a value begins with a dash, attach it with \`=\`.

On SIGHUP, \`start\` reads the options marked *reloadable* from the file again. All other changes need a restart. Options marked
*flag only* can be given only on the command line.`;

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
      return spec.default ? 'on' : 'off';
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
