/** The paths about this node's store. */
import { json, type Route } from './route.ts';

export const STORE_ROUTES: readonly Route[] = [
  {
    method: 'GET',
    access: 'user',
    path: '/api/store',
    summary:
      'The size of the store of this node, how much a compaction would give back, and how its last compaction went.',
    answer: (source) => json(200, source.store.status()),
  },
  {
    method: 'POST',
    access: 'superuser',
    path: '/api/store/compact',
    beforeForming: true,
    summary: 'Begins to rewrite the store of this node without deleted and overwritten data, while the node serves.',
    answer: (source) => {
      source.store.compact();
      return json(202, source.store.status());
    },
  },
];
