/** Clients search at a real door, while others change the documents that they look for. `SearchHistory` judges every answer. */
import type { Prng } from '../../../src/base/prng.ts';
import { NotDone } from '../../../src/testing/torture/outcome.ts';
import type { World } from '../../cluster/world.ts';
import { SearchHistory } from '../../oracles/search-history.ts';
import { Violation } from '../../oracles/violation.ts';
import { ClientMachine, succeeds } from '../client-machine.ts';
import { CqlSearchClient } from './cql-client.ts';
import { type Document, type DoorSearch, drawChange, drawDocument, KEYS, type SearchClient } from './documents.ts';
import { RedisSearchClient } from './redis-client.ts';

const CLIENTS = { redis: RedisSearchClient, cql: CqlSearchClient } as const;
const SEARCHERS = 2;
const WRITES_PER_SEARCH = 4;
const PACE_MS = 30;
const RETRY_MS = 100;
/** With the smallest pieces, a search takes a round trip for each document. */
const TIMEOUT_MS = 5_000;
const FINISH_MS = 60_000;

export class SearchLoad {
  readonly total = { operations: 0, acknowledged: 0 };
  readonly #world: World;
  readonly #machine: ClientMachine;
  readonly #connect: () => SearchClient;
  readonly #history = new SearchHistory<Document>(KEYS);
  /** The last that was drawn for each key, even if the key has been deleted since. */
  readonly #documents: Document[];
  #running: Promise<unknown> = Promise.resolve();

  constructor(world: World, protocol: keyof typeof CLIENTS, prng: Prng) {
    this.#world = world;
    this.#machine = new ClientMachine(world, prng, TIMEOUT_MS);
    this.#connect = () => new CLIENTS[protocol](this.#machine);
    this.#documents = Array.from({ length: KEYS }, () => drawDocument(prng));
  }

  start(): void {
    this.#running = this.#run().catch(this.#fail);
  }

  /** When the cluster has healed and the load is over, every kind of search has to be answered. */
  finish(): void {
    let isDone = false;
    const searchAll = async (): Promise<void> => {
      for (const search of this.#connect().drawSearches()) await this.#untilDone(() => this.#search(search));
      isDone = true;
    };
    this.#running.then(searchAll).catch(this.#fail);
    this.#world.run(this.#world.scheduler.now_ms + FINISH_MS, () => isDone);
    if (!isDone) throw new Violation('door-not-served', 'the last searches were not answered');
  }

  readonly #fail = (error: Error): void => {
    if (error instanceof Violation) this.#world.fail(error.rule, error.detail);
    else this.#world.fail('door-reply', error.stack ?? error.message);
  };

  async #run(): Promise<void> {
    const client = this.#connect();
    await this.#untilDone(() => client.createIndex());
    await Promise.all(this.#documents.map((document, key) => succeeds(this.#write(client, key, document))));
    await Promise.all(Array.from({ length: SEARCHERS }, () => this.#work(this.#connect(), this.#connect())));
  }

  async #work(searcher: SearchClient, writer: SearchClient): Promise<void> {
    while (!this.#world.loadIsOver) {
      const search = this.#machine.prng.pick(searcher.drawSearches());
      const changes = Array.from({ length: WRITES_PER_SEARCH }, () => this.#change(writer, search));
      await Promise.all([this.#search(search), ...changes].map(succeeds));
      await this.#machine.pause(PACE_MS);
    }
  }

  /** It aims at a match, and at the time between the first pieces of the search. */
  async #change(client: SearchClient, search: DoorSearch): Promise<void> {
    const { prng } = this.#machine;
    await this.#machine.pause(2 * this.#world.swarm.latency_ms);
    const matching = [...this.#documents.entries()].filter(([, document]) => search.matches(document));
    if (matching.length === 0) return;
    const [key, old] = prng.pick(matching);
    this.#documents[key] = prng.chance(0.15) ? drawDocument(prng) : drawChange(prng, old);
    await this.#write(client, key, prng.chance(0.1) ? undefined : this.#documents[key]);
  }

  async #write(client: SearchClient, key: number, document: Document | undefined): Promise<void> {
    const { scheduler } = this.#world;
    const write = this.#history.begin(key, scheduler.stamp(), document);
    try {
      await this.#counted(client.write(key, write.version, document));
      write.endedAt = scheduler.stamp();
    } catch (error) {
      if (error instanceof NotDone) this.#history.refused(key, write);
      throw error;
    }
  }

  async #search(search: DoorSearch): Promise<void> {
    const begunAt = this.#world.scheduler.stamp();
    this.#history.check(search, begunAt, await this.#counted(search.run()));
  }

  async #counted<Result>(operation: Promise<Result>): Promise<Result> {
    this.total.operations += 1;
    const result = await operation;
    this.total.acknowledged += 1;
    return result;
  }

  async #untilDone(work: () => Promise<void>): Promise<void> {
    while (!(await succeeds(work()))) await this.#machine.pause(RETRY_MS);
  }
}
