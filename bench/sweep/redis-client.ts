/** Sends pipelines of any commands, and keeps only the first line of each reply. */
import { encode } from '#built/clients/redis/resp-connection';
import type { Endpoint } from '../load/client.ts';
import { LoadConnection, type ReplyTarget } from '../load/connection.ts';

const MINUS = 45;
const CR = 13;

export type Words = readonly (string | number)[];

export class PipelineClient implements ReplyTarget {
  readonly #connection: LoadConnection;
  #heads: string[] = [];
  #expected = 0;
  #done: PromiseWithResolvers<string[]> | undefined;

  constructor(endpoint: Endpoint) {
    this.#connection = new LoadConnection(endpoint, this);
  }

  /** Rejects at an error reply. */
  send(commands: readonly Words[]): Promise<string[]> {
    const replies = this.receive(commands.length);
    const text = commands.map((words) => encode(words.map(String), 'latin1')).join('');
    this.#connection.send(Buffer.from(text, 'latin1'));
    return replies;
  }

  /** The next so many replies or messages. */
  receive(count: number): Promise<string[]> {
    this.#heads = [];
    this.#expected = count;
    this.#done = Promise.withResolvers();
    return this.#done.promise;
  }

  close(): void {
    this.#connection.close();
  }

  onReply(bytes: Buffer, start: number): void {
    const head = bytes.toString('latin1', start, bytes.indexOf(CR, start));
    if (bytes[start] === MINUS) this.onLost(head);
    else if (this.#heads.push(head) === this.#expected) this.#done?.resolve(this.#heads);
  }

  onLost(reason: string): void {
    this.#done?.reject(new Error(reason));
  }
}
