/**
 * A search on its way over the sections of a database, on the node of its client. Each section is asked for one piece after the
 * other, and all sections side by side.
 */
import { threshold } from '../../../base/thresholds.ts';
import { SLOT_COUNT } from '../../../cluster/view.ts';
import { type SlotRange, slotOfDatabase } from '../keys/databases.ts';
import { ErrorText, replyError } from '../protocol/errors.ts';
import { errorText } from '../protocol/resp-reader.ts';
import type { Piece, Progress } from '../search/piece.ts';
import { decodePiece, encodeOrder } from '../search/piece-codec.ts';
import { type Hit, Ranking, RESULT_BYTES_MAX } from '../search/ranking.ts';
import type { Results } from '../search/replies.ts';
import { SearchRequest } from '../search/search-request.ts';
import type { ClientConnection } from '../server/connection-view.ts';
import { askLeader } from './fan-out.ts';

/** From this offset on, the values of the results that are skipped would cost more than a second round. */
const SKIPPED_MAX = 100;
/** Every piece carries the arguments, and so the keys of that round, which is why it takes only so many at a time. */
export const ARGUMENT_BYTES_MAX = 4 * 1_048_576;
const FETCHED_KEYS = threshold('redis.fetchedResults', 1_000);
/** Of the results that the searches of this process hold together. */
export const HELD_BYTES_MAX = 2 * RESULT_BYTES_MAX;

let heldBytes = 0;

export function rangeOfDatabase(database: number): SlotRange {
  const slot = slotOfDatabase(database);
  return database === 0 ? { first: 0, last: SLOT_COUNT - 1 } : { first: slot, last: slot };
}

/** Rejects with `ReplyError`. */
export async function search(connection: ClientConnection, request: SearchRequest): Promise<Results> {
  const { schema, args, offset, hasContent } = request;
  if (args.reduce((sum, word) => sum + word.length + 1, 0) > ARGUMENT_BYTES_MAX)
    throw replyError(`ERR the arguments of a search have at most ${ARGUMENT_BYTES_MAX} bytes`);
  const withMore = (words: readonly string[]): SearchRequest => new SearchRequest(schema, args.concat(words));
  const run = (whole: SearchRequest, rounds?: Iterable<SearchRequest>): Promise<Results> =>
    new SearchRun(connection, whole, '@FT.SEARCH').results(rounds);
  if (!hasContent || offset < SKIPPED_MAX) return run(request);
  const { matches, hits } = await run(withMore(['NOCONTENT']));
  const limit = ['LIMIT', '0', String(hits.length)];
  function* rounds(): Generator<SearchRequest> {
    for (let at = 0; at < hits.length; at += FETCHED_KEYS.value) {
      const keys = hits.slice(at, at + FETCHED_KEYS.value).map(({ key }) => key);
      yield withMore([...limit, 'INKEYS', String(keys.length), ...keys]);
    }
  }
  return { matches, hits: (await run(withMore(limit), rounds())).hits };
}

/** Removes the keys that the search finds. */
export async function purge(connection: ClientConnection, request: SearchRequest): Promise<void> {
  await new SearchRun(connection, request, '@FT.PURGE').results();
}

class SearchRun {
  readonly #connection: ClientConnection;
  readonly #step: string;
  readonly #ranking: Ranking;
  readonly #end_ms: number;
  #request: SearchRequest;
  #hasEnded = false;
  #heldBytes = 0;

  constructor(connection: ClientConnection, request: SearchRequest, step: string) {
    this.#connection = connection;
    this.#request = request;
    this.#step = step;
    this.#ranking = new Ranking(request);
    this.#end_ms = connection.door.clock.monotonic_ms() + (request.timeout_ms || Number.POSITIVE_INFINITY);
  }

  /** `rounds`: the requests among whose results it ranks. */
  async results(rounds: Iterable<SearchRequest> = [this.#request]): Promise<Results> {
    try {
      let matches = 0;
      for (const round of rounds) {
        this.#request = round;
        matches += await this.#inRange(rangeOfDatabase(round.schema.definition.database));
      }
      return { matches, hits: this.#ranking.page() };
    } finally {
      this.#end();
    }
  }

  #end(): void {
    this.#hasEnded = true;
    heldBytes -= this.#heldBytes;
    this.#heldBytes = 0;
  }

  #rank(hits: readonly Hit[]): void {
    if (this.#hasEnded) return;
    const ranking = this.#ranking;
    for (const hit of hits) if (ranking.admits(hit)) ranking.add(hit);
    heldBytes += ranking.bytes - this.#heldBytes;
    this.#heldBytes = ranking.bytes;
    if (heldBytes <= HELD_BYTES_MAX) return;
    this.#end();
    throw replyError(`ERR the searches of this node hold more than ${HELD_BYTES_MAX} bytes: try again, or lower LIMIT`);
  }

  /** Resolves with the number of matches. */
  async #inRange(range: SlotRange): Promise<number> {
    const sections = this.#connection.door.executor.indexes.sectionsIn(range);
    const counts = await Promise.all(sections.map((section) => this.#inSection(section)));
    return counts.reduce((sum, count) => sum + count, 0);
  }

  async #inSection(section: SlotRange): Promise<number> {
    for (let progress: Progress = { matches: 0 }; ; ) {
      const piece = await this.#piece(section, progress);
      if (piece === undefined) return this.#inRange(section);
      this.#rank(piece.hits);
      if (piece.cursor === undefined) return piece.matches;
      progress = { matches: piece.matches, cursor: piece.cursor };
    }
  }

  /** Undefined when the section has been divided. */
  async #piece({ first, last }: SlotRange, progress: Progress): Promise<Piece | undefined> {
    const { door, id } = this.#connection;
    // A leader on this node would answer at once, and other clients are to have their turn.
    await new Promise((run) => door.router.scheduler.plan({ name: 'redis_search', run }));
    if (this.#hasEnded || door.clients.get(id) === undefined) throw replyError('ERR the search was given up');
    if (door.clock.monotonic_ms() > this.#end_ms) throw replyError('ERR Timeout limit was reached');
    const order = encodeOrder(this.#request, progress, this.#ranking.bound);
    const reply = await askLeader(door, first, this.#step, String(first), String(last), order);
    const error = errorText(reply);
    if (error === ErrorText.regroup) return undefined;
    if (error !== undefined) throw replyError(error);
    return decodePiece(reply);
  }
}
