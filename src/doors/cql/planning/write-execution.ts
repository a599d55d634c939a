/** One execution of writes: mutations of one tablet in one operation, conditions with their result, batches over several tablets. */

import { ClusterVersion, hasVersion } from '../../../cluster/cluster-version.ts';
import { CqlError, ErrorCode, invalidRequest, isChangedMeanwhile, isReadOnlyError } from '../errors.ts';
import { askLeaders } from '../routing/ask-leaders.ts';
import { Ending } from '../routing/row-context.ts';
import { RowOperation, type RowOwner, unknownOutcome } from '../routing/row-operation.ts';
import type { RowServices } from '../routing/row-services.ts';
import { bySection } from '../routing/sections/regroup.ts';
import {
  type BatchWritePart,
  type Conditions,
  LEADER_TIME,
  type RowCondition,
  type RowMutation,
  type RowWrite,
} from '../rows/commands.ts';
import { goesOverCollections } from '../rows/large-collections.ts';
import { Projection } from '../rows/projection.ts';
import { checkWrite } from '../rows/write.ts';
import type { Table } from '../schema/model.ts';
import type { ColumnSpec, ResultSink } from '../session/engine.ts';
import { Native } from '../types/data-type.ts';
import { checkListIndexes, listIndexesOf } from './list-indexes.ts';
import type { PlannedMutation } from './modification.ts';
import { lacksStamp } from './request-stamp.ts';
import { ResultWriter } from './result-writer.ts';
import { eachRow } from './row-cells.ts';

const TRUE = Buffer.from([1]);
const FALSE = Buffer.from([0]);

/** Writes without conditions, or with conditions on one partition. */
export class WriteExecution implements RowOwner {
  readonly #sink: ResultSink;
  readonly #conditions: Conditions | null;
  #left = 0;
  #error: CqlError | null = null;
  /** Some of it is done, or nobody knows. */
  #mayBeDone = false;
  #isCounter = false;
  #isLogged = false;
  #services: RowServices | undefined;

  constructor(sink: ResultSink, conditions: Conditions | null) {
    this.#sink = sink;
    this.#conditions = conditions;
  }

  start(services: RowServices, writes: readonly BatchWritePart[]): void {
    if (writes.length < 2) this.#submit(services, writes);
    else this.#afterChecks(services, writes, () => this.#submit(services, writes));
  }

  /** With one stamp in all tablets. */
  startBatch(services: RowServices, parts: readonly BatchWritePart[], isLogged: boolean): void {
    if (parts.length < 2) this.#submitBatch(services, parts, isLogged);
    else this.#afterChecks(services, parts, () => this.#submitBatch(services, parts, isLogged));
  }

  /** What cannot be done in one partition is not to leave the others half done. */
  #afterChecks(services: RowServices, parts: readonly BatchWritePart[], goOn: () => void): void {
    for (const { write } of parts) checkWrite(write);
    const indexes = listIndexesOf(parts);
    if (indexes.length === 0) goOn();
    else checkListIndexes(services, indexes, (error) => (error === null ? goOn() : this.#sink.error(error)));
  }

  #submit(services: RowServices, writes: readonly BatchWritePart[]): void {
    this.#services = services;
    this.#left += writes.length;
    if (writes.length > 1) this.#isCounter = writes[0]?.write.mutations[0]?.table.isCounter === true;
    for (const { write, slot } of writes) new RowOperation(services, write, slot, this).submit();
  }

