/** The masks of a statement's table, and to whom they apply. Plans are shared by all users, so that is asked at each execution. */

import { assert } from '../../../../base/assert.ts';
import type { AccessControl } from '../../../../cluster/access/access-control.ts';
import { CqlError, ErrorCode } from '../../errors.ts';
import type { Schema, Table } from '../../schema/model.ts';
import { type Maskers, maskerOf } from './masker.ts';

export class TableMasks {
  readonly maskers: Maskers;
  /** Whether one of them is a function of a user. */
  readonly callsFunctions: boolean;
  /** The key that encrypts paging states, which contain primary keys. Undefined when no column of those is masked. */
  readonly secret: Buffer | undefined;
  readonly #table: Table;
  readonly #compared: readonly string[];

  /** `compared`: the columns that the statement compares with values of the client's choice. */
  constructor(table: Table, schema: Schema, compared: readonly string[]) {
    const masked = table.columns.flatMap(({ name, mask }) => (mask === undefined ? [] : [{ name, mask }]));
    assert(masked[0] !== undefined, 'the table has a mask');
    this.maskers = new Map(masked.map(({ name, mask }) => [name, maskerOf(mask, table.keyspace, schema)]));
    this.callsFunctions = masked.some(({ mask }) => !mask.isBuiltIn);
    const ofKey = [...table.partitionKey, ...table.clustering].find(({ mask }) => mask !== undefined)?.mask;
    this.secret = ofKey && Buffer.from(ofKey.secret, 'hex');
    this.#table = table;
    this.#compared = masked.map(({ name }) => name).filter((name) => compared.includes(name));
  }

  /** Throws Unauthorized where the user could find out clear values by comparing them. */
  applyTo(user: string, access: Pick<AccessControl, 'isRequired' | 'isAllowed'>): boolean {
    const { keyspace, name, view } = this.#table;
    const resource = `data/${keyspace}/${view?.base ?? name}`;
    if (!access.isRequired || access.isAllowed(user, 'UNMASK', resource)) return false;
    if (this.#compared.length === 0 || access.isAllowed(user, 'SELECT_MASKED', resource)) return true;
    throw new CqlError(
      ErrorCode.unauthorized,
      `User ${user} has no UNMASK nor SELECT_MASKED permission on table ${keyspace}.${view?.base ?? name}, cannot query masked columns [${this.#compared.join(', ')}]`,
    );
  }
}
