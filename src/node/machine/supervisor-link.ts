/** A process's end of the IPC channel to its machine's supervisor. */
import type { Socket } from 'node:net';
import { assert } from '../../base/assert.ts';
import type { PortName } from '../../base/ports.ts';
import { SHARED_PORTS, type SharedPort } from '../../base/process-ports.ts';
import type { HandedPorts } from '../../doors/common/handed-ports.ts';
import type { Answers, Assignment, ProcessPlace, ProcessReport, SupervisorOrder, Topic } from './messages.ts';

export type Answerer = { readonly [T in Topic]: () => Answers[T] | Promise<Answers[T]> };

/** What a node is given that is one of several processes of a machine. */
export interface MachineProcess {
  readonly place: ProcessPlace;
  /** That of the first process. */
  readonly dataFolder: string;
  readonly link: SupervisorLink;
}

export function receiveAssignment(): Promise<Assignment> {
  return new Promise((resolve) => process.once('message', resolve));
}

export class SupervisorLink implements HandedPorts {
  /** Set before the node listens, which is when questions begin. */
  answerer: Answerer | undefined;
  readonly #doors = new Map<PortName, (socket: Socket) => void>();
  readonly #questions = new Map<number, (answers: readonly Answers[Topic][]) => void>();
  readonly #asked = new Map<Topic, Promise<readonly Answers[Topic][]>>();
  #lastQuestion = 0;

  constructor() {
    process.on('message', (order: SupervisorOrder, socket) => void this.#follow(order, socket as Socket | undefined));
  }

  has(name: PortName): name is SharedPort {
    return SHARED_PORTS.some((shared) => shared === name);
  }

  open(name: PortName, accept: (socket: Socket) => void): () => void {
    assert(this.has(name) && !this.#doors.has(name), 'a shared port has one door');
    const port = name;
    this.#doors.set(port, accept);
    void this.tell({ type: 'port', port, isOpen: true });
    return () => {
      if (this.#doors.delete(port)) void this.tell({ type: 'port', port, isOpen: false });
    };
  }

  /** For the first process. The supervisor bounds the wait. Anybody may call the probes, so callers share a question that is open. */
  askSiblings<T extends Topic>(topic: T): Promise<readonly Answers[T][]> {
    const answers =
      this.#asked.get(topic) ??
      new Promise<readonly Answers[Topic][]>((resolve) => {
        const id = ++this.#lastQuestion;
        this.#questions.set(id, resolve);
        void this.tell({ type: 'ask-siblings', id, topic });
      }).finally(() => this.#asked.delete(topic));
    this.#asked.set(topic, answers);
    return answers as Promise<readonly Answers[T][]>;
  }

  /** Resolves when the report has left this process. */
  tell(report: ProcessReport): Promise<void> {
    return new Promise((resolve) => process.send?.(report, undefined, undefined, () => resolve()));
  }

  async #follow(order: SupervisorOrder, socket: Socket | undefined): Promise<void> {
    if (order.type === 'connection') {
      const accept = this.#doors.get(order.port);
      // The door may have closed while the socket was on its way.
      if (accept === undefined) socket?.destroy();
      else if (socket !== undefined) accept(socket);
      await this.tell({ type: 'connection-taken', serial: order.serial });
    } else if (order.type === 'question' && this.answerer !== undefined) {
      await this.tell({ type: 'answer', id: order.id, answer: await this.answerer[order.topic]() });
    } else if (order.type === 'sibling-answers') {
      this.#questions.get(order.id)?.(order.answers);
      this.#questions.delete(order.id);
    }
  }
}
