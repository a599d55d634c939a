/** Names of PostgreSQL's databases, and of what the nodes keep in them. */

const NAME_BYTES_MAX = 63;

/** Every group has these databases. While there are several, a suffix says whose is meant. */
export const GROUP_DATABASE = /^(postgres|template1)@([1-9]\d*)$/;

/** What the old copy of a database is called at the end of a move. */
export const LEAVING = 'folkmoot_moved_database';

/** The event trigger in each database. The names of its functions in pg_catalog begin so too. */
export const SUBSCRIPTION_GUARD = 'folkmoot_synchronous_subscriptions';

/** The function in pg_catalog of the database `postgres` that reads pg_stat_statements (statement-costs.ts). */
export const STATEMENT_COSTS = 'folkmoot_statement_costs';

/** As PostgreSQL cuts a name that is too long: between characters. */
export function truncatedName(name: string): string {
  const { read } = new TextEncoder().encodeInto(name, new Uint8Array(NAME_BYTES_MAX));
  return name.slice(0, read);
}
