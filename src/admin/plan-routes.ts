/** Dry runs. Each is a GET of a path of its own, so a node that is too old to know it answers 404 and cannot act on it. */
import { FolkmootError } from '../base/errors.ts';
import { isReplicationFactor } from '../cluster/placement/replication-factor.ts';
import { isId, json, type Route } from './route.ts';

export const PLAN_ROUTES: readonly Route[] = [
  {
    method: 'GET',
    access: 'user',
    path: '/api/plan',
    summary:
      'The repairs and removals that are due or under way, what waits and why, and which loss of a node or zone would not be survived afterwards.',
    answer: async (source) => json(200, await source.plans.preview()),
  },
  {
    method: 'GET',
    access: 'user',
    path: '/api/plan/remove/:id',
    summary:
      'The same if that node were removed, or the refusal. Nothing is changed. `?giveUpPostgres=true` is as for the removal.',
    answer: async (source, { parameters, search }) => {
      const node = Number(parameters['id']);
      if (!isId(node)) throw new FolkmootError('NOT_FOUND', `there is no node ${parameters['id']}`, 'See /api/status.');
      const isForced = search.get('giveUpPostgres') === 'true';
      return json(200, await source.plans.preview({ type: 'removeNode', node, isForced }));
    },
  },
  {
    method: 'GET',
    access: 'user',
    path: '/api/plan/replication-factor/:factor',
    summary: 'The same for another replication factor.',
    answer: async (source, { parameters }) => {
      const factor = checkedFactor(Number(parameters['factor']));
      return json(200, await source.plans.preview({ type: 'setReplicationFactor', factor }));
    },
  },
  {
    method: 'GET',
    access: 'user',
    path: '/api/plan/drain',
    summary: 'The tablets and PostgreSQL primaries that a drain of this node would hand over, or the refusal.',
    answer: async (source) => json(200, await source.plans.previewDrain()),
  },
];

export function checkedFactor(factor: unknown): number {
  if (isReplicationFactor(factor)) return factor;
  throw new FolkmootError('BAD_REQUEST', 'the factor is not a whole number from 1 to 7', 'Give one that is.');
}
