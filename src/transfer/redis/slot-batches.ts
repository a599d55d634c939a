/**
 * Gathers the commands of a file, and gives them out in the order of their slots. A batch then goes to one or two tablets, whose
 * logs take it in few entries. The small strings of a slot go in one MSET, and its other small keys in one MRESTORE.
 */
import { SLOT_COUNT } from '../../cluster/view.ts';
import { slotOfString } from '../../doors/redis/protocol/slot.ts';
import { writeDump } from '../../doors/redis/rdb/value.ts';
import { KeyLists, TEXT_BYTES_MAX } from './key-lists.ts';
import { restoreCommand, SMALL_VALUE_BYTES_MAX } from './rdb-commands.ts';

/** About sixteen keys of 100 bytes for each slot. */
const GATHERED_BYTES_MAX = 32 * 1_048_576;
/** What a command takes on the heap beside its texts. */
const COMMAND_BYTES = 256;
const BATCH_KEYS = 4_000;
const BATCH_BYTES = 1_048_576;
/** Keys with one hash tag can be many, and nothing else runs in a tablet during a command. */
const MERGED_KEYS_MAX = 128;
/** The arguments for one key: key and value; or key, expiry and dump. */
const WORDS_OF_KEY = { MSET: 2, MRESTORE: 3 } as const;

const stringsOf = (slot: number): number => 2 * slot;
const dumpsOf = (slot: number): number => 2 * slot + 1;

export class SlotBatches {
  /** False once the target has turned out not to take MRESTORE. */
  mergesDumps = true;
  readonly #small = new KeyLists(2 * SLOT_COUNT, GATHERED_BYTES_MAX);
  /** By slot. */
  readonly #others = new Map<number, string[][]>();
  #otherBytes = 0;

  get isFull(): boolean {
    return this.#small.bytes + this.#otherBytes >= GATHERED_BYTES_MAX;
  }

  /** A command of `rdbCommands` that depends on no other. It must not be full. */
  add(words: string[]): void {
    const [name, key = '', second = '', dump = ''] = words;
    const slot = name === 'SET' || name === 'RESTORE' ? slotOfString(key) : 0;
    const isShort = key.length <= TEXT_BYTES_MAX;
    if (isShort && name === 'SET') this.#small.add(stringsOf(slot), key, 0, second);
    else if (isShort && name === 'RESTORE' && dump.length <= SMALL_VALUE_BYTES_MAX)
      this.#small.add(dumpsOf(slot), key, Number(second), dump);
    else {
      const others = this.#others.get(slot) ?? [];
      others.push(name === 'SET' ? ['MSET', key, second] : words);
      this.#others.set(slot, others);
      this.#otherBytes += COMMAND_BYTES + bytesOf(words);
    }
  }

  /** Empties it; nothing may be added meanwhile. Each batch is made when it is asked for, without the keys that have expired by then. */
  *take(): Generator<string[][]> {
    let batch: string[][] = [];
    let [keys, bytes] = [0, 0];
    for (const words of this.#commands()) {
      batch.push(words);
      keys += keysIn(words);
      bytes += bytesOf(words);
      if (keys < BATCH_KEYS && bytes < BATCH_BYTES) continue;
      yield batch;
      [batch, keys, bytes] = [[], 0, 0];
    }
    if (batch.length > 0) yield batch;
    this.#small.clear();
    this.#others.clear();
    this.#otherBytes = 0;
  }

  *#commands(): Generator<string[]> {
    const small = this.#small;
    for (let slot = 0; slot < SLOT_COUNT; slot += 1) {
      while (!small.isEmpty(stringsOf(slot))) {
        const words = ['MSET'];
        for (const { key, value } of small.take(stringsOf(slot), MERGED_KEYS_MAX)) words.push(key, value);
        yield words;
      }
      while (!small.isEmpty(dumpsOf(slot))) {
        const words = ['MRESTORE'];
        for (const { key, expire_ms, value } of small.take(dumpsOf(slot), MERGED_KEYS_MAX))
          if (!hasPassed(expire_ms)) words.push(key, String(expire_ms), value);
        if (!this.mergesDumps) yield* singleWritesOf(words) ?? [];
        else if (words.length > 1) yield words;
      }
      for (const words of this.#others.get(slot) ?? [])
        if (words[0] !== 'RESTORE' || !hasPassed(Number(words[2]))) yield words;
    }
  }
}

/** Of a command that `take` has given. A library counts as a key. */
export function keysIn(words: readonly string[]): number {
  const name = words[0];
  return name === 'MSET' || name === 'MRESTORE' ? (words.length - 1) / WORDS_OF_KEY[name] : 1;
}

/** The RESTOREs that an MSET or MRESTORE stands for; undefined for any other command. */
export function singleWritesOf(words: readonly string[]): string[][] | undefined {
  const name = words[0];
  if (name !== 'MSET' && name !== 'MRESTORE') return undefined;
  const restores: string[][] = [];
  for (let at = 1; at < words.length; at += WORDS_OF_KEY[name]) {
    const [key, second] = [words[at] as string, words[at + 1] as string];
    if (name === 'MRESTORE') restores.push(restoreCommand(key, Number(second), words[at + 2] as string));
    else restores.push(restoreCommand(key, 0, dumpOfString(second)));
  }
  return restores;
}

function dumpOfString(value: string): string {
  return writeDump({ type: 'string', value: Buffer.from(value, 'latin1') }).latin1Slice();
}

/** Restoring a key that has expired would delete the target's key of that name. */
function hasPassed(expire_ms: number): boolean {
  return expire_ms !== 0 && expire_ms <= Date.now();
}

function bytesOf(words: readonly string[]): number {
  let bytes = 0;
  for (const word of words) bytes += word.length;
  return bytes;
}
