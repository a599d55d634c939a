/**
 * The first start of a copy. PostgreSQL asks its primary for log only when it has replayed all that it has, and by then a busy
 * primary has removed what comes next. So the stream of the copy goes on, and feeds pg_wal until the server's own receiver takes over.
 *
 * The start ends only when the server has replayed, or received by itself, all that it was fed. From then on it gets log through its
 * receiver alone, which cuts and the limits for readers rely on.
 */
import { parseLsn } from '../../base/postgres-lsn.ts';
import { LogMissing } from './local-server.ts';
import type { LogStream } from './log-stream.ts';
import { untilSome } from './operations.ts';
import type { Postmaster } from './postmaster.ts';
import { type ServerMark, titlesOf } from './processes.ts';
import { standbyPosition } from './replay.ts';
import type { Sessions } from './sessions.ts';

const LOOK_MS = 10;
/** For titles all processes of the machine are listed. */
const LOOKS_PER_FEEDING = 10;

export interface CatchUpOptions {
  readonly stream: LogStream;
  readonly logFolder: string;
  readonly postmaster: Postmaster;
  readonly sessions: Sessions;
  readonly mark: ServerMark;
}

/** Throws `LogMissing` when the stream has broken off, and the primary does not have the rest. */
export async function untilCaughtUp(options: CatchUpOptions, signal: AbortSignal): Promise<void> {
  const { stream, logFolder, postmaster, mark } = options;
  const { spool } = stream;
  let looks = 0;
  await untilSome(
    async () => {
      if (await saysItHasAll(options)) return true;
      if (looks++ % LOOKS_PER_FEEDING !== 0) return null;
      // A server that takes no connections tells it by a title. While it receives, the spool is only a reserve.
      const streamed = streamedByTitle(mark);
      if (streamed !== null) return streamed >= spool.delivered ? true : null;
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

async function saysItHasAll({ stream, postmaster, sessions }: CatchUpOptions): Promise<boolean> {
  const position = (await postmaster.isReady()) ? await standbyPosition(sessions).catch(() => null) : null;
  if (position === null) return false;
  const { delivered, end } = stream.spool;
  // An idle primary sends the receiver nothing.
  return position.received > delivered || position.received >= (isExhausted(stream) ? delivered : end);
}

function isExhausted(stream: LogStream): boolean {
  return stream.hasFailed && !stream.spool.hasWholeSegment;
}

function streamedByTitle(mark: ServerMark): bigint | null {
  return parseLsn(/: walreceiver +streaming (\S+)/.exec(titlesOf(mark).join('\n'))?.[1] ?? '');
}
