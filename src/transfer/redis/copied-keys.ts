/**
 * The keys that this import has found in the source: the only ones that it may delete in the target. That a key is
 * reported as changed and is absent proves nothing, because Redis does not say in which database it changed.
 */
import { storedKey } from '../../doors/redis/keys/key-layout.ts';
import { ScratchMap } from './scratch-map.ts';

const PRESENT = Buffer.of(1);

export class CopiedKeys {
  readonly #scratch = new ScratchMap();

  /** Notes which of the keys the source has now. Returns those that it has lost since they were last noted. */
  note(database: number, keys: readonly string[], isThere: (index: number) => boolean): Set<string> {
    const known = this.#scratch.part(database);
    const gone = new Set<string>();
    this.#scratch.transact(() => {
      for (const [index, key] of keys.entries()) {
        const name = storedKey(key);
        const wasThere = known.get(name) !== undefined;
        if (wasThere === isThere(index)) continue;
        if (wasThere) {
          known.delete(name);
          gone.add(key);
        } else known.put(name, PRESENT);
      }
    });
    return gone;
  }

  close(): Promise<void> {
    return this.#scratch.close();
  }
}
