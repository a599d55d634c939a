/** A process's end of the IPC channel to its machine's supervisor. */
import type { Socket } from 'node:net';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { assert } from '../../base/assert.ts';
import type { PortName } from '../../base/ports.ts';
import { SHARED_PORTS, type SharedPort } from '../../base/process-ports.ts';
import type { HandedDoor, HandedPorts } from '../../doors/common/handed-ports.ts';
import type {
  Answers,
  Assignment,
  ConnectionOrder,
  ProcessPlace,
  ProcessReport,
  SupervisorOrder,
  Topic,
} from './messages.ts';
import { type Accepted, receiveSockets, SOCKET_CHANNEL } from './socket-channel.ts';

const PING_MS = 1_000;
/** Counted in turns of the timer, so that a machine which was frozen as a whole blames nobody. */
const SILENT_PINGS = 3;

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
  readonly #doors = new Map<PortName, HandedDoor>();
  readonly #questions = new Map<number, (answers: readonly Answers[Topic][] | null) => void>();
  readonly #asked = new Map<Topic, Promise<readonly Answers[Topic][] | null>>();
  #lastQuestion = 0;
  /** Turns of the timer since a ping that has no answer yet. */
  #unanswered = 0;

  constructor({ number }: ProcessPlace) {
    if (number === 1) setInterval(() => this.#ping(), PING_MS).unref();
    process.on('message', (order: SupervisorOrder, socket) => void this.#follow(order, socket as Socket | undefined));
  }

  /** As the first process finds it. Nobody then accepts at the shared ports, or starts a process again. */
  get isSupervisorSilent(): boolean {
    return this.#unanswered > SILENT_PINGS;
  }

  #ping(): void {
    if (this.#unanswered++ === 0) void this.tell({ type: 'ping' });
    if (!this.isSupervisorSilent) return;
    for (const answer of this.#questions.values()) answer(null);
    this.#questions.clear();
  }

  has(name: PortName): name is SharedPort {
    return SHARED_PORTS.some((shared) => shared === name);
  }

  open(name: PortName, door: HandedDoor): () => void {
    assert(this.has(name) && !this.#doors.has(name), 'a shared port has one door');
    const port = name;
    this.#doors.set(port, door);
    void this.tell({ type: 'port', port, isOpen: true });
    return () => {
      if (this.#doors.delete(port)) void this.tell({ type: 'port', port, isOpen: false });
    };
  }

  /** For the first process. Null if the supervisor, which bounds the wait, is silent. Anybody may call the probes, so callers share a question that is open. */
  askSiblings<T extends Topic>(topic: T): Promise<readonly Answers[T][] | null> {
    if (this.isSupervisorSilent) return Promise.resolve(null);
    const answers =
      this.#asked.get(topic) ??
      new Promise<readonly Answers[Topic][] | null>((resolve) => {
        const id = ++this.#lastQuestion;
        this.#questions.set(id, resolve);
        void this.tell({ type: 'ask-siblings', id, topic });
      }).finally(() => this.#asked.delete(topic));
    this.#asked.set(topic, answers);
    return answers as Promise<readonly Answers[T][] | null>;
  }

  /** Resolves when the report has left this process. */
  tell(report: ProcessReport): Promise<void> {
    return new Promise((resolve) => process.send?.(report, undefined, undefined, () => resolve()));
  }

  async #takeBatch({ port, serial, hasMore }: ConnectionOrder, socket: Socket | undefined): Promise<void> {
    if (socket !== undefined) this.#admit({ port, socket });
    for (const accepted of hasMore ? receiveSockets(SOCKET_CHANNEL) : []) {
      this.#admit(accepted);
      if (this.#doors.get(accepted.port)?.hasRoom() === false) await nextTurn();
    }
    await this.tell({ type: 'connection-taken', serial });
  }

  #admit({ port, socket }: Accepted): void {
    const door = this.#doors.get(port);
    // The door may have closed while the socket was on its way.
    if (door === undefined) socket.destroy();
    else door.accept(socket);
  }

  async #follow(order: SupervisorOrder, socket: Socket | undefined): Promise<void> {
    if (order.type === 'connection') await this.#takeBatch(order, socket);
    else if (order.type === 'question' && this.answerer !== undefined) {
      await this.tell({ type: 'answer', id: order.id, answer: await this.answerer[order.topic]() });
    } else if (order.type === 'pong') this.#unanswered = 0;
    else if (order.type === 'sibling-answers') {
      this.#questions.get(order.id)?.(order.answers);
      this.#questions.delete(order.id);
    }
  }
}
