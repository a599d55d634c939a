/** Browsing and commands at each door, with the rights of who has logged in. It is read-only until somebody says otherwise. */
import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import type { DoorName } from '../../../src/admin/console-api.ts';
import { openDoors, useCluster } from '../../cluster.ts';
import { DOOR_TITLES } from '../../format.ts';
import { useLoaded, useRoute } from '../../hooks.ts';
import { Card, Choice, Refusal } from '../../parts/basics.tsx';
import { Command } from './command.tsx';
import { Keys } from './keys.tsx';
import { rowsOf } from './queries.ts';
import { SearchIndexes } from './search-indexes.tsx';
import { Tables } from './tables.tsx';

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
      {door === 'redis' && <SearchIndexes key={`indexes ${database}`} database={database} changes={changes} />}
    </>
  );
}
