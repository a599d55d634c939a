/**
 * A search on its way over the sections of a database, on the node of its client. Each section is asked for one piece after the
 * other, and all sections side by side.
 */
import { SLOT_COUNT } from '../../../cluster/view.ts';
import { type SlotRange, slotOfDatabase } from '../keys/databases.ts';
import { ErrorText, replyError } from '../protocol/errors.ts';
import { errorText } from '../protocol/resp-reader.ts';
import type { Piece, Progress } from '../search/piece.ts';
import { decodePiece, encodeOrder } from '../search/piece-codec.ts';
import { Ranking } from '../search/ranking.ts';
import type { Results } from '../search/replies.ts';
import { SearchRequest } from '../search/search-request.ts';
import type { ClientConnection } from '../server/connection-view.ts';
import { askLeader } from './fan-out.ts';

/** From this offset on, the values of the results that are skipped would cost more than a second round. */
const SKIPPED_MAX = 100;

export function rangeOfDatabase(database: number): SlotRange {
  const slot = slotOfDatabase(database);
  return database === 0 ? { first: 0, last: SLOT_COUNT - 1 } : { first: slot, last: slot };
}

/** Rejects with `ReplyError`. */
export async function search(connection: ClientConnection, request: SearchRequest): Promise<Results> {
  const { schema, args, offset, hasContent } = request;
  if (!hasContent || offset < SKIPPED_MAX) return new SearchRun(connection, request, '@FT.SEARCH').results();
  const { matches, hits } = await search(connection, new SearchRequest(schema, [...args, 'NOCONTENT']));
  const count = String(hits.length);
  const page = ['LIMIT', '0', count, 'INKEYS', count].concat(hits.map(({ key }) => key));
  return { matches, hits: (await search(connection, new SearchRequest(schema, args.concat(page)))).hits };
}

/** Removes the keys that the search finds. */
export async function purge(connection: ClientConnection, request: SearchRequest): Promise<void> {
  await new SearchRun(connection, request, '@FT.PURGE').results();
}

class SearchRun {
  readonly #connection: ClientConnection;
  readonly #request: SearchRequest;
  readonly #step: string;
  readonly #ranking: Ranking;
  readonly #end_ms: number;
  #hasFailed = false;

  constructor(connection: ClientConnection, request: SearchRequest, step: string) {
    this.#connection = connection;
    this.#request = request;
    this.#step = step;
    this.#ranking = new Ranking(request);
    this.#end_ms = connection.door.clock.monotonic_ms() + (request.timeout_ms || Number.POSITIVE_INFINITY);
  }

  async results(): Promise<Results> {
    try {
      const matches = await this.#inRange(rangeOfDatabase(this.#request.schema.definition.database));
      return { matches, hits: this.#ranking.page() };
    } catch (error) {
      this.#hasFailed = true;
      throw error;
    }
  }

  /** Resolves with the number of matches. */
  async #inRange(range: SlotRange): Promise<number> {
    const sections = this.#connection.door.executor.indexes.sectionsIn(range);
    const counts = await Promise.all(sections.map((section) => this.#inSection(section)));
    return counts.reduce((sum, count) => sum + count, 0);
  }

  async #inSection(section: SlotRange): Promise<number> {
    const ranking = this.#ranking;
    for (let progress: Progress = { matches: 0 }; ; ) {
      const piece = await this.#piece(section, progress);
      if (piece === undefined) return this.#inRange(section);
      for (const hit of piece.hits) if (ranking.admits(hit)) ranking.add(hit);
      if (piece.cursor === undefined) return piece.matches;
      progress = { matches: piece.matches, cursor: piece.cursor };
    }
  }

  /** Undefined when the section has been divided. */
  async #piece({ first, last }: SlotRange, progress: Progress): Promise<Piece | undefined> {
    const { door, id } = this.#connection;
    // A leader on this node would answer at once, and other clients are to have their turn.
    await new Promise((run) => door.router.scheduler.plan({ name: 'redis_search', run }));
    if (this.#hasFailed || door.clients.get(id) === undefined) throw replyError('ERR the search was given up');
    if (door.clock.monotonic_ms() > this.#end_ms) throw replyError('ERR Timeout limit was reached');
    const order = encodeOrder(this.#request, progress, this.#ranking.bound);
    const reply = await askLeader(door, first, this.#step, String(first), String(last), order);
    const error = errorText(reply);
    if (error === ErrorText.regroup) return undefined;
    if (error !== undefined) throw replyError(error);
    return decodePiece(reply);
  }
}
