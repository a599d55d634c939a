/** A target whose seals are only names, so that it can hold a year of them. It counts requests as a bucket would get them. */
import { Envelope } from './envelope.ts';
import { sealRefOf } from './files.ts';
import { placeOf } from './order.ts';
import type { Target } from './target.ts';

const PAGE = 1_000;
/** The one that every seal names. */
export const TABLET = { id: 2, slotFirst: 0, slotLast: 9 };

/** Seals that one writer has added to a chain at even intervals. */
export interface Run {
  readonly number: number;
  readonly length: number;
  readonly time_ms: number;
  readonly every_ms: number;
  /** Null for a release before 0.5. */
  readonly epoch: number | null;
  readonly count: number;
}

export class NamedTarget implements Target {
  readonly location = 'memory';
  readonly runs = new Map<string, Run[]>();
  readonly files = new Map<string, Buffer>([['folkmoot-backup.json', Buffer.from('{"format":1}')]]);
  readonly removed = new Set<string>();
  requests = 0;
  /** What listings have brought into memory. */
  listed = 0;

  add(chain: string, run: Run): void {
    this.runs.set(chain, [...(this.runs.get(chain) ?? []), run]);
  }

  async write(name: string, bytes: Buffer): Promise<void> {
    this.requests += 1;
    this.files.set(name, bytes);
  }

  async read(name: string): Promise<Buffer | null> {
    this.requests += 1;
    if (this.files.has(name) || !name.startsWith('seals/') || this.removed.has(name))
      return this.files.get(name) ?? null;
    const tablets = { objects: [], detail: { version: 1, tablets: [TABLET], positions: [] } };
    const seal = { ...sealRefOf(name), parent: null, clusterId: 'one', parts: { tablets } };
    return new Envelope(undefined).wrap(name, Buffer.from(JSON.stringify(seal)));
  }

  async list(folder: string): Promise<Map<string, number>> {
    const chains = [...this.runs.keys()].filter((chain) => ['seals', `seals/${chain}`].includes(folder));
    const seals = chains.flatMap((chain) => this.#seals(chain, 0, Number.POSITIVE_INFINITY));
    const names = this.#counted([...seals, ...[...this.files.keys()].filter((name) => name.startsWith(`${folder}/`))]);
    return new Map(names.map((name) => [name, this.files.get(name)?.length ?? 1]));
  }

  async names(folder: string, after: string, count_max: number): Promise<string[]> {
    const seals =
      folder === 'seals' || folder === 'data'
        ? [...this.runs.keys()].map((chain) => `${folder}/${chain}`)
        : this.#seals(folder.slice('seals/'.length), Number(after), count_max);
    const below = [...seals, ...this.files.keys()].filter((name) => name.startsWith(`${folder}/`));
    const names = new Set(below.flatMap((name) => name.slice(folder.length + 1).split('/', 1)));
    return this.#counted(
      [...names]
        .filter((name) => name > after)
        .sort()
        .slice(0, count_max),
    );
  }

  async remove(name: string): Promise<void> {
    this.requests += 1;
    if (!this.files.delete(name)) this.removed.add(name);
  }

  async makeFolder(): Promise<void> {}

  #counted(names: string[]): string[] {
    this.requests += Math.max(1, Math.ceil(names.length / PAGE));
    this.listed += names.length;
    return names;
  }

  #seals(chain: string, from: number, count_max: number): string[] {
    const names = (this.runs.get(chain) ?? []).flatMap(({ number, length, time_ms, every_ms, epoch, count }) => {
      const skipped = Math.max(0, from - number);
      return Array.from({ length: Math.min(length - skipped, count_max) }, (_, index) => {
        const at = skipped + index;
        const place = epoch === null ? '' : placeOf(epoch, count + at);
        return `seals/${chain}/${String(number + at).padStart(8, '0')}-${time_ms + at * every_ms}-${place}0123abcd`;
      });
    });
    return names.filter((name) => !this.removed.has(name));
  }
}
