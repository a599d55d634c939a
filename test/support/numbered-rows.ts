/** A load of numbered rows, written by an unmodified driver through whichever node answers. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Cluster, ClusterNode } from 'folkmoot/testing';
import { NotDone, OutcomeOpen } from '../../src/testing/torture/outcome.ts';
import { type Finding, readBack } from '../../src/testing/writes/read-back.ts';
import { WriteLoad, type Writer } from '../../src/testing/writes/write-load.ts';

const LULL_PAUSE_MS = 200;
const LULL_AFTER_MS = 2_000;

export interface RowDriver<Client> {
  readonly pause_ms: number;
  /** How long `more` waits; as long as the test does when left out. */
  readonly patience_ms?: number;
  connect(node: ClusterNode): Promise<Client>;
  insert(client: Client, id: number): Promise<unknown>;
  allIds(node: ClusterNode): Promise<unknown[]>;
  end(client: Client): Promise<void>;
  nameOf(error: unknown): string;
}

export class NumberedRows<Client> {
  readonly acknowledged = new Set<number>();
  /** What clients were told since `mark`, and how often. */
  readonly errors = new Map<string, number>();
  /** The full pace then holds only during `more` and for what follows it at once, which leaves the processor to copies and restarts. */
  hasLulls = false;
  readonly #driver: RowDriver<Client>;
  readonly #load: WriteLoad;
  #awaited_ms = performance.now();

  protected constructor(cluster: Cluster, clients: number, driver: RowDriver<Client>) {
    this.#driver = driver;
    const lanes = Array.from({ length: clients }, (_, index) => ({
      writer: roamingWriter(cluster, index, driver),
      next: (id: number) => ({ key: String(id), value: String(id), tablet: 0 }),
      pause_ms: () =>
        this.hasLulls && performance.now() - this.#awaited_ms > LULL_AFTER_MS ? LULL_PAUSE_MS : driver.pause_ms,
    }));
    this.#load = new WriteLoad(lanes, ({ key, outcome, reason }) => {
      if (outcome === 'acknowledged') this.acknowledged.add(Number(key));
      if (outcome === 'unknown') this.errors.set(reason, (this.errors.get(reason) ?? 0) + 1);
    });
  }

  mark(): void {
    this.errors.clear();
  }

  /** Resolves when so many more were acknowledged. */
  async more(count: number): Promise<void> {
    const end_ms = performance.now() + (this.#driver.patience_ms ?? Number.POSITIVE_INFINITY);
    for (const goal = this.acknowledged.size + count; this.acknowledged.size < goal; await sleep(5)) {
      this.#awaited_ms = performance.now();
      if (this.#awaited_ms > end_ms) throw new Error(`rows are not acknowledged: ${[...this.errors.keys()]}`);
    }
  }

  stop(): Promise<void> {
    return this.#load.stop();
  }

  /** Those of what was acknowledged before this call that a node does not have. */
  async lost(node: ClusterNode): Promise<Finding[]> {
    const writes = this.#load.writes.filter(({ outcome }) => outcome === 'acknowledged');
    const found = new Set((await this.#driver.allIds(node)).map(String));
    const read = async (keys: readonly string[]) => keys.map((key) => (found.has(key) ? key : null));
    return (await readBack(writes, { read, close: () => undefined })).lost;
  }
}

/** After any error it connects to the next node. */
function roamingWriter<Client>(cluster: Cluster, first: number, driver: RowDriver<Client>): Writer {
  let client: Client | undefined;
  let turn = first;
  const close = async (): Promise<void> => {
    const open = client;
    client = undefined;
    if (open !== undefined) await driver.end(open).catch(() => undefined);
  };
  const write = async (key: string): Promise<void> => {
    const nodes = cluster.nodes.filter(({ running, paused }) => running && !paused);
    if (nodes.length === 0) throw new NotDone('no node runs');
    try {
      client ??= await driver.connect(nodes[turn % nodes.length] as ClusterNode);
      await driver.insert(client, Number(key));
    } catch (error) {
      void close();
      turn++;
      throw new OutcomeOpen(driver.nameOf(error));
    }
  };
  return { write, close };
}
