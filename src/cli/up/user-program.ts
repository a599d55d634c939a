/** The program behind `folkmoot up --`: found, run without a shell, and given the signals that `up` gets. */
import { type ChildProcess, spawn } from 'node:child_process';
import { access, constants as files, stat } from 'node:fs/promises';
import { constants } from 'node:os';
import { delimiter, join } from 'node:path';
import { isatty } from 'node:tty';
import { errnoOf, messageOf } from '../../base/errors.ts';
import { ErrorWithExitCode } from '../command.ts';

const SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT'] as const;
/** A terminal sends these to the whole process group, and a second Ctrl-C makes most test runners skip their clean-up. */
const FROM_KEYBOARD: readonly NodeJS.Signals[] = ['SIGINT', 'SIGQUIT'];

/** With the exit code that a shell would give. */
class CannotRun extends ErrorWithExitCode {
  readonly exitCode: number;

  constructor(program: string, reason?: string) {
    super(
      'NOT_FOUND',
      reason === undefined
        ? `the program "${program}" was not found`
        : `the program "${program}" cannot be run: ${reason}`,
      reason === undefined
        ? "Install it, or give its path. No shell reads the command: for that, write -- sh -c '...'."
        : 'Check its permissions and its first line.',
    );
    this.exitCode = reason === undefined ? 127 : 126;
  }
}

export class UserProgram {
  readonly #program: string;
  readonly #args: readonly string[];
  #child: ChildProcess | undefined;
  #signal: NodeJS.Signals | undefined;
  readonly #interruption = Promise.withResolvers<NodeJS.Signals>();

  /** From now on, no signal of `SIGNALS` ends this process. */
  constructor([program = '', ...args]: readonly string[]) {
    this.#program = program;
    this.#args = args;
    let isFirstKey = [0, 1, 2].some(isatty);
    for (const signal of SIGNALS) {
      process.on(signal, () => {
        this.#signal = signal;
        if (this.#child === undefined) this.#interruption.resolve(signal);
        // Node.js does not tell who sent a signal. If it was `kill` after all, the next one gets through.
        else if (isFirstKey && FROM_KEYBOARD.includes(signal)) isFirstKey = false;
        else this.#child.kill(signal);
      });
    }
  }

  /** Resolves at a signal that comes before or after the program's run. */
  get interrupted(): Promise<NodeJS.Signals> {
    return this.#interruption.promise;
  }

  /** Throws `CannotRun`, so that nobody waits for a cluster only to hear of a typo. */
  async check(): Promise<void> {
    const folders = process.env['PATH']?.split(delimiter) ?? ['/usr/bin', '/bin'];
    const paths = this.#program.includes('/') ? [this.#program] : folders.map((folder) => join(folder, this.#program));
    let reason: string | undefined;
    for (const path of paths) {
      const found = await stat(path).catch(() => null);
      if (found === null) continue;
      if (found.isFile() && (await access(path, files.X_OK).catch(() => false)) !== false) return;
      reason ??= `${path} is not an executable file`;
    }
    throw new CannotRun(this.#program, reason);
  }

  /** Resolves with its exit code. */
  async run(env: NodeJS.ProcessEnv): Promise<number> {
    if (this.#signal !== undefined) return exitCodeOf(this.#signal);
    try {
      const child = spawn(this.#program, this.#args, { stdio: 'inherit', env });
      this.#child = child;
      return await new Promise((resolve, reject) => {
        child.on('error', (error) => child.pid === undefined && reject(error));
        child.once('exit', (code, signal) => resolve(code ?? exitCodeOf(signal as NodeJS.Signals)));
      });
    } catch (error) {
      throw new CannotRun(this.#program, errnoOf(error) === 'ENOENT' ? 'its interpreter is missing' : messageOf(error));
    } finally {
      this.#child = undefined;
    }
  }
}

/** As a shell reports a process that a signal has ended. */
export function exitCodeOf(signal: NodeJS.Signals): number {
  return 128 + constants.signals[signal];
}
