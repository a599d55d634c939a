/**
 * The first start of a copy. PostgreSQL asks its primary for log only when it has replayed all that it has, and by then a busy
 * primary has removed what comes next. So the stream of the copy goes on, and feeds pg_wal until the server's own receiver takes over.
 *
 * The start ends only when the server has replayed, or received by itself, all that it was fed. From then on it gets log through its
 * receiver alone, which cuts and the limits for readers rely on.
 */
import { parseLsn } from '../../postgres-rules/lsn.ts';
import { LogMissing, type Position } from './local-server.ts';
import type { LogStream } from './log-stream.ts';
import { untilSome } from './operations.ts';
import type { Postmaster } from './postmaster.ts';
import { type ServerMark, titlesOf } from './processes.ts';
import { standbyPosition } from './replay.ts';
import type { Sessions } from './sessions.ts';

const LOOK_MS = 10;
/** For titles all processes of the machine are listed. */
const LOOKS_PER_FEEDING = 10;
/**
 * A receiver may fall behind, and one that connects anew asks for all that is not replayed. So the stream ends only when the lag of
 * the replay is a small part of what the primary keeps anyway, or is short.
 */
const KEPT_PER_LAG = 8n;
const SHORT_LAG_BYTES = 4n * 1024n * 1024n;

export interface CatchUpOptions {
  readonly stream: LogStream;
  readonly logFolder: string;
  readonly postmaster: Postmaster;
  readonly sessions: Sessions;
  readonly mark: ServerMark;
}

/** Throws `LogMissing` when the stream has broken off, and the primary does not have the rest. */
export async function untilCaughtUp(options: CatchUpOptions, signal: AbortSignal): Promise<void> {
  const { stream, logFolder, postmaster, sessions, mark } = options;
  const { spool } = stream;
  let looks = 0;
  await untilSome(
    async () => {
      const position = (await postmaster.isReady()) ? await standbyPosition(sessions).catch(() => null) : null;
      if (position !== null && hasCaughtUp(stream, position)) return true;
      if (looks++ % LOOKS_PER_FEEDING !== 0) return null;
      const streamed = streamedByTitle(mark);
      if (streamed !== null) {
        // While it receives, the spool is only a reserve. A server that takes no connections tells no more than this.
        await spool.discardBefore(streamed);
        return position === null && hasCaughtUp(stream, { received: streamed, replayed: streamed }) ? true : null;
      }
      if (isExhausted(stream) && (await postmaster.isRefusedLog())) {
        throw new LogMissing('the primary does not have it any more');
      }
      await spool.deliverWhole(logFolder, signal);
      return null;
    },
    signal,
    LOOK_MS,
  );
}

function hasCaughtUp(stream: LogStream, { received, replayed }: Omit<Position, 'timeline'>): boolean {
  const { delivered, end } = stream.spool;
  if (isExhausted(stream)) return received >= delivered;
  const lag = end - replayed;
  if (lag > SHORT_LAG_BYTES && lag * KEPT_PER_LAG > stream.keptBytes) return false;
  // An idle primary sends the receiver nothing.
  return received > delivered || received >= end;
}

function isExhausted(stream: LogStream): boolean {
  return stream.hasFailed && !stream.spool.hasWholeSegment;
}

function streamedByTitle(mark: ServerMark): bigint | null {
  return parseLsn(/: walreceiver +streaming (\S+)/.exec(titlesOf(mark).join('\n'))?.[1] ?? '');
}
