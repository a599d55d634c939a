/** A command that a node runs in a process of its own, so that compressing and encrypting never hold up a request. */
import { type ChildProcess, fork, type Serializable } from 'node:child_process';
import { once } from 'node:events';
import { describeError } from '../../base/errors.ts';
import type { Logger } from '../../base/log.ts';
import { COMMAND } from '../../base/package.ts';
import type { Failure } from '../../cluster/backup/schedules.ts';
import type { ChildMessage } from './child-messages.ts';

const RESTART_MS = 10_000;
/** Then it is killed; the next one resumes. */
const STOP_MS = 5_000;

export function forkCommand(words: readonly string[], variables: NodeJS.ProcessEnv = {}): ChildProcess {
  const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith('FOLKMOOT_'));
  const env = { ...Object.fromEntries(inherited), ...variables };
  return fork(COMMAND, [...words, '--supervised'], { env, execArgv: [], stdio: ['ignore', 'ignore', 'pipe', 'ipc'] });
}

export class ChildCommand {
  /** It holds the lease of its target. */
  isWriter = false;
  readonly #what: string;
  readonly #log: Logger;
  #child: ChildProcess | null = null;
  #notBefore_ms = 0;

  constructor(what: 'backup' | 'follower', logger: Logger) {
    this.#what = what;
    this.#log = logger;
  }

  get mayStart(): boolean {
    return this.#child === null && performance.now() >= this.#notBefore_ms;
  }

  /** Options go by `variables` or in a message, since other users can read flags. */
  start(words: readonly string[], variables: NodeJS.ProcessEnv, onFailure: (failure: Failure) => void): void {
    const failed = (failure: Failure): void => {
      this.#notBefore_ms = performance.now() + RESTART_MS;
      this.#log.error(
        { problem: failure.text, cure: failure.cure },
        `the ${this.#what} has failed, and is started again`,
      );
      onFailure(failure);
    };
    try {
      this.#watch(forkCommand(words, variables), failed);
    } catch (error) {
      failed(this.#processFailure(`cannot be started: ${describeError(error).text}`));
    }
  }

  /** False when it does not run. */
  send(message: Serializable): boolean {
    if (this.#child?.connected !== true || this.#child.killed) return false;
    this.#child.send(message);
    return true;
  }

  async end(): Promise<void> {
    const child = this.#child;
    if (child === null || child.killed) return;
    child.kill('SIGTERM');
    const timeout = setTimeout(() => child.kill('SIGKILL'), STOP_MS);
    await once(child, 'close').catch(() => undefined);
    clearTimeout(timeout);
  }

  #watch(child: ChildProcess, failed: (failure: Failure) => void): void {
    this.#child = child;
    this.isWriter = false;
    let failure: Failure | undefined;
    let lastWords = '';
    child.on('message', (message: ChildMessage) => {
      if (message.type === 'writer') this.isWriter = message.isWriter;
      else if (message.type === 'log') this.#log[message.level]({}, `${this.#what}: ${message.line}`);
      else failure = { ...message.failure, cure: this.#cureOf(message.failure) };
    });
    child.stderr?.on('data', (text) => {
      lastWords = `${lastWords}${text}`.slice(-500);
    });
    child.on('error', (error) => {
      failure ??= this.#processFailure(`cannot be started: ${error.message}`);
    });
    child.on('close', (code, signal) => {
      this.#child = null;
      if (child.killed || code === 0) return;
      const words = lastWords.trim().replace(/\n\s*/g, '; ');
      failed(failure ?? this.#processFailure(`has ended with ${signal ?? `code ${code}`}${words && `: ${words}`}`));
    });
  }

  /** In place of those that name options which only the command has. */
  #cureOf({ code, cure }: Failure): string {
    if (code === 'NODE_UNREACHABLE')
      return 'Let that node reach its own admin port, by a name that its certificate has.';
    if (code !== 'UNAUTHORIZED') return cure;
    return `The ${this.#what} logs in with the file admin-token in the data folder. Restart that node, which writes it anew.`;
  }

  #processFailure(what: string): Failure {
    const cure = "Check the memory, the limit of processes and the installation on that node's machine.";
    return { code: 'UNAVAILABLE', text: `the process of the ${this.#what} ${what}`, cure, isLasting: false };
  }
}
