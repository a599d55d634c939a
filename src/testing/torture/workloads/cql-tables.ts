/** The tables of the workloads at the Cassandra door. */
import type { CqlSession } from '../cql-session.ts';
import { NotDone, OutcomeOpen } from '../outcome.ts';

const ATTEMPTS = 10;
const KEYSPACE = 'torture';

export const REGISTERS = `${KEYSPACE}.registers`;
/** Comes and goes in some runs. */
export const INDEX_OF_REGISTERS = `${KEYSPACE}.registers_by_value`;
export const COUNTERS = `${KEYSPACE}.counters`;
export const LISTS = `${KEYSPACE}.lists`;
export const EVENTS = `${KEYSPACE}.events`;
export const GROUPS = `${KEYSPACE}.groups`;

/** To be awaited before the first client starts. */
export async function makeTables(session: CqlSession): Promise<void> {
  const statements = [
    `CREATE KEYSPACE IF NOT EXISTS ${KEYSPACE} WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}`,
    `CREATE TABLE IF NOT EXISTS ${REGISTERS} (k text PRIMARY KEY, v text)`,
    `CREATE TABLE IF NOT EXISTS ${COUNTERS} (k text PRIMARY KEY, n counter)`,
    `CREATE TABLE IF NOT EXISTS ${LISTS} (k text PRIMARY KEY, l list<text>)`,
    `CREATE TABLE IF NOT EXISTS ${GROUPS} (k text, part text, l list<text>, PRIMARY KEY (k, part))`,
    `CREATE TABLE IF NOT EXISTS ${EVENTS} (k text, n int, v text, PRIMARY KEY (k, n))`,
    `CREATE INDEX IF NOT EXISTS events_by_value ON ${EVENTS} (v)`,
  ];
  for (const statement of statements) await untilDone(session, statement);
}

/** The nodes of a run give up on a request soon, and a machine that has just started them may be slower than that. */
async function untilDone(session: CqlSession, statement: string): Promise<void> {
  for (let attempt = 1; ; attempt++) {
    try {
      await session.execute(statement);
      return;
    } catch (error) {
      if (attempt === ATTEMPTS || !(error instanceof NotDone || error instanceof OutcomeOpen)) throw error;
    }
  }
}
