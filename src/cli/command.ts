/** What a command of `folkmoot` is, and what it is given. Each has a file of its own; `program.ts` lists them. */
import { FolkmootError } from '../base/errors.ts';
import type { CommandName } from '../base/options/option-spec.ts';
import type { OptionName, OptionValues } from '../base/options.ts';

export type Command = SingleCommand | CommandGroup;

interface Described {
  readonly name: CommandName;
  /** One line for `folkmoot --help`. */
  readonly summary: string;
  /** What `folkmoot COMMAND --help` adds. */
  readonly details: string;
}

export interface SingleCommand extends Described {
  /** Shown and required: `<node>`. */
  readonly argument?: {
    readonly name: string;
    readonly description: string;
    readonly isMany?: true;
    readonly isOptional?: true;
    /** It may name a file or a folder. */
    readonly isPath?: true;
    /** It is a program with its arguments, which must follow `--`. */
    readonly isProgram?: true;
  };
  /** The exit code when it rejects, for commands to which `failed` means something else. */
  readonly errorCode?: ExitCode;
  /** Resolves with an `ExitCode`, or with that of a program that it has run; rejects with what went wrong. */
  run(context: CommandContext): Promise<number>;
}

/** `folkmoot pg status`, `folkmoot pg set` ...: subcommands that share their options. */
export interface CommandGroup extends Described {
  readonly subcommands: readonly Subcommand[];
}

export interface Subcommand {
  /** Its name and arguments as Commander reads them: `add <NAME> [superuser]`. */
  readonly syntax: string;
  readonly summary: string;
  /** The `words` of the context are its own arguments. */
  run(context: CommandContext): Promise<ExitCode>;
}

/** As people write it: `folkmoot user add NAME [superuser]`. */
export function usageOf(group: CommandGroup, { syntax }: Subcommand): string {
  return `folkmoot ${group.name} ${syntax.replace(/[<>]/g, '')}`;
}

export interface CommandContext {
  readonly options: OptionValues;
  /** Options that were given, by flag, environment or file, and do not merely have their default. */
  readonly given: ReadonlySet<OptionName>;
  /** Empty unless the command takes an argument. */
  readonly argument: string;
  /** All of them, where the argument may be many words. */
  readonly words: readonly string[];
  /** About the options. They have been printed, except for `start` and `up`, which log them. */
  readonly warnings: readonly string[];
  /** One line on stderr, about something that does not stop the command. */
  warn(text: string): void;
  /** Reads the options again, config file included. */
  reload(): Promise<OptionValues>;
  /** One line on stdout: the command's own output. Everything else goes to stderr. Control characters are escaped, line breaks too, except in JSON. */
  print(line: string): void;
}

export const ExitCode = {
  ok: 0,
  /** It did not work, or something was lost. */
  failed: 1,
  /** The command line is wrong. */
  usage: 2,
  /** It worked, and showed neither that all is well nor that something is not. */
  unproved: 3,
} as const;
export type ExitCode = (typeof ExitCode)[keyof typeof ExitCode];

/** An error for which convention has an exit code that is none of ours. */
export abstract class ErrorWithExitCode extends FolkmootError {
  abstract readonly exitCode: number;
}
