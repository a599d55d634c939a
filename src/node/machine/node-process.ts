/** One run of one of a machine's processes, as its supervisor sees it. */
import { type ChildProcess, fork } from 'node:child_process';
import type { Socket } from 'node:net';
import { FolkmootError } from '../../base/errors.ts';
import { MAY_HAVE_SOCKET_CALLS } from '../../base/link/socket-calls.ts';
import { COMMAND } from '../../base/package.ts';
import type { ExitStatus } from '../launch/child-node.ts';
import type { Answers, Assignment, ConnectionOrder, ProcessReport, SupervisorOrder, Topic } from './messages.ts';
import type { Taker } from './shared-ports.ts';
import { type Accepted, SOCKET_CHANNEL, sendSocket } from './socket-channel.ts';

export class NodeProcess implements Taker {
  readonly number: number;
  readonly ended: Promise<ExitStatus>;
  /** From now on it hears orders and questions. */
  isListening = false;
  isReady = false;
  wasRemoved = false;
  /** What it has given as the reason for its end. */
  failure: FolkmootError | undefined;
  readonly #child: ChildProcess;
  readonly #socketChannel: Socket | undefined;
  readonly #questions = new Map<number, (answer: Answers[Topic] | null) => void>();
  #lastQuestion = 0;

  constructor(assignment: Assignment, onReport: (report: ProcessReport) => void) {
    this.number = assignment.place.number;
    const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith('FOLKMOOT_')));
    // The first process may be told to read the superuser's password from standard input.
    const input = this.number === 1 ? 'inherit' : 'ignore';
    const child = fork(COMMAND, ['start', '--supervised', `--process-number=${this.number}`], {
      env,
      stdio: [input, 'ignore', 'inherit', 'ipc', MAY_HAVE_SOCKET_CALLS ? 'pipe' : 'ignore'],
    });
    this.#child = child;
    // A process that could not be started for lack of descriptors has no `stdio`.
    this.#socketChannel = (child.stdio?.[SOCKET_CHANNEL] as Socket | null | undefined)?.on('error', ignoreEnded);
    child.on('message', (report: ProcessReport) => {
      this.#note(report);
      onReport(report);
    });
    this.ended = new Promise((resolve) => {
      // Unlike `exit`, `close` comes after the last report.
      child.once('close', (code, signal) => resolve({ code, signal }));
      child.on('error', ({ message }) => {
        if (child.pid !== undefined) return;
        const cure = 'Check the memory, the limit of processes and the installation.';
        this.failure = new FolkmootError('NODE_ENDED', `cannot start process ${this.number}: ${message}`, cure);
        resolve({ code: null, signal: null });
      });
    });
    void this.ended.then(() => {
      for (const answer of this.#questions.values()) answer(null);
    });
    this.#send(assignment);
  }

  get pid(): number | undefined {
    return this.#child.pid;
  }

  tell(order: SupervisorOrder): void {
    this.#send(order);
  }

  sendAhead(accepted: Accepted): boolean {
    return this.#socketChannel !== undefined && sendSocket(this.#socketChannel, accepted);
  }

  hand(order: ConnectionOrder, socket?: Socket): void {
    if (this.#child.connected) this.#child.send(order, socket, { keepOpen: true }, ignoreEnded);
  }

  /** Null without an answer in time. */
  ask<T extends Topic>(topic: T, timeout_ms: number): Promise<Answers[T] | null> {
    const id = ++this.#lastQuestion;
    return new Promise((resolve) => {
      const finish = (answer: Answers[Topic] | null): void => {
        clearTimeout(timer);
        this.#questions.delete(id);
        resolve(answer as Answers[T] | null);
      };
      const timer = setTimeout(finish, timeout_ms, null);
      this.#questions.set(id, finish);
      this.#send({ type: 'question', id, topic });
    });
  }

  /** The node hands its leadership over, and ends. */
  stop(): void {
    this.#child.kill('SIGTERM');
  }

  kill(): void {
    this.#child.kill('SIGKILL');
  }

  #send(message: SupervisorOrder | Assignment): void {
    if (this.#child.connected) this.#child.send(message, ignoreEnded);
  }

  #note(report: ProcessReport): void {
    if (report.type === 'listening') this.isListening = true;
    else if (report.type === 'ready') this.isReady = true;
    else if (report.type === 'answer') this.#questions.get(report.id)?.(report.answer);
    else if (report.type === 'removed') this.wasRemoved = true;
    else if (report.type === 'failed') {
      this.failure = new FolkmootError(report.code, report.text, report.cure);
      if (report.code === 'NODE_REMOVED') this.wasRemoved = true;
    }
  }
}

/** A send fails only when the process has ended, which `ended` tells. */
function ignoreEnded(): void {}
