/** Browsing and commands at each door, with the rights of who has logged in. It is read-only until somebody says otherwise. */
import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import type { DoorName } from '../../../src/admin/console-api.ts';
import { openDoors, useCluster } from '../../cluster.ts';
import { counted, DOOR_TITLES, duration } from '../../format.ts';
import { useLoaded, useRoute, useTask } from '../../hooks.ts';
import { Card, Choice, LongText, Problem, Refusal } from '../../parts/basics.tsx';
import { replyText, textOf, wordsOf } from '../../redis-text.ts';
import { Keys } from './keys.tsx';
import { longValuesIn, query, rowsOf } from './queries.ts';
import { InPieces, RowTable } from './results.tsx';
import { Tables } from './tables.tsx';
import { placeOf, wipingVerbOf } from './wiping.ts';

const EXAMPLES: Readonly<Record<DoorName, string>> = {
  redis: 'GET city',
  cql: 'SELECT * FROM system.local',
  postgres: 'SELECT version()',
};
const SQL_DATABASES =
  "SELECT datname FROM pg_catalog.pg_database WHERE datallowconn AND NOT datistemplate AND has_database_privilege(oid, 'CONNECT') ORDER BY 1";

export function DataPage() {
  const { session, live } = useCluster();
  const [, chosen] = useRoute();
  if (session.hasUsers && session.user === '') {
    return (
      <Card title="Data">
        <Refusal>
          Data is shown with the rights of a user.
          {live.hasLab && (
            <>
              {' '}
              A local cluster begins with the user <code>folkmoot</code>, whose password is the name.
            </>
          )}
        </Refusal>
      </Card>
    );
  }
  const doors = openDoors(live);
  const door = doors.find((each) => each === chosen) ?? 'redis';
  const choice = (
    <Choice
      label="Door"
      value={door}
      choices={doors.map((each) => [each, DOOR_TITLES[each]])}
      onChange={(next) => location.assign(`#/data/${next}`)}
    />
  );
  return <DoorData key={door} door={door} choice={choice} />;
}

function DoorData({ door, choice }: { readonly door: DoorName; readonly choice: ComponentChildren }) {
  const [database, setDatabase] = useState({ redis: '0', cql: '', postgres: 'postgres' }[door]);
  const [write, setWrite] = useState(false);
  const [changes, setChanges] = useState(0);
  const changed = (): void => setChanges((before) => before + 1);
  const known = useLoaded(String(changes), async () =>
    door === 'postgres' ? (await rowsOf(door, { text: SQL_DATABASES, rows: 1_000 })).rows.flat() : [],
  );
  return (
    <>
      <div class="bar">
        {choice}
        <div class="tools">
          {door !== 'cql' && (
            <label class="inline">
              Database
              <input
                class={`code database ${door}`}
                list="databases"
                value={database}
                onChange={(event) => setDatabase(event.currentTarget.value)}
              />
              <datalist id="databases">
                {known.value?.map((name) => (
                  <option key={name} value={String(name)} />
                ))}
              </datalist>
            </label>
          )}
          <label class={write ? 'inline switch on' : 'inline switch'}>
            <input type="checkbox" checked={write} onChange={(event) => setWrite(event.currentTarget.checked)} /> Allow
            changes
          </label>
        </div>
      </div>
      <Command door={door} database={database} write={write} onChanged={changed} />
      {door === 'redis' ? (
        <Keys key={database} database={database} write={write} changes={changes} onChanged={changed} />
      ) : (
        <Tables key={database} door={door} database={database} changes={changes} />
      )}
    </>
  );
}

function Command({
  door,
  database,
  write,
  onChanged,
}: {
  readonly door: DoorName;
  readonly database: string;
  readonly write: boolean;
  readonly onChanged: () => void;
}) {
  const [text, setText] = useState('');
  const [outcome, setOutcome] = useState<{ result: Awaited<ReturnType<typeof query>>; took_ms: number }>();
  const task = useTask();
  const { propose } = useCluster();
  const send = async (): Promise<string> => {
    const start_ms = performance.now();
    const result = await query(door, {
      database,
      write,
      ...(door === 'redis' ? { words: wordsOf(text) } : { text, rows: 1_000 }),
    });
    setOutcome({ result, took_ms: performance.now() - start_ms });
    if (write) onChanged();
    return ['Done.', ...(('rows' in result && result.warnings) || [])].join(' ');
  };
  const run = (event: Event): void => {
    event.preventDefault();
    if (task.isBusy || text.trim() === '') return;
    setOutcome(undefined);
    task.run(async () => {
      const confirmation = write ? wipingVerbOf(door, text) : undefined;
      if (confirmation === undefined) return send();
      const effect = 'What it removes comes back only from a backup.';
      return propose({
        title: `Run ${confirmation}${placeOf(door, confirmation, database)}`,
        effect,
        confirmation,
        command: () => text,
        button: { verb: 'Run', run: send },
      });
    });
  };
  const result = outcome?.result;
  const rows = result && 'rows' in result ? result : undefined;
  const summary =
    rows &&
    (rows.columns.length === 0 ? rows.tag : `${rows.hasMore ? 'The first ' : ''}${counted(rows.rows.length, 'row')}`);
  return (
    <Card
      title="Command"
      tools={<span class="muted">{write ? 'Each runs by itself and commits at once' : 'Read-only'}</span>}
    >
      <form class="inline-form" onSubmit={run}>
        <textarea
          class="code"
          aria-label={`${DOOR_TITLES[door]} command`}
          rows={Math.min(10, text.split('\n').length)}
          value={text}
          placeholder={EXAMPLES[door]}
          autocapitalize="none"
          spellcheck={false}
          onInput={(event) => setText(event.currentTarget.value)}
          onKeyDown={(event) => event.key === 'Enter' && !event.shiftKey && !event.isComposing && run(event)}
        />
        <button type="submit" class={write ? 'primary risky' : 'primary'} disabled={task.isBusy}>
          Run
        </button>
      </form>
      <Problem error={task.error} />
      {rows?.warnings?.map((warning, index) => (
        <p key={index} class="notice warning">
          <LongText text={warning} />
        </p>
      ))}
      {result && 'value' in result && (
        // biome-ignore lint/a11y/noNoninteractiveTabindex: what scrolls has to be reachable by keyboard
        <pre class="output" tabIndex={0}>
          <LongText text={replyText(result.value)} />
        </pre>
      )}
      {result &&
        'value' in result &&
        longValuesIn(result.value).map((value) => <InPieces key={value.index} value={value} decode={textOf} />)}
      {rows && rows.columns.length > 0 && <RowTable label="Result" columns={rows.columns} rows={rows.rows} isPartial={rows.hasMore} />}
      <p role="status" class={outcome ? 'muted' : 'unseen'}>
        {outcome && `${summary ?? 'Answered'} in ${duration(outcome.took_ms)}`}
      </p>
    </Card>
  );
}
