/** The leader of the metadata passes a request of a standby's step, or of a whole restore, on to the leaders of the sections. */

import { describeError } from '../../base/errors.ts';
import { count, finite, flag, listOf, optional, recordOf, type TypeOf } from '../../base/shape.ts';
import type { Transaction } from '../../tablet/operation.ts';
import { malformed, NO_DATA, unavailable } from '../backup/messages.ts';
import type { Requests } from '../backup/requests.ts';
import type { TabletSpan } from '../backup/stream.ts';
import { readMetadata } from '../metadata/metadata.ts';
import { sectionsOf } from '../view.ts';
import { CATALOG } from './chunk-queue.ts';
import { cutInto } from './chunks.ts';
import { type ApplyRequest, type SectionRequest, share } from './section-requests.ts';

export const stageRequest = recordOf({
  step: count,
  round: finite,
  shares: listOf(share),
  /** The sections take the bases as files. */
  takesFiles: optional(flag),
});
export type StageRequest = TypeOf<typeof stageRequest>;

/** In order of slots. */
export function sectionsIn(transaction: Transaction): TabletSpan[] {
  return [...readMetadata(transaction).tablets.values()]
    .flatMap(sectionsOf)
    .map(({ id, slotFirst, slotLast }) => ({ id, slotFirst, slotLast }))
    .sort((a, b) => a.slotFirst - b.slotFirst);
}

/** The data of each share. */
export function partsOf({ shares }: Pick<StageRequest, 'shares'>, data: Buffer): Buffer[] {
  return cutInto(
    data,
    shares.map(({ lengths }) => lengths.reduce((a, b) => a + b, 0)),
  );
}

/** All shares but the catalog's. */
export async function stageSections(
  requests: Requests,
  spans: readonly TabletSpan[],
  { shares, ...round }: StageRequest,
  parts: readonly Buffer[],
): Promise<void> {
  const sections = new Map(spans.map((span) => [span.slotFirst, span]));
  await allEnded(
    shares.map(async (share, at) => {
      const span = sections.get(share.section);
      if (span !== undefined) await askSection(requests, 'standby-stage-here', { ...share, ...round, span }, parts[at]);
      else if (share.section !== CATALOG) throw malformed(`no section begins at slot ${share.section}`);
    }),
  );
}

/** True when it has to be asked again. */
export async function applySections(requests: Requests, work: readonly ApplyRequest[]): Promise<boolean> {
  return (await askSections(requests, 'standby-apply-here', work)).includes(true);
}

export function askSections<Request extends SectionRequest>(
  requests: Requests,
  name: string,
  work: readonly Request[],
): Promise<unknown[]> {
  return allEnded(work.map((request) => askSection(requests, name, request)));
}

async function askSection<Request extends SectionRequest>(
  requests: Requests,
  name: string,
  request: Request,
  data = NO_DATA,
): Promise<unknown> {
  try {
    return (await requests.ask(name, request, { leaderOf: request.span.id, data })).result;
  } catch (error) {
    const { code, text } = describeError(error);
    // The tablet was split or merged, and the next attempt finds its successors.
    throw code === 'NOT_FOUND' ? unavailable(text) : error;
  }
}

/** As `Promise.all`, but a retry finds nothing of this attempt still running. */
async function allEnded<T>(work: readonly Promise<T>[]): Promise<T[]> {
  await Promise.allSettled(work);
  return Promise.all(work);
}
