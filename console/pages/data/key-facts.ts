/** Type, size and expiry of the keys that the list shows. Each is asked for once, and many in one request. */
import { useMemo } from 'preact/hooks';
import type { ApiError } from '../../api.ts';
import { useLoaded } from '../../hooks.ts';
import { query } from './queries.ts';

const KEYS_PER_REQUEST = 200;
/** The admin port takes 64 KB, and a byte of a key can be six in JSON. */
const KEY_BYTES_PER_REQUEST = 10_000;

/** Null where the user may not know. */
export interface KeyFacts {
  readonly type: string | null;
  readonly size_bytes: number | null;
  /** By the browser's clock; infinite for a key that stays. */
  readonly expiresAt_ms: number | null;
}

type Described = [type: string | null, size_bytes: number | null, life_ms: number | string | null];

/** All are asked for anew when `version` changes. */
export function useKeyFacts(
  database: string,
  keys: readonly string[],
  version: number,
): { readonly facts: ReadonlyMap<string, KeyFacts>; readonly error: ApiError | undefined } {
  const facts = useMemo(() => new Map<string, KeyFacts>(), [version]);
  const batch = firstBatch(keys.filter((key) => !facts.has(key) && key.length <= KEY_BYTES_PER_REQUEST));
  // Each answer has the list drawn again, which asks for the next batch.
  const { error } = useLoaded(JSON.stringify([version, batch]), async () => {
    if (batch.length === 0) return;
    const { value } = (await query('redis', { database, describe: batch })) as { value: Described[] };
    for (const [at, key] of batch.entries()) {
      const [type = null, size_bytes = null, life_ms = null] = value[at] ?? [];
      const expiresAt_ms = life_ms === -1 ? Number.POSITIVE_INFINITY : Date.now() + Number(life_ms);
      facts.set(key, { type, size_bytes, expiresAt_ms: life_ms === null ? null : expiresAt_ms });
    }
  });
  return { facts, error };
}

function firstBatch(keys: readonly string[]): string[] {
  let bytes = 0;
  return keys.slice(0, KEYS_PER_REQUEST).filter((key) => {
    bytes += key.length;
    return bytes <= KEY_BYTES_PER_REQUEST;
  });
}
