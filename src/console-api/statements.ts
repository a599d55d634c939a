/** Commands and statements by the time that they have taken in all: each node tells its own, and the one that was asked adds them up. */
import type { DoorName, StatementCost, Statements } from '../admin/console-api.ts';
import { finite, flag, listOf, oneOf, recordOf, type TypeOf, text } from '../base/shape.ts';
import { STATEMENT_COSTS } from '../postgres-rules/names.ts';
import { COUNTS_STATEMENTS } from '../postgres-rules/statement-costs.ts';
import { askAll } from './ask-all.ts';
import type { ConsoleNode } from './console-node.ts';
import { SharedAnswer } from './shared-answer.ts';
import { withoutPasswords } from './without-passwords.ts';

const DOORS = ['redis', 'cql', 'postgres'] as const;
const ownStatements = recordOf({
  costs: listOf(recordOf({ door: oneOf(...DOORS), database: text, text, calls: finite, total_ms: finite })),
  isPostgresMissing: flag,
  isPostgresUncounted: flag,
});
const STATEMENTS = {
  name: 'console.statements',
  argument: recordOf({}),
  result: ownStatements,
};
const TIMEOUT_MS = 3_000;
const POSTGRES_WAIT_MS = 2_000;
const ROWS_PER_DOOR_MAX = 100;
const TEXT_CHARS_MAX = 1_000;

/**
 * One row of nulls where pg_stat_statements is not loaded, or nothing reads it: below cluster version 7 only its extension does. This
 * runs as a superuser, so the function is looked for in the extension's own schema: any user might have made one of that name elsewhere.
 */
const SQL_COSTS = `DO $$
  DECLARE
    costs refcursor := 'costs';
    reader text := coalesce(to_regproc('pg_catalog.${STATEMENT_COSTS}')::text,
      (SELECT extnamespace::regnamespace || '.pg_stat_statements' FROM pg_catalog.pg_extension WHERE extname = 'pg_stat_statements'));
  BEGIN
    IF reader IS NULL OR NOT ${COUNTS_STATEMENTS} THEN
      OPEN costs FOR SELECT NULL, NULL, NULL, NULL;
    ELSE
      OPEN costs FOR EXECUTE format('SELECT d.datname, left(s.query, ${TEXT_CHARS_MAX}), sum(s.calls), sum(s.total_exec_time)
        FROM %s(true) s JOIN pg_catalog.pg_database d ON d.oid = s.dbid
        WHERE s.toplevel
        GROUP BY 1, 2 ORDER BY 4 DESC LIMIT ${ROWS_PER_DOOR_MAX}', reader);
    END IF;
  END $$;
  FETCH ALL FROM costs`;

export function serveStatements(node: ConsoleNode): void {
  const postgres = new SharedAnswer(node.cluster.clock, () => node.queryPostgres(SQL_COSTS).catch(() => undefined));
  node.cluster.rpc.serve(STATEMENTS, async (): Promise<TypeOf<typeof ownStatements>> => {
    const rows = await postgres.within(POSTGRES_WAIT_MS, POSTGRES_WAIT_MS);
    const counted = rows?.filter(([database]) => database !== null) ?? [];
    const ofSql = counted.map(([database, statement, calls, total_ms]) => ({
      door: 'postgres' as const,
      database: database ?? '',
      text: withoutPasswords(statement ?? ''),
      calls: Number(calls),
      total_ms: Number(total_ms),
    }));
    const ofDoors = node.doors.flatMap(
      (door) => door.costs?.().map((cost) => ({ ...cost, door: door.name as DoorName, database: '' })) ?? [],
    );
    return {
      costs: ranked([...ofDoors, ...ofSql]),
      isPostgresMissing: rows === undefined,
      isPostgresUncounted: rows !== undefined && counted.length < rows.length,
    };
  });
}

export async function gatherStatements({ cluster }: ConsoleNode): Promise<Statements> {
  const { answers, missing } = await askAll(cluster, STATEMENTS, {}, TIMEOUT_MS);
  return {
    costs: ranked(answers.flatMap(({ result }) => result.costs)),
    missing,
    missingPostgres: answers.filter(({ result }) => result.isPostgresMissing).map(({ name }) => name),
    uncountedPostgres: answers.filter(({ result }) => result.isPostgresUncounted).map(({ name }) => name),
  };
}

/** Equal ones added up, and of each door the costliest. */
function ranked(costs: readonly StatementCost[]): StatementCost[] {
  const sums = new Map<string, StatementCost>();
  for (const cost of costs) {
    const key = [cost.door, cost.database, cost.text].join('\0');
    const { calls = 0, total_ms = 0 } = sums.get(key) ?? {};
    sums.set(key, { ...cost, calls: calls + cost.calls, total_ms: total_ms + cost.total_ms });
  }
  const all = [...sums.values()].sort((a, b) => b.total_ms - a.total_ms);
  return DOORS.flatMap((name) => all.filter(({ door }) => door === name).slice(0, ROWS_PER_DOOR_MAX));
}
