/** What `folkmoot doctor` and the console's overview ask the PostgreSQL servers themselves. */
import type { PostgresCheckup } from '../../admin/doctor/checkup.ts';
import type { Clock } from '../../base/clock.ts';
import type { Rpc } from '../../cluster/transport/rpc.ts';
import { SharedAnswer } from '../../console-api/shared-answer.ts';
import { askInstalledFiles } from '../../pg/extensions/installed-files.ts';
import {
  askDatabases,
  type DatabaseAnswers,
  describeFile,
  FILES_OF_DATABASE,
  lacks,
  librariesIn,
  librariesSetIn,
  neededFiles,
} from '../../pg/extensions/needed-files.ts';
import { askServer } from '../../pg/group/ask-server.ts';
import type { PostgresGroup } from '../../pg/group/postgres-group.ts';
import { SUBSCRIPTION_GUARD } from '../../postgres-rules/names.ts';
import { askBlockingTransactions } from './blocking-transactions.ts';

const PRELOADED = 'shared_preload_libraries';
/** `ascii` leaves out a database that was made with the locale C on purpose. Before 17 there is no `datlocale`. */
const OF_DATABASE = `${FILES_OF_DATABASE} UNION SELECT 'disabled', '' FROM pg_event_trigger
  WHERE evtname = '${SUBSCRIPTION_GUARD}' AND evtenabled IN ('D', 'R')
  UNION SELECT 'unscheduled', '' FROM pg_extension
  WHERE extname = 'pg_cron' AND NOT EXISTS (SELECT FROM pg_stat_activity WHERE backend_type = 'pg_cron launcher')
  UNION SELECT 'ascii', '' FROM pg_database d WHERE datname = current_database() AND datctype = 'C'
    AND to_jsonb(d) ->> 'datlocale' = 'C.UTF-8' AND current_setting('server_version_num')::int < 190000`;

export class PostgresCheckups {
  readonly #rpc: Rpc;
  readonly #clock: Clock;
  readonly #databases = new WeakMap<PostgresGroup, SharedAnswer<DatabaseAnswers>>();

  constructor(rpc: Rpc, clock: Clock) {
    this.#rpc = rpc;
    this.#clock = clock;
  }

  /** The servers are always asked. Each database costs a connection, so its answer may be as old as `databasesAge_ms`. */
  check(group: PostgresGroup, databasesAge_ms: number): Promise<PostgresCheckup> {
    const databases = this.#databases.getOrInsertComputed(
      group,
      () => new SharedAnswer(this.#clock, () => checkDatabases(group, this.#clock)),
    );
    return checkGroup(group, databases.get(databasesAge_ms), this.#rpc, this.#clock);
  }
}

async function checkGroup(
  group: PostgresGroup,
  databases: Promise<DatabaseAnswers>,
  rpc: Rpc,
  clock: Clock,
): Promise<PostgresCheckup> {
  const { settings = {}, version = 0 } = group.record ?? {};
  const { primary } = group.view();
  // A primary that does not answer is named by the other questions.
  const blocking = primary === 0 ? [] : askBlockingTransactions(askServer(group, primary, clock)).catch(() => []);
  const living = group.view().servers.filter(({ isAlive }) => isAlive);
  const silent: string[] = [];
  const servers = living.map(async ({ node, name, role }) => {
    const [files, loaded] = await Promise.all([
      askInstalledFiles(rpc, node, version),
      askServer(
        group,
        node,
        clock,
      )(`SHOW ${PRELOADED}`).then(
        (rows) => librariesIn(rows[0]?.[0] ?? ''),
        () => null,
      ),
    ]);
    const takesQueries = role !== 'down' && role !== 'learner';
    if (files === null || (loaded === null && takesQueries)) silent.push(`the server on ${name}`);
    const missing = neededFiles(settings, await databases).filter((file) => files !== null && lacks(files, file));
    const unloaded = librariesSetIn(settings, PRELOADED).filter((library) => loaded?.includes(library) === false);
    return { node, name, missing: missing.map(describeFile), unloaded };
  });
  const { rows, unchecked } = await databases;
  const thatAre = (wanted: string): string[] =>
    [...rows].filter(([, found]) => found.some(([kind]) => kind === wanted)).map(([name]) => name);
  const isCronStopped = thatAre('unscheduled').length > 0;
  return {
    group: group.id,
    servers: await Promise.all(servers),
    unguarded: thatAre('disabled'),
    asciiOnly: thatAre('ascii'),
    isCronStopped,
    blocking: await blocking,
    unchecked: [...unchecked, ...silent],
  };
}

/** A group without a primary is a finding of its own. */
async function checkDatabases(group: PostgresGroup, clock: Clock): Promise<DatabaseAnswers> {
  const { primary } = group.view();
  if (primary === 0) return { rows: new Map(), unchecked: [] };
  const answers = askDatabases(askServer(group, primary, clock), OF_DATABASE, clock);
  return answers.catch(() => ({ rows: new Map(), unchecked: ['any database'] }));
}