  #submitBatch(services: RowServices, parts: readonly BatchWritePart[], isLogged: boolean): void {
    this.#services = services;
    this.#isLogged = isLogged;
    const start = (stamped: readonly BatchWritePart[]): void => {
      if (isLogged) this.#startLogged(services, stamped);
      else this.#submit(services, stamped);
    };
    if (parts.length === 1 || !parts.some(awaitsStamp)) {
      start(parts);
      return;
    }
    services.batchStamps.stamp(parts, { stamped: start, failed: (error) => this.#sink.error(error) });
  }

  /** All of them or none, eventually, also where they are of several tablets. */
  #startLogged(services: RowServices, writes: readonly { readonly write: RowWrite; readonly slot: number }[]): void {
    const [first] = writes;
    if (first === undefined || writes.length === 1) {
      this.#submit(services, writes);
      return;
    }
    this.#left += 1;
    const log = (): void => new RowOperation(services, { kind: 'batch', parts: writes }, first.slot, this).submit();
    // The first part is refused together with the batch's record.
    const doubtful = writes.slice(1).filter(({ write }) => goesOverCollections(write));
    if (doubtful.length === 0 || !hasVersion(services.router.view(), ClusterVersion.v0_7)) log();
    else askLeaders(services, 'trial', doubtful, (error) => (error === null ? log() : this.#sink.error(error)));
  }

  rowsDone(operation: RowOperation): void {
    if (operation.ending === Ending.regroup && this.#regroup(operation)) return;
    this.#error ??= operation.error;
    if (operation.ending === Ending.done || operation.ending === Ending.unknown) this.#mayBeDone = true;
    this.#left -= 1;
    if (this.#left > 0) return;
    if (this.#error !== null) this.#sink.error(this.#errorOfAll(this.#error));
    else if (this.#conditions === null || operation.result === null) this.#sink.done();
    else this.#tell(operation.result.applied, operation, this.#conditions);
  }

  /** What was one tablet's part of a batch becomes one for each half. False, with the operation's error set, when it is refused. */
  #regroup(operation: RowOperation): boolean {
    const { command } = operation;
    const services = this.#services as RowServices;
    const writes = command.kind === 'batch' ? command.parts.map(({ write }) => write) : [command as RowWrite];
    try {
      for (const write of writes) checkWrite(write);
    } catch (error) {
      if (!(error instanceof CqlError)) throw error;
      operation.error = error;
      return false;
    }
    this.#left -= 1;
    this.#submitBatch(
      services,
      writes.flatMap((write) => bySection(write, services.slots)),
      this.#isLogged,
    );
    return true;
  }

  /** Drivers repeat what had no effect, all of it. */
  #errorOfAll(error: CqlError): CqlError {
    const saysNothing =
      error.code === ErrorCode.unavailable ||
      error.code === ErrorCode.overloaded ||
      isChangedMeanwhile(error) ||
      isReadOnlyError(error);
    return saysNothing && this.#mayBeDone ? unknownOutcome(this.#isCounter ? 'COUNTER' : 'UNLOGGED_BATCH') : error;
  }

  #tell(applied: boolean, { result }: RowOperation, conditions: Conditions): void {
    const { table, projection } = conditions;
    const page = applied ? null : (result?.current ?? null);
    const shown = page === null || page.rowCount === 0 ? [] : projection.wanted.map(({ column }) => column);
    const columns: ColumnSpec[] = [
      appliedColumn(table),
      ...shown.map(({ name, type }) => ({ keyspace: table.keyspace, table: table.name, name, type })),
    ];
    const writer = new ResultWriter();
    if (page === null || shown.length === 0) writer.row([applied ? TRUE : FALSE]);
    else eachRow(page.bytes, page.rowCount, projection.wanted.length, (cells) => writer.row([FALSE, ...cells]));
    this.#sink.rows(columns, writer.rowCount, writer.take(), null);
  }
}

function awaitsStamp({ write }: BatchWritePart): boolean {
  return write.stamp === LEADER_TIME && write.mutations.some(lacksStamp);
}

function appliedColumn(table: Table): ColumnSpec {
  return { keyspace: table.keyspace, table: table.name, name: '[applied]', type: Native.boolean };
}

/** One statement's mutations as writes: each partition by itself, unless there are conditions. */
export function writesOf(
  planned: readonly PlannedMutation[],
  stamp?: RowWrite['stamp'],
): { write: RowWrite; slot: number }[] {
  return planned.map(({ mutation, place, conditions }) => ({
    write: { kind: 'write', mutations: [mutation], conditions, stamp },
    slot: place.slot,
  }));
}

/** The mutations of a batch, those of one tablet together, in the order in which they came. */
export function batchWrites(
  planned: readonly PlannedMutation[],
  tabletOf: (slot: number) => number,
  stamp?: RowWrite['stamp'],
): { write: RowWrite; slot: number }[] {
  const conditions = batchConditions(planned);
  const byTablet = new Map<number, { slot: number; mutations: RowMutation[] }>();
  for (const { mutation, place } of planned) {
    const tablet = tabletOf(place.slot);
    const known = byTablet.get(tablet);
    if (known === undefined) byTablet.set(tablet, { slot: place.slot, mutations: [mutation] });
    else known.mutations.push(mutation);
  }
  return [...byTablet.values()].map(({ slot, mutations }) => ({
    write: { kind: 'write', mutations, conditions, stamp },
    slot,
  }));
}

/** The conditions of all statements of a batch together: they are on one partition. */
export function batchConditions(planned: readonly PlannedMutation[]): Conditions | null {
  const conditions = conditionsOf(planned);
  if (conditions === null) return null;
  const { table, rows } = conditions;
  // Rows are told apart by their keys.
  const keys = [...table.partitionKey, ...table.clustering];
  const looked = planned.flatMap((one) => one.conditions?.projection.wanted.map(({ column }) => column) ?? []);
  const isExistence = rows.some(({ existence }) => existence !== null);
  const shown = isExistence ? table.columns : [...new Set([...keys, ...looked])];
  return { ...conditions, projection: Projection.ofColumns(shown) };
}

/** The conditions of one statement, or the first one's projection for all. */
export function conditionsOf(planned: readonly PlannedMutation[]): Conditions | null {
  // Nearly every statement: nothing is made for it.
  if (planned.length === 1) return planned[0]?.conditions ?? null;
  const conditions = planned.flatMap((one) => one.conditions ?? []);
  const [first] = conditions;
  if (first === undefined) return null;
  const partition = first.partition;
  if (planned.some(({ mutation }) => mutation.partition !== partition)) {
    throw invalidRequest('Batch with conditions cannot span multiple partitions');
  }
  if (planned.some(({ mutation }) => mutation.table !== first.table)) {
    throw invalidRequest('Batch with conditions cannot span multiple tables');
  }
  const rows = conditions.flatMap((condition) => condition.rows);
  refuseMixed(rows);
  return { ...first, rows };
}

/** About one row a batch asks one kind of thing: nothing is and is not there. */
function refuseMixed(rows: readonly RowCondition[]): void {
  const kinds = new Map<string | null, string>();
  for (const { clustering, existence } of rows) {
    const kind = existence === null ? 'IF' : existence === 'exists' ? 'IF EXISTS' : 'IF NOT EXISTS';
    const before = kinds.get(clustering) ?? kind;
    kinds.set(clustering, kind);
    if (before === kind) continue;
    throw invalidRequest(
      before === 'IF' || kind === 'IF'
        ? `Cannot mix IF conditions and ${before === 'IF' ? kind : before} for the same row`
        : 'Cannot mix IF EXISTS and IF NOT EXISTS conditions for the same row',
    );
  }
}
