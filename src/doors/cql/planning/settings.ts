/** `UPDATE system_views.settings SET value = ... WHERE name = 'write_order'`: the one statement that changes a table of the system. */
import type { AccessControl } from '../../../cluster/access/access-control.ts';
import type { Catalog } from '../../../cluster/catalog/catalog.ts';
import type { Router } from '../../../cluster/view.ts';
import { CqlError, ErrorCode, invalidRequest } from '../errors.ts';
import type { Update } from '../language/ast.ts';
import type { DdlRequest } from '../schema/ddl.ts';
import type { Table } from '../schema/model.ts';
import { CQL_SECTION } from '../schema/records.ts';
import { WRITE_ORDER, WRITE_ORDERS } from '../schema/write-order.ts';
import type { ResultSink } from '../session/engine.ts';
import { Native } from '../types/data-type.ts';
import type { Evaluable, Evaluation } from '../types/value.ts';
import { schemaError } from './change-schema.ts';
import type { PrepareContext } from './prepare-context.ts';
import { Where } from './where/where.ts';

const USAGE = `Only ${WRITE_ORDER} can be changed, to 'timestamp' or 'arrival': UPDATE system_views.settings SET value = 'timestamp' WHERE name = '${WRITE_ORDER}'`;

export interface SettingOptions {
  readonly access: Pick<AccessControl, 'isRequired' | 'isSuperuser'>;
  readonly router: Pick<Router, 'view'>;
  readonly catalog: Catalog;
}

export function isSettingsTable({ keyspace, name }: Table): boolean {
  return keyspace === 'system_views' && name === 'settings';
}

export class SettingPlan {
  readonly #value: Evaluable;
  readonly #where: Where;

  constructor({ table: name, assignments, where, conditions, using }: Update, context: PrepareContext) {
    const table = context.table(name);
    const [assignment, ...others] = assignments;
    const isPlain = others.length === 0 && (conditions ?? using.timestamp ?? using.ttl) === undefined;
    if (!isPlain || assignment?.kind !== 'set' || assignment.column !== 'value') throw invalidRequest(USAGE);
    this.#value = context.valueFor(assignment.value, table, 'value', Native.text);
    this.#where = new Where(table, where, context, { kind: 'update', allowFiltering: false });
  }

  /** Throws `CqlError`, or tells the sink when every live node has the setting. */
  execute({ access, catalog }: SettingOptions, at: Evaluation, user: string, sink: ResultSink): void {
    if (access.isRequired && !access.isSuperuser(user))
      throw new CqlError(ErrorCode.unauthorized, 'Only superusers can change settings');
    const value = this.#value.evaluate(at);
    const order = WRITE_ORDERS.find((each) => Buffer.isBuffer(value) && each === value.toString());
    const names = this.#where.evaluate(at).partitions?.map(([name]) => name?.toString());
    if (order === undefined || names?.join() !== WRITE_ORDER) throw invalidRequest(USAGE);
    catalog.change(CQL_SECTION, { type: 'writeOrder', order } satisfies DdlRequest).then(
      () => sink.done(),
      (error: unknown) => sink.error(schemaError(error)),
    );
  }
}
