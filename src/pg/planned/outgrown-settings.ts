/**
 * Pending settings that are too low for what the group holds. `pg set` tries a setting on an empty database, which starts with them.
 * The real one does not start, or only without its logical slots.
 */
import type { Obstacle } from '../../base/obstacles.ts';
import type { Ask } from '../group/ask-server.ts';

interface Need {
  /** In SQL: the name of the setting, and how many things its `value` has room for. */
  readonly setting: string;
  readonly room: string;
  readonly things: string;
  /** They are the rows of this. */
  readonly from: string;
}

const VERSION = "current_setting('server_version_num')::int";
const AS_LIMIT = 'value::float8';

const NEEDS: readonly Need[] = [
  {
    setting: "'max_replication_slots'",
    room: AS_LIMIT,
    things: 'replication slots',
    from: 'pg_replication_slots WHERE NOT temporary',
  },
  {
    setting: `CASE WHEN ${VERSION} < 180000 THEN 'max_replication_slots' ELSE 'max_active_replication_origins' END`,
    room: AS_LIMIT,
    things: 'replication origins of subscriptions',
    from: 'pg_replication_origin_status',
  },
  {
    setting: "'max_prepared_transactions'",
    room: AS_LIMIT,
    things: 'prepared transactions',
    from: 'pg_prepared_xacts',
  },
  {
    // From version 19 on, a logical slot raises the level by itself.
    setting: "'wal_level'",
    room: `CASE WHEN lower(value) = 'logical' OR ${VERSION} >= 190000 THEN 'infinity'::float8 ELSE 0 END`,
    things: 'logical replication slots',
    from: "pg_replication_slots WHERE slot_type = 'logical' AND NOT temporary",
  },
];

/** A promoted server may still have the required.conf of its time as a standby. */
const WANTED = `SELECT name, coalesce((SELECT setting FROM pg_file_settings line
    WHERE lower(line.name) = s.name AND sourcefile !~ '/required[.]conf$' ORDER BY seqno DESC LIMIT 1), boot_val) AS value
  FROM pg_settings s`;

const OUTGROWN = NEEDS.map(
  ({ setting, room, things, from }) => `SELECT name, value, '${things}', used
    FROM (${WANTED} WHERE name = ${setting} OFFSET 0) wanted, (SELECT count(*) AS used FROM ${from}) held WHERE used > ${room}`,
).join(' UNION ALL ');

/** `ask`: the primary, once it has been given the settings. Rejects when it does not answer. */
export async function outgrownSettings(ask: Ask): Promise<Obstacle[]> {
  return (await ask(OUTGROWN)).map(([name, value, things, used]) => ({
    problem: `${name} = ${value} is too low for the ${things}, of which there are ${used}`,
    cure: `Raise ${name} with folkmoot pg set, or remove ${things}.`,
    isBlocking: true,
    resistsForce: true,
  }));
}
