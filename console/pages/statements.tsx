/** Which commands and statements take the most time in all. */
import type { DoorName, StatementCost, Statements } from '../../src/admin/console-api.ts';
import { get } from '../api.ts';
import { openDoors, useCluster } from '../cluster.ts';
import { DOOR_TITLES, duration, listed, number } from '../format.ts';
import { useLoaded, useRoute } from '../hooks.ts';
import { Card, Choice, isRefusal, Loading, LongText, Meter, Missing, Problem, Refusal } from '../parts/basics.tsx';
import { numberColumn, Table, textColumn } from '../parts/table.tsx';

const STATEMENT_CHARS = 240;

const MEANINGS: Readonly<Record<DoorName, string>> = {
  redis: 'Time spent executing, without waiting for replication, since each node started or ran CONFIG RESETSTAT.',
  cql: 'Time from request to reply since each node started, estimated from one request in 17.',
  postgres: 'Time spent executing on the primary and the standbys, as pg_stat_statements counts it.',
};

export function StatementsPage() {
  const { live } = useCluster();
  const [, chosen] = useRoute();
  const { value, error } = useLoaded('statements', () => get<Statements>('console/statements'), 5 * live.refresh_ms);
  const doors = openDoors(live);
  const door = doors.find((each) => each === chosen) ?? 'redis';
  const choice = (
    <Choice
      label="Door"
      value={door}
      choices={doors.map((each) => [each, DOOR_TITLES[each]])}
      onChange={(next) => location.assign(`#/statements/${next}`)}
    />
  );
  return (
    <Card title="Ranked by total time" tools={choice}>
      {isRefusal(error) ? (
        <Refusal>Commands and statements are shown to superusers only.</Refusal>
      ) : (
        <>
          <Problem error={error} />
          {value ? <Ranking key={door} door={door} statements={value} /> : !error && <Loading />}
        </>
      )}
    </Card>
  );
}

function Ranking({ door, statements }: { readonly door: DoorName; readonly statements: Statements }) {
  const isSql = door === 'postgres';
  const rows = statements.costs.filter((cost) => cost.door === door);
  const uncounted = isSql ? statements.uncountedPostgres : [];
  const missingServers = isSql ? statements.missingPostgres.map((name) => `PostgreSQL on ${name}`) : [];
  const most_ms = rows[0]?.total_ms || 1;
  return (
    <>
      <p class="muted">{MEANINGS[door]}</p>
      <Missing names={[...statements.missing, ...missingServers]} />
      {uncounted.length > 0 && (
        <p class="notice warning">
          PostgreSQL on {listed(uncounted)} does not count its statements. Install <code>pg_stat_statements</code>{' '}
          there, add it to <code>shared_preload_libraries</code> under <a href="#/manage">Manage</a>, and run{' '}
          <code>folkmoot pg restart</code>.
        </p>
      )}
      <Table<StatementCost>
        label="Ranked by total time"
        rows={rows}
        empty="Nothing has been counted yet."
        columns={[
          [
            door === 'redis' ? 'Command' : 'Statement',
            ({ text }) => <LongText text={text} first={STATEMENT_CHARS} />,
            'code',
            ({ text }) => text,
          ],
          numberColumn('Total', ({ total_ms }) => total_ms, duration),
          numberColumn('Calls', ({ calls }) => calls, number),
          numberColumn('Mean', ({ calls, total_ms }) => total_ms / Math.max(1, calls), duration),
          ...(isSql ? [textColumn<StatementCost>('Database', ({ database }) => database)] : []),
          ['Share', ({ total_ms }) => <Meter share={total_ms / most_ms} />, 'meter-cell'],
        ]}
      />
    </>
  );
}
