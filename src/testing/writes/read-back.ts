/** What was acknowledged must be there, what was refused must not, and what stayed unknown may be either. */
import type { Endpoint } from '../../clients/redis/cluster-client.ts';
import { RespConnection, RespError } from '../../clients/redis/resp-connection.ts';
import type { Write } from './write-load.ts';

const BATCH = 500;

export interface Reader {
  /** The value of each key, or null. Rejects where it gets no answer, which is no loss, and no proof either. */
  read(keys: readonly string[]): Promise<readonly unknown[]>;
  close(): unknown;
}

export interface Finding extends Readonly<Write> {
  readonly found: unknown;
}

export interface Verdict extends Record<Write['outcome'], number> {
  /** Acknowledged and not there, or there with a value that was never written. */
  readonly lost: Finding[];
  /** Refused and there all the same. */
  readonly undead: Finding[];
}

/** Judges the writes as they stand at this call, so their load may go on. Closes the reader. */
export async function readBack(writes: readonly Write[], reader: Reader): Promise<Verdict> {
  const verdict: Verdict = { acknowledged: 0, refused: 0, unknown: 0, lost: [], undead: [] };
  const before = writes.map((write) => ({ ...write }));
  try {
    for (let from = 0; from < before.length; from += BATCH) {
      const batch = before.slice(from, from + BATCH);
      const values = await reader.read(batch.map(({ key }) => key));
      for (const [at, write] of batch.entries()) {
        const found = values[at];
        verdict[write.outcome] += 1;
        if (isLost(write, found)) verdict.lost.push({ ...write, found });
        if (write.outcome === 'refused' && found !== null) verdict.undead.push({ ...write, found });
      }
    }
    return verdict;
  } finally {
    await reader.close();
  }
}

export function isLost({ outcome, value }: Write, found: unknown): boolean {
  return found === null ? outcome === 'acknowledged' : found !== value;
}

/** At a single-endpoint port. */
export function redisReader({ host, port }: Endpoint, timeout_ms: number): Reader {
  const connection = new RespConnection(host, port, { timeout_ms });
  const get = async (key: string): Promise<unknown> => {
    const reply = await connection.send('GET', key);
    if (reply instanceof RespError) throw new Error(`GET ${key} answered ${reply.text}`);
    return reply;
  };
  return { read: (keys) => Promise.all(keys.map(get)), close: () => connection.close() };
}
