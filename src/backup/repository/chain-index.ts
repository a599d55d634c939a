/**
 * Which chains a target has, and which seal is the newest, at a price that does not grow with the target's age
 * (docs/internals/backup-format.md#finding-a-seal).
 *
 * 1. Chains are in the order of the places of their first seals. Their names say nothing, since a clock made them.
 * 2. A writer adds only to the newest chain that it has seen or made, and to the one before until that has its second seal. It confirms
 *    its epoch between seeing and adding. So once a chain has a third seal, no later place can appear in an earlier chain.
 * 3. The file `chains` saves requests, and the listings decide. It has names that were listed once, and the earliest chain that was
 *    still open after a confirmed seal. Both stay true when the file is old, as after a release that does not write it.
 * 4. A clock may have been wrong for any seal. So a time is searched for only in a chain whose names have all been seen, by its writer
 *    or in a listing. Its marks then have its earliest and its latest time, and show whether a time has gone back.
 */
import { FolkmootError } from '../../base/errors.ts';
import { Envelope } from './envelope.ts';
import { type Files, sealsAmong } from './files.ts';
import { byPlace, CLOCK_TOLERANCE_MS, hasOwnPlace, joined, sealAt } from './order.ts';
import { around, FORK_SEALS, PAGE_SEALS, tailOf } from './seal-search.ts';
import { inBatches } from './target.ts';
import type { SealRef } from './types.ts';

const NAME = 'chains';
/** Names are no secret, and the history is checked before the passphrase. */
const PLAIN = new Envelope(undefined);
/** The number of the seal that closes all earlier chains. */
const CLOSING = 3;

interface Stored {
  readonly seals: readonly string[];
  readonly seen: Readonly<Record<string, number>>;
  readonly firstOpen: string;
}

interface Known {
  /** See `marksOf`. */
  readonly marks: readonly SealRef[];
  /** They were chosen among all seals up to this number, with which the chain once ended; or 0. */
  readonly seen: number;
}

const UNKNOWN: Known = { marks: [], seen: 0 };

interface Chain {
  readonly name: string;
  /** Some of them, oldest first. */
  seals: readonly SealRef[];
  /** Its first and last seals have been listed for the question at hand. */
  isListed: boolean;
}

export class ChainIndex {
  readonly #files: Files;
  readonly #known = new Map<string, Known>();
  #firstOpen = '';
  /** A listing has shown seals that the file does not count as seen. */
  #hasNews = false;
  #loading: Promise<void> | undefined;

  constructor(files: Files) {
    this.#files = files;
  }

