/**
 * From arguments to an exit code. Errors are two lines on stderr, what happened and what to do; stack traces only at
 * --log-level=debug.
 */

import { Command as CommanderCommand, CommanderError, Option } from 'commander';
import { describeError, FolkmootError } from '../base/errors.ts';
import { plain } from '../base/option-values.ts';
import { CLIENT, type OptionSpec, runsNodes } from '../base/options/option-spec.ts';
import { defaultOf, environmentName, namesOf, type OptionName, optionsOf } from '../base/options.ts';
import { VERSION } from '../base/package.ts';
import { printable, printableLines } from '../base/printable.ts';
import { loadOptions } from '../node/options.ts';
import { refuseHelpAsPath, refuseSlips, refuseStrayProgram } from './argument-slips.ts';
import {
  type Command,
  type CommandContext,
  type CommandGroup,
  ErrorWithExitCode,
  ExitCode,
  type SingleCommand,
  usageOf,
} from './command.ts';
import { loadClientOptions } from './own-node.ts';

/** They name what belongs to a lasting cluster. A program's throwaway cluster takes them only as flags, so that no test reads or writes there. */
const OF_EVERYDAY_CLUSTER: readonly OptionName[] = ['data', 'config', 'backup-to', 'standby-of', 'audit-log'];

export interface Output {
  out(text: string): void;
  err(text: string): void;
}

type Environment = Readonly<Record<string, string | undefined>>;

export async function runCommandLine(
  args: readonly string[],
  environment: Environment,
  output: Output,
  given?: readonly Command[],
): Promise<number> {
  const commands = given ?? (await commandsFor(args[0]));
  let exitCode: number = ExitCode.ok;
  const program = new CommanderCommand('folkmoot')
    .description(
      'A database cluster of equal nodes that agree by Raft. Clients of Redis Cluster, Cassandra and PostgreSQL connect to it unchanged.',
    )
    .version(VERSION, '-V, --version', 'print the version')
    .helpOption('-h, --help', 'print this help')
    .helpCommand(false)
    .configureOutput({ writeOut: output.out, writeErr: output.err, outputError: () => undefined })
    .addHelpText(
      'after',
      '\nTo try it, run "folkmoot demo". For the options of a command, run "folkmoot COMMAND --help".',
    )
    .exitOverride();
  for (const command of commands) {
    addCommand(program, command, async (chosen, flags, words) => {
      refuseStrayProgram(chosen, args, words);
      exitCode = await runCommand(chosen, flags, words, environment, output);
    });
  }
  try {
    const named = commands.find(({ name }) => name === args[0]);
    if (named !== undefined) refuseSlips(named.name, args.slice(1));
    await program.parseAsync([...args], { from: 'user' });
    return exitCode;
  } catch (error) {
    if (error instanceof FolkmootError) {
      output.err(errorLines(`folkmoot ${args[0]}: ${printable(error.message)}`, error.cure));
      return ExitCode.usage;
    }
    if (!(error instanceof CommanderError)) throw error;
    if (error.exitCode === 0) return ExitCode.ok;
    // Commander has printed the help of a command line without a command itself.
    if (error.code !== 'commander.help') output.err(usageLines(error.message, helpOf(args[0], commands)));
    return ExitCode.usage;
  }
}

/** Nodes, and the commands that scripts repeat while they wait, start without the code of the other commands. */
async function commandsFor(word: string | undefined): Promise<readonly Command[]> {
  if (word === 'start') return [(await import('./start.ts')).startCommand];
  if (word === 'up') return [(await import('./up.ts')).upCommand];
  if (word === 'status') return [(await import('./status.ts')).statusCommand];
  if (word === 'doctor') return [(await import('./doctor.ts')).doctorCommand];
  if (word === 'pg') return [(await import('./pg.ts')).pgCommand];
  return (await import('./commands.ts')).COMMANDS;
}

function helpOf(word: string | undefined, commands: readonly Command[]): string {
  return commands.some(({ name }) => name === word) ? `folkmoot ${word} --help` : 'folkmoot --help';
}

/** Commander's `error: cause\n(hint)` as cause and cure. */
function usageLines(message: string, help: string): string {
  // Commander lists the arguments when there are too many, and one of them may hold a password.
  const [first = '', hint = ''] = message.replace(/^(error: too many arguments.*? but got \d+):.*/s, '$1.').split('\n');
  const cause = first.replace(/^error: /, '');
  const cure = hint.replace(/^\((.*)\)$/, '$1') || `See ${help}.`;
  return errorLines(`folkmoot: ${printable(cause)}`, cure);
}

function errorLines(firstLine: string, cure: string): string {
  return `${firstLine}\n  ${printable(cure)}\n`;
}

