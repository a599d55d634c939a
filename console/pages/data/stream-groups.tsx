/** The consumer groups of a stream, and the consumers of one. */
import { useState } from 'preact/hooks';
import type { RedisValue } from '../../../src/admin/console-api.ts';
import { duration, number } from '../../format.ts';
import { useLoaded } from '../../hooks.ts';
import { Problem } from '../../parts/basics.tsx';
import { type Column, numberColumn, Table, textColumn } from '../../parts/table.tsx';
import { fieldsOf, textOf } from '../../redis-text.ts';
import { redis } from './queries.ts';

const ROWS_AT_A_TIME = 100;

type Info = ReturnType<typeof fieldsOf>;

const nameOf = ({ name }: Info): string => textOf(String(name)) || '(empty)';

function figure(title: string, field: string, format = number): Column<Info> {
  return numberColumn(title, (info) => (info[field] == null ? null : Number(info[field])), format);
}

export function StreamGroups({ database, name }: { readonly database: string; readonly name: string }) {
  const [chosen, setChosen] = useState<Info>();
  const opener = (group: Info) => (
    <button type="button" class="link" onClick={() => setChosen(group)}>
      {nameOf(group)}
    </button>
  );
  return (
    <>
      <InfoTable
        title="Consumer groups"
        database={database}
        words={['GROUPS', name]}
        empty="There is none. XGROUP CREATE makes one."
        columns={[
          ['Group', opener, 'code whole', nameOf],
          figure('Consumers', 'consumers'),
          figure('Pending', 'pending'),
          figure('Lag', 'lag'),
          ['Last delivered', (group) => String(group['last-delivered-id']), 'code whole'],
        ]}
      />
      {chosen && (
        <InfoTable
          title={`Consumers of ${nameOf(chosen)}`}
          database={database}
          words={['CONSUMERS', name, String(chosen['name'])]}
          empty="None has read yet."
          columns={[
            textColumn('Consumer', nameOf, 'code'),
            figure('Pending', 'pending'),
            figure('Idle for', 'idle', duration),
          ]}
        />
      )}
    </>
  );
}

interface InfoTableProps {
  readonly title: string;
  readonly database: string;
  /** Those after XINFO. */
  readonly words: readonly string[];
  readonly empty: string;
  readonly columns: readonly Column<Info>[];
}

function InfoTable({ title, database, words, empty, columns }: InfoTableProps) {
  const { value, error } = useLoaded(JSON.stringify(words), () => redis<RedisValue[]>(database, 'XINFO', ...words));
  return (
    <>
      <h4>{title}</h4>
      <Problem error={error} />
      {value && <Table label={title} rows={value.map(fieldsOf)} step={ROWS_AT_A_TIME} {...{ empty, columns }} />}
    </>
  );
}
