/**
 * Makes keys of the target what they are in a source that is followed, deletions included. Each key that it writes is read back, so
 * the cutover has only to compare what changed last, and the keys that are `unsettled`.
 */
import { RespError } from '../../clients/redis/resp-connection.ts';
import { STREAM_FORMS } from '../../doors/redis/rdb/value.ts';
import type { Changes } from './changes.ts';
import type { CopiedKey, CopiedKeys } from './copied-keys.ts';
import type { Database, KeyState, KeyWrite, Tally } from './key-copier.ts';
import { isSame, PERSISTENT, quoted, readBoth, readKeys, TTL_TOLERANCE_MS, writeKeys } from './key-copier.ts';
import { requireOwner } from './source.ts';
import type { Transfer } from './transfer.ts';

const LARGE_BYTES = 1_048_576;
/** A large key is named when it has been copied so often. */
const BUSY_COPIES = 3;

interface Difference extends KeyWrite {
  readonly found: KeyState;
}

const hasValue = (state: KeyState | undefined): state is Exclude<KeyState, RespError | null> =>
  state !== null && state !== undefined && !(state instanceof RespError);
const expires = (state: KeyState): boolean => hasValue(state) && state.ttl_ms !== PERSISTENT;
const expiresSoon = (state: KeyState): boolean => hasValue(state) && expires(state) && state.ttl_ms <= TTL_TOLERANCE_MS;

export class Mirror {
  /** The writes so far, without the removal of keys that have merely expired. */
  changeCount = 0;
  /** From now on, a stream that is found equal stays so. */
  areWritesStopped = false;
  readonly #transfer: Transfer;
  readonly #copied: CopiedKeys;
  readonly #changes: Changes;
  /** By database: keys that were left out or read back differently, and streams, whose groups change without a report. */
  readonly #unsettled = new Map<number, Set<string>>();
  readonly #largeCopies = new Map<string, number>();

  constructor(transfer: Transfer, copied: CopiedKeys, changes: Changes) {
    this.#transfer = transfer;
    this.#copied = copied;
    this.#changes = changes;
  }

  unsettled(database: number): Set<string> {
    const keys = this.#unsettled.get(database) ?? new Set();
    this.#unsettled.set(database, keys);
    return keys;
  }

  /** `areChanged`: they were reported, so a lifetime that is nearly the same may be a new one. */
  async copy(database: number, keys: readonly string[], tally: Tally, areChanged = false): Promise<void> {
    for (const [{ server }, part] of this.#transfer.source.divide(keys)) {
      await this.#copy({ server, number: database }, part, tally, areChanged);
    }
  }

  async #copy(from: Database, keys: readonly string[], tally: Tally, areChanged: boolean): Promise<void> {
    const [source, target] = await readBoth(from, this.#transfer.targetOf(from.number), keys);
    for (const state of source) requireOwner(from.server, state);
    const unsettled = this.unsettled(from.number);
    const now_ms = performance.now();
    const present: CopiedKey[] = [];
    const differences: Difference[] = [];
    for (const [index, key] of keys.entries()) {
      const [wanted = null, found = null] = [source[index], target[index]];
      if (wanted instanceof RespError) {
        tally.fail(key, wanted);
        unsettled.add(key);
      } else if (wanted === null) {
        if (this.#copied.has(from.number, key)) differences.push({ key, wanted, found });
        else unsettled.delete(key);
      } else {
        present.push({ key, expire_ms: expires(wanted) ? now_ms + wanted.ttl_ms : Number.POSITIVE_INFINITY });
        if ((areChanged && expires(wanted)) || !isSame(wanted, found)) differences.push({ key, wanted, found });
        else if (this.areWritesStopped) unsettled.delete(key);
        else settle(unsettled, { key, wanted });
      }
    }
    // The source may have been emptied just before it was read.
    if (differences.some(({ wanted, found }) => found !== null || wanted === null)) await this.#changes.catchUp();
    // Before the writes, whose outcome may stay unknown.
    const added = await this.#copied.add(from.number, present);
    if (differences.length > 0) await this.#write(from.number, differences, added, tally);
    tally.compared += keys.length;
  }

  /** `added`: keys that the target may have of its own, if it refuses the write. */
  async #write(database: number, differences: Difference[], added: Set<string>, tally: Tally): Promise<void> {
    const to = this.#transfer.targetOf(database);
    const unsettled = this.unsettled(database);
    const isNeeded = ({ wanted, found }: Difference): boolean => wanted !== null || found !== null;
    const made = new Set(await writeKeys(to, differences.filter(isNeeded), tally));
    const forgotten: string[] = [];
    for (const difference of differences) {
      const { key, wanted, found } = difference;
      const isRefused = isNeeded(difference) && !made.has(difference);
      if (isRefused ? added.has(key) : wanted === null) forgotten.push(key);
      if (isRefused || wanted !== null) unsettled.add(key);
      else unsettled.delete(key);
      if (made.has(difference) && (wanted !== null || !expiresSoon(found))) this.changeCount += 1;
    }
    await this.#copied.forget(database, forgotten);
    const restored = [...made].filter(({ wanted }) => wanted !== null);
    const states = await readKeys(
      to,
      restored.map(({ key }) => key),
    );
    for (const [index, write] of restored.entries()) {
      if (isSame(write.wanted, states[index] ?? null) || expiresSoon(write.wanted)) settle(unsettled, write);
      this.#noteSize(database, write);
    }
  }

  #noteSize(database: number, { key, wanted }: KeyWrite): void {
    if (wanted === null || wanted.dump.length < LARGE_BYTES) return;
    const name = `${quoted(key)} of database ${database}`;
    const copies = (this.#largeCopies.get(name) ?? 0) + 1;
    this.#largeCopies.set(name, copies);
    if (copies !== BUSY_COPIES) return;
    const size = `${(wanted.dump.length / LARGE_BYTES).toFixed(1)} MB`;
    this.#transfer.print(
      `warning: ${name} has ${size} and is copied whole after each change, which adds to the lag and the pause.`,
    );
  }
}

/** The key is equal on both sides. */
function settle(unsettled: Set<string>, { key, wanted }: KeyWrite): void {
  if (wanted !== null && STREAM_FORMS.includes(wanted.dump.charCodeAt(0))) unsettled.add(key);
  else unsettled.delete(key);
}