function addCommand(
  program: CommanderCommand,
  command: Command,
  action: (chosen: SingleCommand, flags: Record<string, unknown>, words: readonly string[]) => Promise<void>,
): void {
  const sub = program
    .command(command.name)
    .summary(command.summary)
    .description(command.details)
    .helpOption('-h, --help', 'print this help');
  sub.version(VERSION, '-V, --version', 'print the version');
  const attributes = new Map<string, OptionName>();
  for (const [name, spec] of optionsOf(command.name)) {
    const option = commanderOption(name, { ...spec, default: defaultOf(command.name, spec) } as OptionSpec);
    attributes.set(option.attributeName(), name);
    sub.addOption(option);
  }
  if (optionsOf(command.name).some(([, spec]) => !spec.flagOnly)) {
    sub.addHelpText('after', '\nAn option --some-name can also be set as FOLKMOOT_SOME_NAME in the environment.');
  }
  const run = (chosen: SingleCommand, words: readonly string[]): Promise<void> => {
    const flags: Record<string, unknown> = {};
    for (const [attribute, value] of Object.entries(sub.opts())) {
      const name = attributes.get(attribute);
      if (name !== undefined) flags[name] = value;
    }
    return action(chosen, flags, words);
  };
  if ('subcommands' in command) {
    addSubcommands(sub, command, run);
    return;
  }
  if (command.argument !== undefined) {
    const { name, description, isMany, isOptional } = command.argument;
    const words = isMany ? `${name}...` : name;
    sub.argument(isOptional ? `[${words}]` : `<${words}>`, description);
  }
  sub.action(() => run(command, sub.args));
}

/** Words that fit no subcommand of a group. */
function misunderstood({ name }: CommandGroup, words: readonly string[], cure: string): FolkmootError {
  return new FolkmootError('OPTION_INVALID', `folkmoot ${name} does not understand "${words.join(' ')}"`, cure);
}

function addSubcommands(
  parent: CommanderCommand,
  group: CommandGroup,
  run: (chosen: SingleCommand, words: readonly string[]) => Promise<void>,
): void {
  parent
    .helpCommand(false)
    .configureHelp({ showGlobalOptions: true, subcommandTerm: (each) => `${each.name()} ${each.usage()}` });
  for (const subcommand of group.subcommands) {
    const leaf = parent.command(subcommand.syntax).description(subcommand.summary);
    leaf.usage(subcommand.syntax.slice(leaf.name().length + 1) || ' ');
    leaf.action(() => run({ ...group, run: subcommand.run }, leaf.args));
    leaf.exitOverride((error) => {
      if (error.code !== 'commander.missingArgument' && error.code !== 'commander.excessArguments') throw error;
      throw misunderstood(group, parent.args, `Write ${usageOf(group, subcommand)}.`);
    });
  }
  parent.exitOverride((error) => {
    if (error.code !== 'commander.unknownCommand') throw error;
    throw misunderstood(group, parent.args, `It knows ${parent.commands.map((each) => each.name()).join(', ')}.`);
  });
}

/** Values stay as they were written: `option-values.ts` checks them, whatever their source. */
function commanderOption(name: OptionName, spec: OptionSpec): Option {
  const names = `--${namesOf(name, spec).join(', --')}`;
  const flag = spec.type === 'boolean' ? names : `${names} <${spec.placeholder}>`;
  const option = new Option(flag, helpText(spec)).hideHelp(spec.hidden === true);
  option.helpGroup(spec.group === 'Command' ? 'Options:' : `${spec.group}:`);
  if (spec.type === 'list') {
    option.argParser((value: string, before: readonly string[] | undefined) => [...(before ?? []), value]);
  }
  return option;
}

function helpText(spec: OptionSpec): string {
  const notes: string[] = [];
  if (spec.type === 'choice') notes.push(spec.choices.join(', '));
  if (spec.type !== 'boolean' && spec.type !== 'list' && spec.default !== undefined) {
    notes.push(`default ${plain(spec.default)}`);
  }
  return notes.length === 0 ? spec.description : `${spec.description} (${notes.join('; ')})`;
}

async function runCommand(
  command: SingleCommand,
  flags: Record<string, unknown>,
  words: readonly string[],
  environment: Environment,
  output: Output,
): Promise<number> {
  const isForProgram = command.argument?.isProgram === true && words.length > 0;
  const variables = isForProgram
    ? { ...environment, ...Object.fromEntries(OF_EVERYDAY_CLUSTER.map((name) => [environmentName(name), undefined])) }
    : environment;
  const load = () => (CLIENT.includes(command.name) ? loadClientOptions : loadOptions)(command.name, flags, variables);
  try {
    const { values, given, warnings } = await load();
    const warn = (text: string): void => output.err(`folkmoot ${command.name}: warning: ${printable(text)}\n`);
    if (!runsNodes(command.name)) warnings.forEach(warn);
    refuseHelpAsPath(command, words);
    const context: CommandContext = {
      options: values,
      given,
      argument: words[0] ?? '',
      words,
      warnings,
      warn,
      reload: async () => (await load()).values,
      // JSON has escaped the line breaks in its strings.
      print: (line) => output.out(`${values.json ? printableLines(line) : printable(line)}\n`),
    };
    return await command.run(context);
  } catch (error) {
    const { code, text, cure } = describeError(error);
    // The error of a node that a command has launched ends with lines of that node's log.
    const quotesLog = code === 'NODE_ENDED' || command.name === 'demo' || command.name === 'verify';
    output.err(errorLines(`folkmoot ${command.name}: ${quotesLog ? printableLines(text) : printable(text)}`, cure));
    const debug = (flags['log-level'] ?? environment[environmentName('log-level')]) === 'debug';
    if (debug && error instanceof Error) output.err(printableLines(`${error.stack}\n${causes(error)}`));
    const usage = code === 'OPTION_INVALID' || code === 'OPTION_UNKNOWN' || code === 'CONFIG_FILE';
    if (error instanceof ErrorWithExitCode) return error.exitCode;
    return usage ? ExitCode.usage : (command.errorCode ?? ExitCode.failed);
  }
}

function causes(error: Error): string {
  if (!(error.cause instanceof Error)) return '';
  return `caused by ${error.cause.stack}\n${causes(error.cause)}`;
}
