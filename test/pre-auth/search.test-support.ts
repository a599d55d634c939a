/**
 * Sends a surface what seeds make of its dialogues. One seed is one connection, so a finding is seen again with that seed alone.
 *
 * What must hold: nothing is thrown, the connection ends when the client has ended it, what was said is in the words of the protocol and
 * tells a stranger nothing, and a few bytes take no more than a few of memory.
 */
import { Prng } from '../../src/base/prng.ts';
import { mutate, pieces } from './mutations.test-support.ts';
import type { Step, Surface, Wire } from './surface.test-support.ts';

/** A packed message may become so much longer (LZ4). */
const MEMORY_FACTOR = 300;
const MEMORY_BYTES = 4 * 1_024 * 1_024;
/** After so many turns somebody else's work is waited for (a password is looked at), and after as many again nothing will come. */
const TURNS_MAX = 3_000;

export interface Finding {
  readonly surface: string;
  readonly seed: number;
  readonly problem: string;
  /** What was sent, in hexadecimal digits. */
  readonly sent: readonly string[];
}

export class Search {
  readonly #surface: Surface;
  #sent: Buffer[] = [];
  #problem = '';
  /** The seed that took the most of the processor. */
  slowest = { seed: 0, cpu_ms: 0 };

  /** Answers that nobody has had yet. */
  readonly missing: Set<string>;

  constructor(surface: Surface) {
    this.#surface = surface;
    this.missing = new Set(surface.answers);
  }

  /** What is wrong with the answer to this seed; null when nothing is. */
  async run(seed: number): Promise<Finding | null> {
    const surface = this.#surface;
    this.#sent = [];
    this.#problem = '';
    // What is thrown in a callback would end the process of a node.
    process.on('uncaughtException', this.#thrown);
    process.on('unhandledRejection', this.#thrown);
    const begin = process.cpuUsage();
    try {
      await this.#talk(new Prng(seed));
    } catch (error) {
      this.#thrown(error);
    }
    const { user, system } = process.cpuUsage(begin);
    process.off('uncaughtException', this.#thrown);
    process.off('unhandledRejection', this.#thrown);
    const cpu_ms = (user + system) / 1_000;
    if (cpu_ms > this.slowest.cpu_ms) this.slowest = { seed, cpu_ms };
    if (this.#problem === '') return null;
    const sent = this.#sent.map((bytes) => bytes.toString('hex', 0, 2_000));
    return { surface: surface.name, seed, problem: this.#problem, sent };
  }

  readonly #thrown = (error: unknown): void => {
    this.#problem ||= `thrown: ${error instanceof Error ? error.stack : String(error)}`;
  };

  async #talk(prng: Prng): Promise<void> {
    const surface = this.#surface;
    const wire = surface.connect();
    const dialogue = prng.pick(surface.dialogues);
    const others = surface.dialogues.flat().filter(Buffer.isBuffer);
    const last = prng.chance(0.2) ? prng.below(dialogue.length) : dialogue.length - 1;
    const isPatient = prng.chance(0.7);
    const before = process.memoryUsage().arrayBuffers;
    for (let index = 0; index <= last; index += 1) {
      await this.#say(wire, dialogue[index] as Step, index, others, prng);
      if (isPatient) for (let turns = 0; turns < 3; turns += 1) await surface.turn();
    }
    this.#weigh(process.memoryUsage().arrayBuffers - before);
    wire.deliver(null);
    for (let turns = 0; !wire.destroyed && this.#problem === ''; turns += 1) {
      if (turns > TURNS_MAX) await new Promise((resolve) => setTimeout(resolve, 10));
      if (turns === 2 * TURNS_MAX) this.#problem = 'the connection is still there when its client has gone';
      await surface.turn();
    }
    const { received } = wire;
    this.#problem ||= surface.objection(received);
    for (const answer of this.missing) if (received.includes(answer)) this.missing.delete(answer);
  }

  async #say(wire: Wire, step: Step, index: number, others: readonly Buffer[], prng: Prng): Promise<void> {
    const { seal } = this.#surface;
    const right = Buffer.isBuffer(step) ? step : step(wire.received);
    const changed = mutate(right, others, prng);
    const bytes = seal === undefined || prng.chance(0.1) ? changed : seal(changed, index);
    this.#sent.push(bytes);
    for (const piece of pieces(bytes, prng)) {
      wire.deliver(piece);
      if (prng.chance(0.5)) await this.#surface.turn();
    }
  }

  #weigh(grown_bytes: number): void {
    const sent_bytes = this.#sent.reduce((sum, { length }) => sum + length, 0);
    if (grown_bytes > MEMORY_BYTES + MEMORY_FACTOR * sent_bytes) {
      this.#problem ||= `${sent_bytes} bytes made it take ${grown_bytes} bytes of memory`;
    }
  }
}
