/**
 * A search on its way over the sections of a database, on the node of its client. Each section is asked for one piece after the
 * other, and all sections side by side. Scores take a round before that, which counts the words of the query.
 */
import { threshold } from '../../../../base/thresholds.ts';
import { ClusterVersion } from '../../../../cluster/cluster-version.ts';
import { SLOT_COUNT } from '../../../../cluster/view.ts';
import { ReplyGathering } from '../../collections/gathering.ts';
import { resultOfStep } from '../../execution/fan-out.ts';
import { type SlotRange, slotOfDatabase } from '../../keys/databases.ts';
import { ErrorText, ReplyError, replyError } from '../../protocol/errors.ts';
import type { StepForm } from '../../protocol/step-form.ts';
import type { ClientConnection, DoorServices } from '../../server/connection-view.ts';
import type { Order, Progress } from '../piece.ts';
import { encodeOrder, encodeTallyOrder, PIECE, TALLY } from '../piece-codec.ts';
import { type Hit, Ranking } from '../ranking.ts';
import type { Results } from '../replies.ts';
import type { Corpus } from '../scoring.ts';
import type { SearchRequest } from '../search-request.ts';
import { corpusOf, type Tally } from '../statistics.ts';

/** From this offset on, the values of the results that are skipped would cost more than a second round. */
const SKIPPED_MAX = 100;
/** Every piece carries the arguments, and so the keys of that round, which is why it takes only so many at a time. */
export const ARGUMENT_BYTES_MAX = 4 * 1_048_576;
const FETCHED_KEYS = threshold('redis.fetchedResults', 1_000);
/** So many sections are asked at once for matches that are not ranked. */
const STREAMED_SECTIONS = threshold('redis.streamedSections', 4);
/** A piece with so many groups, and fewer than two matches for each, ends the grouping by leaders. It would only double the work. */
const VAIN_GROUPS = threshold('redis.vainGroups', 256);

export function rangeOfDatabase(database: number): SlotRange {
  const slot = slotOfDatabase(database);
  return database === 0 ? { first: 0, last: SLOT_COUNT - 1 } : { first: slot, last: slot };
}

/** Rejects with `ReplyError`. */
export async function search(connection: ClientConnection, request: SearchRequest): Promise<Results> {
  const run = new SearchRun(connection.door, request, '@FT.SEARCH', () => !connection.isGone);
  await run.countWords();
  if (!request.hasContent || request.offset < SKIPPED_MAX) return run.rank(request);
  const { matches, hits } = await run.rank(request.with(['NOCONTENT']));
  const page = request.with(['LIMIT', '0', String(hits.length)]);
  function* rounds(): Generator<SearchRequest> {
    for (let at = 0; at < hits.length; at += FETCHED_KEYS.value) {
      const keys = hits.slice(at, at + FETCHED_KEYS.value).map(({ key }) => key);
      yield page.with(['INKEYS', String(keys.length), ...keys]);
    }
  }
  return { matches, hits: (await run.rank(page, rounds())).hits };
}

/**
 * Every match once, whatever LIMIT and TIMEOUT say. Only those of KNN are in order. It may outlive the connection, and fails when
 * a batch is no longer awaited. With `aggregation` (as in `Order`), one may stand for several.
 */
export async function* allMatches(
  { door }: Pick<ClientConnection, 'door'>,
  given: SearchRequest,
  isAwaited: () => boolean,
  aggregation?: readonly string[],
): AsyncGenerator<readonly Hit[]> {
  const request = given.unlimited();
  const run = new SearchRun(door, request, '@FT.SEARCH', isAwaited);
  if (request.hasScores) await run.countWords();
  if (request.query.nearest !== undefined) {
    yield (await run.rank(request)).hits;
    return;
  }
  if (door.executor.hasVersion(ClusterVersion.v0_7)) run.aggregation = aggregation;
  for (const open = run.start(); open.length > 0;) {
    const steps = await Promise.all(open.splice(0, STREAMED_SECTIONS.value).map((walk) => run.step(walk, request)));
    open.unshift(...steps.flatMap(({ next }) => next));
    // They go as one batch, so that an idle cursor holds no matches that its budget has not counted.
    yield steps.flatMap(({ hits }) => hits);
  }
}

/** Removes the keys that the search finds. */
export async function purge(connection: ClientConnection, request: SearchRequest): Promise<void> {
  await new SearchRun(connection.door, request, '@FT.PURGE', () => !connection.isGone).rank(request);
}

interface Walk {
  readonly section: SlotRange;
  readonly progress: Progress;
}

interface Step {
  readonly hits: readonly Hit[];
  /** The matches that none of `next` carries on. */
  readonly matches: number;
  readonly next: readonly Walk[];
}

class SearchRun {
  aggregation: Order['aggregation'];
  readonly #door: DoorServices;
  readonly #request: SearchRequest;
  readonly #step: string;
  readonly #isAwaited: () => boolean;
  readonly #end_ms: number;
  #corpus: Corpus | undefined;
  #hasFailed = false;

