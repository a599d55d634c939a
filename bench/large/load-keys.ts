/** Loads keys in the order of their numbers, in pipelines. Leaders change in a load of hours, so what fails is sent again. */
import { LoadConnection } from '../load/connection.ts';
import { keyText } from '../load/keys.ts';
import { DOCUMENT, randomDocument } from '../load/requests.ts';
import { SLOT_COUNT, slotOfKey } from '../load/slots.ts';
import type { FolkmootCluster } from '../servers/folkmoot.ts';
import { type LoadProgress, withRetries } from './retries.ts';

const LOADERS = 4;
/** A loader sends so many at once, each to its node. */
const BATCH_KEYS = 1_500;
const PLUS = 0x2b;
const documents = Array.from({ length: 65_521 }, () => randomDocument().toString());

export function documentOf(number: number): string {
  return documents[number % documents.length] as string;
}

export async function loadKeys(
  cluster: FolkmootCluster,
  first: number,
  end: number,
  progress: LoadProgress,
): Promise<void> {
  const nodeOfSlot = new Uint8Array(SLOT_COUNT);
  const findLeaders = async (): Promise<void> => {
    for (const range of await cluster.slots()) nodeOfSlot.fill(range.node, range.first, range.last + 1);
  };
  const commandsOf = (from: number, to: number): string[][] => {
    const byNode = cluster.nodes.map((): string[] => []);
    for (let number = from; number < to; number += 1) {
      const key = keyText(number);
      const value = documentOf(number);
      byNode[nodeOfSlot[slotOfKey(key)] as number]?.push(
        `*3\r\n$3\r\nSET\r\n$${key.length}\r\n${key}\r\n$${DOCUMENT.length}\r\n${value}\r\n`,
      );
    }
    return byNode;
  };
  let next = first;
  const loader = async (): Promise<void> => {
    const pipelines = cluster.nodes.map(({ host, port }) => new Pipeline(host, port));
    while (next < end) {
      const [from, to] = [next, Math.min(end, next + BATCH_KEYS)];
      next = to;
      await withRetries(progress, async (isRetry) => {
        if (isRetry) await findLeaders();
        const errors = await Promise.all(commandsOf(from, to).map((commands, node) => pipelines[node]?.send(commands)));
        if (errors.some(Boolean)) throw new Error(errors.find(Boolean));
      });
      progress.loaded(to - from);
    }
    for (const { connection } of pipelines) connection.close();
  };
  await findLeaders();
  await Promise.all(Array.from({ length: LOADERS }, loader));
}

class Pipeline {
  readonly connection: LoadConnection;
  #left = 0;
  #error: string | undefined;
  #done: (error: string | undefined) => void = () => undefined;

  constructor(host: string, port: number) {
    this.connection = new LoadConnection({ host, port }, this);
  }

  /** Resolves with the first error, when all are answered. */
  async send(commands: readonly string[]): Promise<string | undefined> {
    if (commands.length === 0) return undefined;
    await this.connection.opened;
    return new Promise((resolve) => {
      [this.#left, this.#error, this.#done] = [commands.length, undefined, resolve];
      this.connection.send(Buffer.from(commands.join(''), 'latin1'));
    });
  }

  onReply(bytes: Buffer, start: number, end: number): void {
    if (bytes[start] !== PLUS) this.#error ??= bytes.toString('latin1', start + 1, end - 2);
    if (--this.#left === 0) this.#done(this.#error);
  }

  onLost(reason: string): never {
    throw new Error(`a node has closed a connection: ${reason}`);
  }
}
