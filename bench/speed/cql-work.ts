/** Prepared statements on one row, each sent to the node that owns it. */
import { CqlLoad } from '../cql/load.ts';
import { CLIENTS, oncePerSubject, outcomeOf, type Work } from './work.ts';

const loadOf = oncePerSubject(async ({ cql }, keys) => {
  if (cql === undefined) throw new Error('it has no CQL port');
  return CqlLoad.open(cql.nodes, cql.root, keys, ['insert', 'select']);
});

export function cqlWork(point: 'insert' | 'select'): Work {
  return {
    fill: loadOf,
    async run(subject, keys, times) {
      const load = await loadOf(subject, keys);
      const result = await load.measure(point, [], { ...times, clients: CLIENTS });
      if (result.errors > 0) throw new Error(`${result.errors} errors: ${result.errorSample}`);
      return outcomeOf(result);
    },
  };
}