  constructor(door: DoorServices, request: SearchRequest, step: string, isAwaited: () => boolean) {
    if (request.args.reduce((sum, word) => sum + word.length + 1, 0) > ARGUMENT_BYTES_MAX)
      throw replyError(`ERR the arguments of a search have at most ${ARGUMENT_BYTES_MAX} bytes`);
    this.#door = door;
    this.#request = request;
    this.#step = step;
    this.#isAwaited = isAwaited;
    this.#end_ms = door.clock.monotonic_ms() + (request.timeout_ms || Number.POSITIVE_INFINITY);
  }

  async countWords(): Promise<void> {
    const { query, isScored, schema } = this.#request;
    this.#request.checkBoosts();
    if (!isScored) return;
    const range = rangeOfDatabase(schema.definition.database);
    this.#corpus = corpusOf(query, query.words.length === 0 ? [] : await this.#tallies(range));
  }

  start(
    range = rangeOfDatabase(this.#request.schema.definition.database),
    progress: Progress = { matches: 0 },
  ): Walk[] {
    return this.#door.executor.indexes.sectionsIn(range).map((section) => ({ section, progress }));
  }

  /** `rounds`: the requests among whose results it ranks. */
  async rank(whole: SearchRequest, rounds: Iterable<SearchRequest> = [whole]): Promise<Results> {
    const ranking = new Ranking(whole);
    const gathering = new ReplyGathering();
    let matches = 0;
    const follow = async (walks: readonly Walk[], request: SearchRequest): Promise<void> => {
      let open = walks;
      while (open.length === 1) {
        const step = await this.step(open[0] as Walk, request, ranking);
        if (this.#hasFailed) return;
        for (const hit of step.hits) if (ranking.admits(hit)) ranking.add(hit);
        this.#hold(gathering, ranking.bytes);
        matches += step.matches;
        open = step.next;
      }
      await this.#all(open.map((walk) => follow([walk], request)));
    };
    try {
      for (const round of rounds) await follow(this.start(), round);
      return { matches, hits: ranking.page() };
    } finally {
      gathering.close();
    }
  }

  /** One that is refused gives its room to the others at once. */
  #hold(gathering: ReplyGathering, bytes: number): void {
    try {
      gathering.resize(bytes);
    } catch (error) {
      this.#hasFailed = true;
      gathering.clear();
      throw error;
    }
  }

  async step({ section, progress }: Walk, request: SearchRequest, ranking?: Ranking): Promise<Step> {
    const order = (): Order => ({
      request,
      progress,
      bound: ranking?.bound,
      corpus: this.#corpus,
      aggregation: this.aggregation,
    });
    const piece = await this.#ask(this.#step, PIECE, section, () => encodeOrder(order()));
    if (piece === undefined)
      return { hits: [], matches: progress.matches, next: this.start(section, { ...progress, matches: 0 }) };
    const { hits, ...after } = piece;
    if (hits.length >= VAIN_GROUPS.value && 2 * hits.length > after.matches - progress.matches)
      this.aggregation = undefined;
    if (after.cursor === undefined) return { hits, matches: after.matches, next: [] };
    return { hits, matches: 0, next: [{ section, progress: after }] };
  }

  async #tallies(range: SlotRange): Promise<Tally[]> {
    const ofSection = async ({ section }: Walk): Promise<Tally[]> => {
      for (let tally: Tally | undefined; ;) {
        tally = await this.#ask('@FT.TALLY', TALLY, section, () => encodeTallyOrder(this.#request, tally));
        if (tally === undefined) return this.#tallies(section);
        if (tally.next === undefined) return [tally];
      }
    };
    return (await this.#all(this.start(range).map(ofSection))).flat();
  }

  /** When one fails, the others end at their next piece. */
  #all<Result>(sections: readonly Promise<Result>[]): Promise<Result[]> {
    return Promise.all(sections).catch((error: unknown) => {
      this.#hasFailed = true;
      throw error;
    });
  }

  /** Undefined when the section has been divided. */
  async #ask<Result>(
    name: string,
    form: StepForm<Result>,
    { first, last }: SlotRange,
    order: () => Buffer,
  ): Promise<Result | undefined> {
    const door = this.#door;
    // A leader on this node would answer at once, and other clients are to have their turn.
    await new Promise((run) => door.router.scheduler.plan({ name: 'redis_search', run }));
    if (this.#hasFailed || !this.#isAwaited()) throw replyError('ERR the search was given up');
    if (door.clock.monotonic_ms() > this.#end_ms) throw replyError('ERR Timeout limit was reached');
    try {
      return await resultOfStep(door, first, { name, form, args: [String(first), String(last), order()] });
    } catch (error) {
      if (error instanceof ReplyError && error.message === ErrorText.regroup) return undefined;
      throw error;
    }
  }
}
