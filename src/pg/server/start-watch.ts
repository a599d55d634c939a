/** Watches a server that starts or is cut off until it can be used, or is known to take no connections. */
import { setTimeout as sleep } from 'node:timers/promises';
import { LogMissing } from './local-server.ts';
import { untilSome } from './operations.ts';
import type { Postmaster } from './postmaster.ts';
import { type ServerMark, titlesOf } from './processes.ts';
import { isNotReady, replayIsComplete, settingIsRead } from './replay.ts';
import type { Sessions } from './sessions.ts';

/** A standby that has replayed all that it has takes connections at once, or never. */
const MUTE_MS = 4_000;
/** Over before an election can begin. */
const SOON_MS = 400;
/** Twice the setting wal_retrieve_retry_interval and more, so that it has looked for log again. */
export const REPLAYED_MS = 250;

/** False for a standby that follows nobody, has replayed all that it has, and still answers nobody. */
export async function untilUsable(
  postmaster: Postmaster,
  mark: ServerMark,
  sessions: Sessions,
  as: 'standby' | 'primary',
  isAlone: boolean,
  signal: AbortSignal,
): Promise<boolean> {
  if (!isAlone) {
    await untilUp(postmaster, mark, as, false, signal);
    return true;
  }
  return unlessMute(postmaster, signal, async (either) => {
    await untilUp(postmaster, mark, as, true, either);
    // It takes connections when it is consistent, which may be long before the end of what it has.
    await untilAnswered(() => replayIsComplete(sessions, either), either);
  });
}

/** For a standby that was told to follow nobody: until it has replayed all that it has. False when it has, and answers nobody. */
export function untilCut(postmaster: Postmaster, sessions: Sessions, signal: AbortSignal): Promise<boolean> {
  return unlessMute(postmaster, signal, (either) =>
    untilAnswered(async () => {
      await settingIsRead(sessions, 'primary_conninfo', '', either);
      await replayIsComplete(sessions, either);
    }, either),
  );
}

/** As `untilCut`, but ends no session, and says false when it takes longer than a moment. */
export async function isCutSoon(sessions: Sessions, signal: AbortSignal): Promise<boolean> {
  const decided = new AbortController();
  const either = AbortSignal.any([signal, decided.signal]);
  const cut = async (): Promise<boolean> => {
    await settingIsRead(sessions, 'primary_conninfo', '', either);
    await replayIsComplete(sessions, either, Number.POSITIVE_INFINITY);
    return true;
  };
  const answers = [cut(), sleep(SOON_MS, false, { signal: either })].map((answer) => answer.catch(() => false));
  return await Promise.race(answers).finally(() => decided.abort());
}

/** A replay may take any time, so the timeout of `ask` begins when the server's log says that it is over. */
async function unlessMute(
  postmaster: Postmaster,
  signal: AbortSignal,
  ask: (signal: AbortSignal) => Promise<void>,
): Promise<boolean> {
  const decided = new AbortController();
  const either = AbortSignal.any([signal, decided.signal]);
  const answers = [ask(either).then(() => true), untilWaiting(postmaster, MUTE_MS, either).then(() => false)];
  for (const answer of answers) answer.catch(() => undefined);
  try {
    return await Promise.race(answers);
  } finally {
    decided.abort();
  }
}

/** Until it takes connections; or, as a standby that is not consistent yet, streams. */
async function untilUp(
  postmaster: Postmaster,
  mark: ServerMark,
  as: 'standby' | 'primary',
  isAlone: boolean,
  signal: AbortSignal,
): Promise<void> {
  let looks = 0;
  await untilSome(
    async () => {
      if (await postmaster.isReady()) return true;
      looks += 1;
      // Titles are looked at rarely: for that all processes of the machine are listed.
      if (as === 'primary' || looks % 32 !== 0) return null;
      if (isAlone && (await postmaster.lacksLog())) throw new LogMissing('it is a copy that was not completed');
      if (isAlone) return null;
      if (await postmaster.isRefusedLog()) throw new LogMissing('the primary does not have it any more');
      return titlesOf(mark).some((title) => title.includes('walreceiver streaming')) ? true : null;
    },
    signal,
    4,
  );
}

async function untilAnswered(ask: () => Promise<void>, signal: AbortSignal): Promise<void> {
  await untilSome(
    async () => {
      try {
        await ask();
        return true;
      } catch (error) {
        // When it has ended, the signal says why.
        if (isNotReady(error)) return null;
        throw error;
      }
    },
    signal,
    4,
  );
}

/** Until it has found no more log for so long. */
export async function untilWaiting(postmaster: Postmaster, duration_ms: number, signal: AbortSignal): Promise<void> {
  postmaster.forgetWaiting();
  await untilSome(async () => ((await postmaster.waitsFor_ms()) >= duration_ms ? true : null), signal, 100);
}
