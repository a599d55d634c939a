/**
 * Gathers the commands of a file, and gives them out in the order of their slots. A batch then goes to one or two tablets, whose
 * logs take it in few entries, and the small strings of a slot go in one MSET. For a file of strings that halves the node's work.
 */
import { slotOfString } from '../../doors/redis/protocol/slot.ts';
import { readDump } from '../../doors/redis/rdb/value.ts';

/** Sixteen keys for each slot. */
const GATHERED_KEYS_MAX = 262_144;
const GATHERED_BYTES_MAX = 32 * 1_048_576;
const BATCH_KEYS = 4_000;
const BATCH_BYTES = 1_048_576;
/** Keys with one hash tag can be many, and nothing else runs in a tablet during an MSET. */
const MERGED_KEYS_MAX = 128;
const MERGED_VALUE_BYTES_MAX = 4_096;
const STRING_FORM = 0;

export interface Write {
  readonly words: string[];
  /** The RESTOREs that an MSET stands for. */
  readonly merged?: readonly string[][];
}

export class SlotBatches {
  #bySlot = new Map<number, string[][]>();
  #keys = 0;
  #bytes = 0;

  get isFull(): boolean {
    return this.#keys >= GATHERED_KEYS_MAX || this.#bytes >= GATHERED_BYTES_MAX;
  }

  /** A command of `rdbCommands` that depends on no other. */
  add(words: string[]): void {
    const slot = words[0] === 'RESTORE' ? slotOfString(words[1] as string) : 0;
    const others = this.#bySlot.get(slot);
    if (others === undefined) this.#bySlot.set(slot, [words]);
    else others.push(words);
    this.#keys += 1;
    this.#bytes += bytesOf(words);
  }

  /** Empties it. Each batch is made when it is asked for, without the keys that have expired by then. */
  *take(): Generator<Write[]> {
    const bySlot = [...this.#bySlot].sort(([a], [b]) => a - b);
    [this.#bySlot, this.#keys, this.#bytes] = [new Map(), 0, 0];
    let batch: Write[] = [];
    let [keys, bytes] = [0, 0];
    for (const [, commands] of bySlot) {
      for (const write of writesOf(commands)) {
        batch.push(write);
        keys += write.merged?.length ?? 1;
        bytes += bytesOf(write.words);
        if (keys < BATCH_KEYS && bytes < BATCH_BYTES) continue;
        yield batch;
        [batch, keys, bytes] = [[], 0, 0];
      }
    }
    if (batch.length > 0) yield batch;
  }
}

function* writesOf(ofOneSlot: readonly string[][]): Generator<Write> {
  let strings = { words: ['MSET'], merged: [] as string[][] };
  for (const words of ofOneSlot) {
    const value = smallLastingString(words);
    if (value === undefined) {
      if (!isExpiredKey(words)) yield { words };
      continue;
    }
    strings.words.push(words[1] as string, value);
    if (strings.merged.push(words) < MERGED_KEYS_MAX) continue;
    yield strings;
    strings = { words: ['MSET'], merged: [] };
  }
  if (strings.merged.length > 0) yield strings;
}

function smallLastingString([name, , expire_ms, dump = '']: readonly string[]): string | undefined {
  const isString = name === 'RESTORE' && dump.charCodeAt(0) === STRING_FORM;
  if (!isString || expire_ms !== '0' || dump.length > MERGED_VALUE_BYTES_MAX) return undefined;
  const read = readDump(Buffer.from(dump, 'latin1'));
  return read.type === 'string' && read.value.length <= MERGED_VALUE_BYTES_MAX ? read.value.latin1Slice() : undefined;
}

/** Restoring one would delete the target's key of that name. */
function isExpiredKey([name, , expire_ms]: readonly string[]): boolean {
  return name === 'RESTORE' && expire_ms !== '0' && Number(expire_ms) <= Date.now();
}

function bytesOf(words: readonly string[]): number {
  return words.reduce((sum, { length }) => sum + length, 0);
}
