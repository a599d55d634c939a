/**
 * Which chains a target has, and which seal is the newest, at a price that does not grow with the target's age
 * (docs/internals/backup-format.md#finding-a-seal).
 *
 * 1. Chains are in the order of the places of their first seals. Their names say nothing, since a clock made them.
 * 2. A writer adds only to the newest chain that it has seen or made, and to the one before until that has its second seal. It confirms
 *    its epoch between seeing and adding. So once a chain has a third seal, no later place can appear in an earlier chain.
 * 3. The file `chains` saves requests, and the listings decide. It has names that were listed once, and the earliest chain that was
 *    still open after a confirmed seal. Both stay true when the file is old, as after a release that does not write it.
 */
import { Envelope } from './envelope.ts';
import { type Files, sealsAmong } from './files.ts';
import { byPlace, CLOCK_TOLERANCE_MS, hasOwnPlace, joined, sealAt } from './order.ts';
import { around, beyond, FORK_SEALS, tailOf } from './seal-search.ts';
import { inBatches } from './target.ts';
import type { SealRef } from './types.ts';
import { nullIfDamaged } from './writer-lease.ts';

const NAME = 'chains';
/** Names are no secret, and the history is checked before the passphrase. */
const PLAIN = new Envelope(undefined);
/** The number of the seal that closes all earlier chains. */
const CLOSING = 3;

interface Stored {
  readonly seals: readonly string[];
  readonly firstOpen: string;
}

interface Chain {
  readonly name: string;
  /** Some of them, oldest first. */
  seals: readonly SealRef[];
  /** Its first and last seals have been listed for the question at hand. */
  isListed: boolean;
}

export class ChainIndex {
  readonly #files: Files;
  /** Of each chain, the seals before the closing one, and the last that is known. */
  readonly #known = new Map<string, readonly SealRef[]>();
  #firstOpen = '';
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

  /** The landmarks, and the seals next to that time unless a clock was wrong. */
  async landmarksAround(time_ms: number): Promise<SealRef[]> {
    const chains = await this.#withNewest();
    const closed = this.#closedAmong(chains);
    const begun = chains.filter(({ seals }) => sealAt(seals, time_ms) !== undefined);
    for (const chain of begun.toReversed()) {
      if (chain !== begun.at(-1) && closed.has(chain) && isShort(chain)) continue;
      const guessed = chain.isListed ? null : await beyond(this.#files, chain.seals, time_ms);
      if (guessed === null) await this.#list(chain);
      chain.seals = await around(this.#files, guessed ?? chain.seals, time_ms);
      const isPastStart = time_ms - (chain.seals[0]?.time_ms ?? time_ms) > CLOCK_TOLERANCE_MS;
      if (isPastStart && (sealAt(chain.seals, time_ms)?.number ?? 0) >= CLOSING) break;
    }
    return sealsOf(chains);
  }

  async lastOf(chain: string): Promise<SealRef | undefined> {
    return (await tailOf(this.#files, chain, this.#known.get(chain)?.at(-1)?.number ?? 1)).at(-1);
  }

  /** All its seals, oldest first. */
  async whole(chain: string): Promise<SealRef[]> {
    const seals = await this.#files.seals(chain);
    this.#remember(chain, seals);
    return seals;
  }

  /** By the writer, when a seal has been confirmed. */
  sealed(seal: SealRef): void {
    const known = this.#known.get(seal.chain);
    if (known !== undefined) this.#remember(seal.chain, joined(known, [seal]));
  }

  /** After `sealed`. Neither this writer nor a later one will add to a chain before `firstOpen`. */
  async save(firstOpen: string): Promise<void> {
    const chains = await this.#chains();
    const closed = this.#closedAmong(chains);
    // A closed chain that is known to be short is not listed again.
    await this.#listEnds(before(chains, firstOpen).filter((chain) => !closed.has(chain) && isShort(chain)));
    this.#firstOpen = firstOpen;
    const seals = chains.flatMap((chain) => marksOf(chain.seals).map(({ name }) => name));
    const content = Buffer.from(JSON.stringify({ seals, firstOpen } satisfies Stored));
    await this.#files.target.write(NAME, await PLAIN.wrap(NAME, content));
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
      if (known !== undefined) return { name, seals: known, isListed: false };
      const { seals, isLast } = await this.#files.page(name, 1, FORK_SEALS);
      this.#remember(name, seals);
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
    const file = await this.#files.target.read(NAME);
    const content = file && (await PLAIN.unwrap(NAME, file).catch(nullIfDamaged));
    if (content === null) return;
    const { seals, firstOpen } = JSON.parse(String(content)) as Stored;
    for (const seal of sealsAmong(seals)) this.#known.set(seal.chain, [...(this.#known.get(seal.chain) ?? []), seal]);
    this.#firstOpen = firstOpen;
  }

  async #list(chain: Chain): Promise<void> {
    if (chain.isListed) return;
    const tail = await tailOf(this.#files, chain.name, chain.seals.at(-1)?.number ?? 1);
    const hasHead = tail.length === 0 || tail.some(({ number }) => number === 1);
    chain.seals = hasHead ? tail : joined((await this.#files.page(chain.name, 1, FORK_SEALS)).seals, tail);
    chain.isListed = true;
    this.#remember(chain.name, chain.seals);
  }

  async #listEnds(chains: readonly Chain[]): Promise<void> {
    await inBatches(
      chains.filter(({ isListed }) => !isListed),
      async (chain) => {
        await this.#list(chain);
        chain.seals = marksOf(chain.seals);
        // A search for a time needs more than these.
        chain.isListed = isShort(chain);
      },
    );
  }

  #remember(chain: string, seals: readonly SealRef[]): void {
    if (seals.length === 0) this.#known.delete(chain);
    else this.#known.set(chain, marksOf(seals));
  }
}

function before(chains: readonly Chain[], name: string): Chain[] {
  const at = chains.findIndex((chain) => chain.name === name && fullOf(chain) !== undefined);
  return chains.slice(0, Math.max(0, at));
}

function fullOf({ seals }: Chain): SealRef | undefined {
  return seals.findLast(({ number }) => number === 1);
}

function isShort({ seals }: Chain): boolean {
  return seals.every(({ number }) => number < CLOSING);
}

function marksOf(seals: readonly SealRef[]): SealRef[] {
  return seals.filter(({ number }, at) => number < CLOSING || at === 0 || at === seals.length - 1);
}

function sealsOf(chains: readonly Chain[]): SealRef[] {
  return chains.flatMap(({ seals }) => seals).sort(byPlace);
}
