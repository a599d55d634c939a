/** The paths that split and merge tablets. */
import { FolkmootError } from '../base/errors.ts';
import type { ReshapeProgress } from '../cluster/reshape/reshaper.ts';
import { json, type Route, type RouteRequest } from './route.ts';

export const RESHAPE_ROUTES: readonly Route[] = [
  {
    method: 'POST',
    access: 'superuser',
    path: '/api/tablets/:id/split',
    summary:
      '`{}` or `{"slot": 100}`: splits the tablet in the middle, or before that slot. 200 with the new `tablets`, or 202 with what it `waitsFor`: then ask again. 404 if the tablet is gone in any other way.',
    answer: async (source, request) => {
      const { slot } = request.body;
      if (slot !== undefined && typeof slot !== 'number') {
        throw new FolkmootError('BAD_REQUEST', '"slot" is not a number', 'Send {} or {"slot": 100}.');
      }
      return answerOf(await source.reshaper.split(tabletOf(request), slot));
    },
  },
  {
    method: 'POST',
    access: 'superuser',
    path: '/api/tablets/:id/merge',
    summary: 'Merges the tablet with the one that has the next slots. Answers as a split does.',
    answer: async (source, request) => answerOf(await source.reshaper.merge(tabletOf(request))),
  },
];

function tabletOf({ parameters: { id = '' } }: RouteRequest): number {
  if (/^\d{1,9}$/.test(id)) return Number(id);
  throw new FolkmootError('NOT_FOUND', `there is no tablet ${id}`, 'See /api/tablets.');
}

function answerOf(progress: ReshapeProgress) {
  return json(progress.tablets.length > 0 ? 200 : 202, progress);
}
