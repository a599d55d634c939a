/** Whether the source shows its user the clear values of a masked table. A copy of masked ones would pass for the data. */
import { randomUUID } from 'node:crypto';
import { FolkmootError } from '../../base/errors.ts';
import { quoteName, quoteString } from '../../doors/cql/language/print-expression.ts';
import { Consistency } from '../../doors/cql/protocol/messages.ts';
import { OtherColumns, type RawConnection, Refusal } from './raw-connection.ts';
import type { CqlServer } from './server.ts';
import { readMasks } from './source-masks.ts';

type Sight = 'clear' | 'masked' | 'unknown';

/** How Cassandra refuses LIST where it checks no permissions, and so masks nothing. */
const NO_AUTHORIZATION = /anonymous|AllowAllAuthorizer/;

/** Throws for the first of `tables` whose values would be masked. */
export async function requireClearValues(
  source: CqlServer,
  keyspace: string,
  tables: readonly string[],
  print: (line: string) => void,
): Promise<void> {
  const masks = await readMasks(source, keyspace);
  for (const table of tables) {
    const column = masks.find((mask) => mask.table === table)?.column;
    if (column === undefined) continue;
    const qualified = `${quoteName(keyspace)}.${quoteName(table)}`;
    const isFolkmoot = await source.isFolkmoot();
    const sight = await source.run((connection) =>
      isFolkmoot
        ? sightByReading(connection, qualified, column)
        : sightByPermissions(connection, qualified, source.user),
    );
    const text = `${keyspace}.${table} has masked columns`;
    if (sight === 'unknown') print(`warning: ${text}, and the source does not tell whether its user has UNMASK`);
    if (sight !== 'masked') continue;
    throw new FolkmootError(
      'UNAUTHORIZED',
      `${text}, and ${source.name} would give this user masked values.`,
      `Name a user with the permission UNMASK in the URL, or run GRANT UNMASK ON TABLE ${qualified} TO this user.`,
    );
  }
}

/**
 * Our door describes the columns anew whenever it masks a result. That also tells of a user who has logged in by a certificate, whose
 * name is not known here. The text is unique, because the door does the same for a statement that is older than a change of the table.
 */
async function sightByReading(connection: RawConnection, table: string, column: string): Promise<Sight> {
  const text = `SELECT ${quoteName(column)} AS "${randomUUID()}" FROM ${table} LIMIT 1`;
  try {
    await connection.page(text, Consistency.ONE, 1, null);
    return 'clear';
  } catch (error) {
    if (error instanceof OtherColumns) return 'masked';
    throw error;
  }
}

/** Every user may list its own roles and permissions, inherited ones included. */
async function sightByPermissions(connection: RawConnection, table: string, user: string): Promise<Sight> {
  try {
    if ((await connection.rowsOf(`LIST UNMASK ON TABLE ${table} OF ${quoteString(user)}`)).length > 0) return 'clear';
    const roles = await connection.rowsOf(`LIST ROLES OF ${quoteString(user)}`);
    return roles.some(([, isSuperuser]) => isSuperuser?.[0] === 1) ? 'clear' : 'masked';
  } catch (error) {
    if (!(error instanceof Refusal)) throw error;
    return NO_AUTHORIZATION.test(error.message) ? 'clear' : 'unknown';
  }
}
