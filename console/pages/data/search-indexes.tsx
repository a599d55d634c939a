/** The search indexes of a Redis database, and the definition and state of one. */
import { useState } from 'preact/hooks';
import { number, percent } from '../../format.ts';
import { useLoaded } from '../../hooks.ts';
import { Card, Empty, Figures, Loading, Problem } from '../../parts/basics.tsx';
import { fieldsOf, textOf } from '../../redis-text.ts';
import { lacksRedisRight, redis } from './queries.ts';
import { NameList, RowTable } from './results.tsx';

export function SearchIndexes({ database, changes }: { readonly database: string; readonly changes: number }) {
  const [chosen, setChosen] = useState<string>();
  const { value: names, error } = useLoaded(String(changes), () => redis<string[]>(database, 'FT._LIST'));
  return (
    <div class="row wide-last">
      <Card title="Search indexes">
        {lacksRedisRight(error) ? (
          <Empty>They are shown to users who may run FT._LIST.</Empty>
        ) : (
          <Problem error={error} />
        )}
        {names && (
          <NameList
            names={names.toSorted().map((name) => [name, textOf(name)])}
            chosen={chosen}
            empty="There is none. FT.CREATE makes one."
            onChoose={setChosen}
          />
        )}
      </Card>
      {names !== undefined && names.length > 0 && (
        <Card title="Index definition">
          {chosen !== undefined && names.includes(chosen) ? (
            <Index database={database} name={chosen} />
          ) : (
            <Empty>Choose an index.</Empty>
          )}
        </Card>
      )}
    </div>
  );
}

function Index({ database, name }: { readonly database: string; readonly name: string }) {
  // Once only: while an index is being built, FT.INFO reads all its keys.
  const { value, error } = useLoaded(name, () => redis(database, 'FT.INFO', name));
  if (value === undefined) return error ? <Problem error={error} /> : <Loading />;
  const { index_definition, attributes, num_docs, hash_indexing_failures, percent_indexed } = fieldsOf(value);
  const { key_type, prefixes } = fieldsOf(index_definition);
  const failures = Number(hash_indexing_failures);
  const rows = (attributes as string[][]).map(([, source = '', , field = '', , type = '', ...options]) => [
    field,
    source,
    type,
    options.join(' '),
  ]);
  return (
    <>
      <h3 class="code">{textOf(name)}</h3>
      <div class="facts">
        <Figures
          items={[
            ['Type of keys', String(key_type)],
            ['Prefixes', (prefixes as string[]).map(textOf).join(', ') || 'All keys'],
            ['Documents', number(Number(num_docs))],
            ['Failed to index', number(failures), failures > 0 ? 'warning' : undefined],
            ['Built', percent(Number(percent_indexed))],
          ]}
        />
      </div>
      <RowTable
        label="Fields"
        columns={['Field', 'Source', 'Type', 'Options']}
        rows={rows}
        isPartial={false}
        decode={textOf}
      />
    </>
  );
}