  /** Those that have a seal, in the order of their oldest ones. */
  async names(): Promise<string[]> {
    const firsts = (await this.#chains()).flatMap(({ seals }) => seals.slice(0, 1));
    return firsts.sort(byPlace).map(({ chain }) => chain);
  }

  /** Oldest first: the first seal of every chain, the newest seal of all, and some between. */
  async landmarks(): Promise<SealRef[]> {
    return sealsOf(await this.#withNewest());
  }

  /** The same with the last seal of every chain, at a request or two for each. */
  async ends(): Promise<SealRef[]> {
    const chains = await this.#chains();
    await this.#listEnds(chains);
    return sealsOf(chains);
  }

  /** The landmarks, and the last seal up to that time. */
  async landmarksAround(time_ms: number): Promise<SealRef[]> {
    const chains = await this.#withNewest();
    const closed = this.#closedAmong(chains);
    const trusted = new Set<Chain>();
    for (const chain of chains) {
      if (closed.has(chain) && this.#isSeen(chain) && !spans(chain, time_ms)) trusted.add(chain);
      else await this.#search(chain, time_ms);
    }
    for (;;) {
      const seals = sealsOf(chains);
      const found = sealAt(seals, time_ms);
      // A deletion may have been broken off since its marks were chosen.
      const chain = chains.find(({ name }) => name === found?.chain);
      if (chain === undefined || !trusted.delete(chain)) return seals;
      await this.#search(chain, time_ms);
    }
  }

  async lastOf(chain: string): Promise<SealRef | undefined> {
    return (await tailOf(this.#files, chain, this.#known.get(chain)?.marks.at(-1)?.number ?? 1)).at(-1);
  }

  /** All its seals, oldest first. */
  async whole(chain: string): Promise<SealRef[]> {
    const seals = await this.#files.seals(chain);
    this.#hasNews ||= this.#known.get(chain)?.seen !== seals.at(-1)?.number;
    this.#remember(chain, seals, seals.at(-1)?.number ?? 0);
    return seals;
  }

  /** By the writer, when a seal has been confirmed. */
  sealed(seal: SealRef): void {
    const known = this.#known.get(seal.chain);
    if (known === undefined) return;
    this.#remember(seal.chain, joined(known.marks, [seal]), seal.number === known.seen + 1 ? seal.number : known.seen);
  }

  /** After `sealed`. Neither this writer nor a later one will add to a chain before `firstOpen`. */
  async save(firstOpen: string): Promise<void> {
    const chains = await this.#chains();
    const closed = this.#closedAmong(chains);
    // A closed chain is taken to end where it was seen to end.
    await this.#listEnds(chains.filter((chain) => !closed.has(chain) && this.#known.get(chain.name)?.seen));
    this.#firstOpen = firstOpen;
    await this.#store();
  }

  /** By the writer: lists the chains that have seals which nobody has seen, such as those of release 0.5, so that no restore has to. */
  async survey(signal?: AbortSignal): Promise<void> {
    for (const chain of await this.#chains())
      if (!this.#isSeen(chain) && !signal?.aborted) await this.whole(chain.name);
    if (this.#hasNews) await this.#store();
  }

  async #store(): Promise<void> {
    const known = [...this.#known];
    const seals = known.flatMap(([, { marks }]) => marks.map(({ name }) => name));
    const seen = Object.fromEntries(known.map(([chain, each]) => [chain, each.seen]));
    const content = Buffer.from(JSON.stringify({ seals, seen, firstOpen: this.#firstOpen } satisfies Stored));
    this.#hasNews = false;
    await this.#files.target.write(NAME, await PLAIN.wrap(NAME, content));
  }

  #isSeen({ name }: Chain): boolean {
    const { marks, seen } = this.#known.get(name) ?? UNKNOWN;
    return seen === (marks.at(-1)?.number ?? 0);
  }

  /** Leaves it with its marks and its last seal up to that time. */
  async #search(chain: Chain, time_ms: number): Promise<void> {
    if (this.#isSeen(chain)) await this.#list(chain);
    let { seals } = chain;
    if (!this.#isSeen(chain) || (spans(chain, time_ms) && lastFall(seals, 0).length > 0))
      seals = await this.whole(chain.name);
    else if (spans(chain, time_ms)) seals = await around(this.#files, seals, time_ms);
    const found = sealAt(seals, time_ms);
    chain.seals = joined(marksOf(seals), found === undefined ? [] : [found]);
  }

  async #withNewest(): Promise<Chain[]> {
    const chains = await this.#chains();
    for (const [at, chain] of [...chains.entries()].reverse()) {
      await this.#list(chain);
      const last = chain.seals.at(-1);
      if (last === undefined || fullOf(chain) === undefined) continue;
      if (chain.name === this.#firstOpen || (last.number >= CLOSING && hasOwnPlace(last))) break;
      if (hasOwnPlace(last)) continue;
      // Times stand in for the places of releases before 0.5, so any chain may end with the last one.
      const closed = this.#closedAmong(chains);
      await this.#listEnds(chains.slice(0, at).filter((earlier) => !closed.has(earlier)));
      break;
    }
    // Those releases go on with the full backup that has the latest time.
    const latest = sealAt(
      chains.flatMap((chain) => fullOf(chain) ?? []),
      Number.POSITIVE_INFINITY,
    );
    await this.#listEnds(chains.filter(({ name }) => name === latest?.chain));
    return chains;
  }

  /** None if the first open chain has been deleted, since writers may then go back to an earlier one. */
  #closedAmong(chains: readonly Chain[]): Set<Chain> {
    return new Set(before(chains, this.#firstOpen));
  }

  /** In the order of their full backups. */
  async #chains(): Promise<Chain[]> {
    this.#loading ??= this.#load().catch((error: unknown) => {
      this.#loading = undefined;
      throw error;
    });
    await this.#loading;
    const names = new Set(await this.#files.chains());
    for (const name of this.#known.keys()) if (!names.has(name)) this.#known.delete(name);
    const chains = await inBatches([...names], async (name): Promise<Chain> => {
      const known = this.#known.get(name);
      if (known !== undefined) return { name, seals: known.marks, isListed: false };
      const { seals, isLast } = await this.#files.page(name, 1, FORK_SEALS);
      this.#remember(name, seals, isLast ? (seals.at(-1)?.number ?? 0) : 0);
      return { name, seals, isListed: isLast };
    });
    return chains
      .flatMap((chain) => {
        const first = fullOf(chain) ?? chain.seals[0];
        return first === undefined ? [] : [{ chain, first }];
      })
      .sort((a, b) => byPlace(a.first, b.first))
      .map(({ chain }) => chain);
  }

  async #load(): Promise<void> {
    const content = await this.#files.target
      .read(NAME)
      .then((file) => file && PLAIN.unwrap(NAME, file))
      .catch((error: unknown) => {
        // The listings do without it. But a server that is away is not waited for twice.
        if (error instanceof FolkmootError && error.code !== 'BACKUP_TARGET_UNREACHABLE') return null;
        throw error;
      });
    if (content === null) return;
    const { seals, seen, firstOpen } = JSON.parse(String(content)) as Stored;
    for (const seal of sealsAmong(seals)) {
      const { marks } = this.#known.get(seal.chain) ?? UNKNOWN;
      this.#known.set(seal.chain, { marks: [...marks, seal], seen: seen[seal.chain] ?? 0 });
    }
    this.#firstOpen = firstOpen;
  }

  async #list(chain: Chain): Promise<void> {
    if (chain.isListed) return;
    const { marks, seen } = this.#known.get(chain.name) ?? UNKNOWN;
    const reached = marks.at(-1)?.number ?? 1;
    const tail = await tailOf(this.#files, chain.name, reached - seen <= PAGE_SEALS / 2 ? seen : reached);
    const numbers = new Set(tail.map(({ number }) => number));
    const [from, last] = [Math.min(...numbers), tail.at(-1)?.number ?? 0];
    const head = tail.length === 0 || from === 1 ? [] : (await this.#files.page(chain.name, 1, FORK_SEALS)).seals;
    // Marks of a chain that has lost its end may have stood for seals that are left.
    const isCut = last < reached;
    const between = isCut ? [] : marks.filter(({ number }) => number > (head.at(-1)?.number ?? 0) && number < from);
    const isSeen = from <= Math.max(1, isCut ? 0 : seen) && numbers.size > last - from;
    chain.seals = joined([...head, ...between], tail);
    chain.isListed = true;
    this.#remember(chain.name, chain.seals, isSeen ? last : isCut ? 0 : seen);
  }

  async #listEnds(chains: readonly Chain[]): Promise<void> {
    await inBatches(chains, async (chain) => {
      await this.#list(chain);
      chain.seals = marksOf(chain.seals);
    });
  }

  #remember(chain: string, seals: readonly SealRef[], seen: number): void {
    if (seals.length === 0) this.#known.delete(chain);
    else this.#known.set(chain, { marks: marksOf(seals), seen });
  }
}

function before(chains: readonly Chain[], name: string): Chain[] {
  const at = chains.findIndex((chain) => chain.name === name && fullOf(chain) !== undefined);
  return chains.slice(0, Math.max(0, at));
}

function fullOf({ seals }: Chain): SealRef | undefined {
  return seals.findLast(({ number }) => number === 1);
}

/** Whether it has times on both sides of this one. */
function spans({ seals }: Chain, time_ms: number): boolean {
  return seals.some((seal) => seal.time_ms <= time_ms) && seals.some((seal) => seal.time_ms > time_ms);
}

/** Of one chain: the seals before the closing one, the last, those with the earliest and the latest time, and where time last went back. */
function marksOf(seals: readonly SealRef[]): SealRef[] {
  if (seals.length === 0) return [];
  const marks = new Set([
    seals[0],
    seals.at(-1),
    seals.reduce((a, b) => (b.time_ms < a.time_ms ? b : a)),
    sealAt(seals, Number.POSITIVE_INFINITY),
    ...lastFall(seals, 0),
    ...lastFall(seals, CLOCK_TOLERANCE_MS),
  ]);
  return seals.filter((seal) => seal.number < CLOSING || marks.has(seal));
}

/** The last two neighbours between which time goes back by more than that; or none. */
function lastFall(seals: readonly SealRef[], tolerance_ms: number): SealRef[] {
  const at = seals.findLastIndex(({ time_ms }, next) => (seals[next - 1]?.time_ms ?? 0) - time_ms > tolerance_ms);
  return at < 0 ? [] : seals.slice(at - 1, at + 1);
}

function sealsOf(chains: readonly Chain[]): SealRef[] {
  return chains.flatMap(({ seals }) => seals).sort(byPlace);
}
