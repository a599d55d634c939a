/** A server of a standby cluster that was away, or is new, gets what it lacks from another one. That needs no target. */
import { randomUUID } from 'node:crypto';
import type { Duplex } from 'node:stream';
import { BaseReader } from '../backup/base-reader.ts';
import type { Content } from '../backup/calls.ts';
import { segmentStart } from '../backup/log-layout.ts';
import type { FeedStore } from './feed-store.ts';
import type { GroupPoint } from './sql-point.ts';

export interface Peer {
  readonly connect: () => Duplex;
  /** As `FeedStore.readForPeer`; empty at the end of what is released. */
  readonly read: (from: bigint) => Promise<Buffer | null>;
}

/** False when the peer no longer has the log that comes next. */
export async function copyLog(store: FeedStore, base: number, peer: Peer): Promise<boolean> {
  const from = store.endOf(base);
  const data = await peer.read(from);
  if (data !== null) await store.put(base, { lsn: String(from) }, data);
  return data !== null;
}

/** The log is copied beside the base backup, so the peer need not keep more of it than usual. */
export async function copyBase(
  store: FeedStore,
  { base, segmentBytes }: GroupPoint,
  peer: Peer,
  signal: AbortSignal,
): Promise<void> {
  signal.throwIfAborted();
  const reader = new BaseReader(peer.connect());
  const close = (): void => reader.close();
  signal.addEventListener('abort', close);
  const copy = randomUUID();
  let turns = 0;
  const put = (content: Content | null, data: Buffer): Promise<void> =>
    store.put(base, content, data, { copy, index: turns++ });
  try {
    for (let index = 0, from = 0n, isLast = false; !isLast; index += 1) {
      const { result, data } = await reader.read(index);
      if (index === 0) await store.begin(base, copy, result.totalBytes);
      from ||= segmentStart(BigInt(result.start), segmentBytes);
      isLast = result.isLast;
      await put({ archive: result.archive }, data);
      for (let log = await peer.read(from); log?.length !== 0; log = await peer.read(from)) {
        signal.throwIfAborted();
        if (log === null) throw new Error('the other server has removed the log that its copy needs');
        await put({ lsn: String(from) }, log);
        from += BigInt(log.length);
      }
    }
    await put(null, Buffer.alloc(0));
  } finally {
    signal.removeEventListener('abort', close);
    close();
  }
}
