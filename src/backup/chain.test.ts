import { expect, test } from 'vitest';
import { FolkmootError } from '../base/errors.ts';
import { NO_DATA } from '../cluster/backup/messages.ts';
import { METADATA_SPAN, StreamVersion, type TabletSpan } from '../cluster/backup/stream.ts';
import type { BaseRequest, LogRequest } from '../cluster/backup/tablet-reads.ts';
import { Chain, type ChainOptions } from './chain.ts';
import { SealAttempts } from './seal-attempts.ts';

const REQUESTS_MAX = 200;

const span = (id: number, slotFirst: number, slotLast: number) => ({ id, slotFirst, slotLast });
const cutsOf = (tablets: readonly TabletSpan[]) =>
  [METADATA_SPAN, ...tablets].map(({ id }) => ({ tablet: id, term: 1, index: 1 }));

/** The tablets that a chain copies for its next seal, from an idle cluster that has kept no log of a source. */
async function copiedOnResuming(saved: readonly TabletSpan[], now: readonly TabletSpan[]): Promise<number[]> {
  const copied: number[] = [];
  const cuts = cutsOf(now);
  const cutOf = (id: number) => cuts.find(({ tablet }) => tablet === id);
  const answers: Record<string, (args: never) => unknown> = {
    seal: () => ({ cuts, pause_ms: 0 }),
    logs: (wanted: LogRequest[]) => wanted.map(({ after }) => cutOf(after.tablet) && { last: after, hasMore: false }),
    base: ({ tablet }: BaseRequest) => {
      if (cutOf(tablet) === undefined) throw new FolkmootError('NOT_FOUND', 'it is gone', 'Ask for another.');
      copied.push(tablet);
      return { start: cutOf(tablet), next: null };
    },
  };
  let requests = 0;
  const ask = async (name: string, args: never) => {
    requests += 1;
    if (requests > REQUESTS_MAX) throw new Error('the chain gets to no seal');
    return { result: answers[name]?.(args), data: NO_DATA };
  };
  const options = {
    link: { tablets: now, refresh: async () => undefined, ask },
    repository: { put: async () => ({}) },
    writer: { generation: 0, nextPlace: () => '', commit: async () => ({}) },
    attempts: new SealAttempts(),
    report: () => undefined,
    signal: new AbortController().signal,
  } as unknown as ChainOptions;
  const positions = cutsOf(saved).map((log) => ({ log, next: null }));
  const detail = { version: StreamVersion.slices, tablets: saved, positions };
  await new Chain(options, { name: 'test', saved: { objects: [], detail } }).seal();
  return copied;
}

/** Tablet 2 has been split. */
const SAVED = [span(4, 0, 4), span(5, 5, 9), span(3, 10, 19)];

test.each([
  ['has gone on', [span(4, 0, 4), span(5, 5, 9), span(6, 10, 14), span(7, 15, 19)], [6, 7]],
  ['was put back', [span(2, 0, 9), span(3, 10, 19)], [2]],
  ['was put back, and has split another tablet', [span(2, 0, 9), span(6, 10, 14), span(7, 15, 19)], [2, 6, 7]],
  ['was put back, and has given the ids to others', [span(2, 0, 9), span(4, 10, 14), span(5, 15, 19)], [2, 4, 5]],
  ['was put back, and has split at another slot', [span(4, 0, 6), span(5, 7, 9), span(3, 10, 19)], [4, 5]],
])('a chain is resumed on a cluster that %s', async (_, now, copied) => {
  expect(await copiedOnResuming(SAVED, now)).toEqual(copied);
});
