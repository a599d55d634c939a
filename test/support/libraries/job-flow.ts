/** A steady flow of jobs from a producer to a worker of one library (workers.py), both on the same node. */
import { createInterface } from 'node:readline';
import type { Readable } from 'node:stream';
import { fileURLToPath } from 'node:url';
import { QUEUE_LIBRARIES } from '../probes.ts';
import type { Program } from '../programs.ts';
import type { Site } from './scenario.ts';

const PROGRAM = fileURLToPath(new URL('workers.py', import.meta.url));
const PACE_MS = 40;
/** The flow pauses for a worker that is so far behind. channels_redis refuses a message when 100 are waiting. */
const BACKLOG_MAX = 25;
const LAST_WORDS_CHARS = 1_500;

export class JobFlow {
  readonly library: string;
  /** The jobs have the numbers below this. */
  queued = 0;
  /** The number of a job, for each time that it ran. */
  readonly done: number[] = [];
  /** Who has ended, and with which words. */
  readonly endings: string[] = [];
  readonly #pace: NodeJS.Timeout;

  constructor(site: Site, library: string) {
    this.library = library;
    const worker = this.#start(site, 'work', 'worker');
    const producer = this.#start(site, 'produce', 'producer');
    createInterface(worker.process.stdout as Readable).on('line', (line) => {
      const number = /^done (\d+)$/.exec(line)?.[1];
      if (number !== undefined) this.done.push(Number(number));
    });
    this.#pace = setInterval(() => {
      if (this.queued - this.done.length < BACKLOG_MAX) producer.send(String(this.queued++));
    }, PACE_MS);
    site.onClose(() => this.stopQueueing());
  }

  stopQueueing(): void {
    clearInterval(this.#pace);
  }

  #start(site: Site, role: string, name: string): Program {
    const program = site.start(
      'env',
      `PYTHONPATH=${QUEUE_LIBRARIES}`,
      'python3',
      PROGRAM,
      this.library,
      site.url(),
      role,
    );
    void program.ended.then(({ code, stderr }) =>
      this.endings.push(`the ${name} of ${this.library} ended with ${code}:\n${stderr.slice(-LAST_WORDS_CHARS)}`),
    );
    return program;
  }
}
