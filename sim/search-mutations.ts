/** Mistakes in searches, and in what leaders keep in memory for them. */
import type { FocusName } from './focus.ts';
import type { Mutation } from './mutation.ts';

function mistake(name: string, focus: FocusName, file: string, find: string, replace = ''): Mutation {
  return { name, focus, edits: [{ file: `src/${file}`, find, replace }] };
}

export const SEARCH_MUTATIONS: readonly Mutation[] = [
  mistake('vector-cache-outlives-its-term', 'redisSearch', 'tablet/tablet-transaction.ts', 'this.derived.dropAll();'),
  mistake(
    'vector-cache-ignores-writes',
    'cqlSearch',
    'doors/common/vectors/vector-cache.ts',
    'chunk.changed.add(key)',
    'chunk.changed',
  ),
  mistake(
    'gathering-ignores-writes',
    'redisSearch',
    'doors/redis/search/gathering.ts',
    'this.#add(key.slice(this.prefix.length))',
    'return',
  ),
  mistake(
    'divided-section-is-counted-again',
    'redisSearch',
    'doors/redis/search/cluster/search-run.ts',
    'this.start(section, { ...progress, matches: 0 })',
    'this.start(section)',
  ),
  {
    name: 'ready-index-is-not-fenced',
    testFile: 'src/doors/cql/schema/built-notes.test.ts',
    edits: [{ file: 'src/doors/cql/schema/ddl-indexes.ts', find: 'if (isReady) records.fence();', replace: '' }],
  },
];
