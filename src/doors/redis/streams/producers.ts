/**
 * What idempotent XADD remembers: of each producer its last ids, for some time. Elements of the stream.
 *
 *   'i'                       duration_s | size | producers | ids | added | repeated, each u48
 *   'j' | name                added_ms u48 | id of the entry
 *   'k' | producer            the number of its ids, u48
 *   'l' | producer | number   name: a producer's ids in the order of their arrival
 *   'm' | number              added_ms u48 | producer: all ids in that order
 *
 * A producer, and the name of a producer with one of its ids, are hashes. Old ids count no more, and later additions remove them.
 */
import { createHash } from 'node:crypto';
import { assert } from '../../../base/assert.ts';
import type { ElementSpace } from '../collections/element-space.ts';
import { afterPrefix, u64 } from '../keys/key-layout.ts';
import { ID_BYTES, readId, type StreamId, writeId } from './id.ts';

/** The first of those keys, and the one behind the last. */
export const PRODUCER_KEYS = ['i', 'n'] as const;

const NUMBER_BYTES = 6;
const HASH_BYTES = 20;
/** With each addition, which is more than it adds. */
const REMOVALS_MAX = 16;
const DEFAULTS = { duration_s: 100, size: 100, producers: 0, ids: 0, added: 0, repeated: 0 };
const FIELDS = Object.keys(DEFAULTS) as (keyof typeof DEFAULTS)[];

/** What XCFGSET sets. */
export interface ProducerSettings {
  readonly duration_s: number;
  readonly size: number;
}

export const SETTINGS_MAX: ProducerSettings = { duration_s: 86_400, size: 10_000 };

/** Undefined for the defaults, and for what XCFGSET would not take. */
export function customSettings({ duration_s, size }: ProducerSettings): ProducerSettings | undefined {
  const isValid = Math.min(duration_s, size) >= 1 && duration_s <= SETTINGS_MAX.duration_s && size <= SETTINGS_MAX.size;
  const isDefault = duration_s === DEFAULTS.duration_s && size === DEFAULTS.size;
  return isValid && !isDefault ? { duration_s, size } : undefined;
}

export class Producers {
  readonly state = { ...DEFAULTS };
  readonly #space: ElementSpace;
  readonly #now_ms: number;

  constructor(space: ElementSpace, now_ms: number) {
    this.#space = space;
    this.#now_ms = now_ms;
    const record = space.get('i');
    if (record === undefined) return;
    for (const [at, field] of FIELDS.entries()) this.state[field] = record.readUIntBE(at * NUMBER_BYTES, NUMBER_BYTES);
  }

  /** The entry that was added under this id; if there is none, the one that `append` adds. */
  addOnce(producerName: string, ownId: string, append: () => StreamId): StreamId {
    const producer = hashOf(producerName);
    const name = hashOf(producer + ownId);
    const known = this.#space.get(`j${name}`);
    if (known !== undefined && !this.#isOld(known)) {
      this.state.repeated += 1;
      this.#save();
      return readId(known, NUMBER_BYTES);
    }
    const id = append();
    while (known !== undefined && this.#space.get(`j${name}`) !== undefined) this.#removeOldest(producer);
    this.#removeOld();
    if (this.#countOf(producer) >= this.state.size) this.#removeOldest(producer);
    const number = u64(this.state.added++);
    const entry = Buffer.allocUnsafe(ID_BYTES);
    writeId(entry, 0, id);
    this.#space.put(`j${name}`, Buffer.concat([numberBytes(this.#now_ms), entry]));
    this.#space.put(`l${producer}${number}`, Buffer.from(name, 'latin1'));
    this.#space.put(`m${number}`, Buffer.concat([numberBytes(this.#now_ms), Buffer.from(producer, 'latin1')]));
    this.#count(producer, 1);
    this.#save();
    return id;
  }

  /** As in Redis, a change forgets all ids. */
  configure(duration_s = this.state.duration_s, size = this.state.size): void {
    if (duration_s === this.state.duration_s && size === this.state.size) return;
    this.#space.deleteRange('j', 'n');
    Object.assign(this.state, { duration_s, size, producers: 0, ids: 0 });
    this.#save();
  }

  #isOld(record: Buffer): boolean {
    return record.readUIntBE(0, NUMBER_BYTES) + 1_000 * this.state.duration_s <= this.#now_ms;
  }

  #removeOld(): void {
    for (let left = REMOVALS_MAX; left > 0; left -= 1) {
      const [, oldest] = this.#first('m') ?? [];
      if (oldest === undefined || !this.#isOld(oldest)) return;
      this.#removeOldest(oldest.latin1Slice(NUMBER_BYTES));
    }
  }

  #removeOldest(producer: string): void {
    const [key, name] = this.#first(`l${producer}`) ?? [];
    assert(key !== undefined && name !== undefined, 'a producer that is counted has an id');
    for (const each of [key, `j${name.latin1Slice()}`, `m${key.slice(1 + HASH_BYTES)}`]) this.#space.delete(each);
    this.#count(producer, -1);
  }

  #first(prefix: string): [key: string, value: Buffer] | undefined {
    let first: [string, Buffer] | undefined;
    this.#space.scan(prefix, afterPrefix(prefix), false, (key, value) => {
      first = [key, value];
      return false;
    });
    return first;
  }

  #countOf(producer: string): number {
    return this.#space.get(`k${producer}`)?.readUIntBE(0, NUMBER_BYTES) ?? 0;
  }

  #count(producer: string, change: 1 | -1): void {
    const before = this.#countOf(producer);
    this.state.ids += change;
    if (before === 0 || before + change === 0) this.state.producers += change;
    if (before + change === 0) this.#space.delete(`k${producer}`);
    else this.#space.put(`k${producer}`, numberBytes(before + change));
  }

  #save(): void {
    this.#space.put('i', Buffer.concat(FIELDS.map((field) => numberBytes(this.state[field]))));
  }
}

/** The id that IDMPAUTO gives an entry: the same for its fields in any order. */
export function idOfContent(fields: readonly string[]): string {
  const pairs = fields.flatMap((field, at) =>
    at % 2 === 0 ? [hashOf(`${field.length} ${field}${fields[at + 1]}`)] : [],
  );
  return pairs.sort().join('');
}

function hashOf(text: string): string {
  return createHash('sha256').update(text, 'latin1').digest().latin1Slice(0, HASH_BYTES);
}

function numberBytes(value: number): Buffer {
  const bytes = Buffer.allocUnsafe(NUMBER_BYTES);
  bytes.writeUIntBE(value, 0, NUMBER_BYTES);
  return bytes;
}
