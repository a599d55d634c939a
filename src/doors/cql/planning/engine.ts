/** Statements from text to result: the part of the door that connections talk to. */

import { randomBytes, randomUUID } from 'node:crypto';
import { AssertionError } from '../../../base/assert.ts';
import type { Clock } from '../../../base/clock.ts';
import type { Logger } from '../../../base/log.ts';
import type { AccessControl } from '../../../cluster/access/access-control.ts';
import type { Catalog } from '../../../cluster/catalog/catalog.ts';
import { ClusterVersion, hasVersion } from '../../../cluster/cluster-version.ts';
import type { Router } from '../../../cluster/view.ts';
import type { PhaseWatch } from '../../common/phase-watch.ts';
import { defectError } from '../defect.ts';
import { CqlError, ErrorCode, invalidRequest, readOnlyError } from '../errors.ts';
import type { Batch, Constant, Describe, Select, Statement as Syntax } from '../language/ast.ts';
import { parse } from '../language/parse.ts';
import type { Shape } from '../language/shape.ts';
import { CqlSyntaxError } from '../language/syntax-error.ts';
import { type BatchRequest, Consistency, type QueryOptions } from '../protocol/messages.ts';
import { PagedRead } from '../routing/paged-read.ts';
import type { RowServices } from '../routing/row-services.ts';
import type { RowRead, RowWrite, Stamp } from '../rows/commands.ts';
import { DESCRIPTION_TABLE, describe } from '../schema/describe.ts';
import type { SchemaRegistry } from '../schema/schema-registry.ts';
import type { SystemContext } from '../schema/system/context.ts';
import { isEstimateTable } from '../schema/system/estimate-tables.ts';
import { columnsOfRelation } from '../schema/view-filter.ts';
import { writeOrderOf } from '../schema/write-order.ts';
import type { ColumnSpec, Requester, ResultSink, Statement, StatementEngine } from '../session/engine.ts';
import { withoutValues } from '../session/without-values.ts';
import type { FunctionEnvironment } from '../types/function.ts';
import { timeUuidOf } from '../types/time-uuid.ts';
import type { Evaluation, Value } from '../types/value.ts';
import { checkAccess } from './authorization.ts';
import { changeSchema } from './change-schema.ts';
import { LiteralSlots } from './literal-slots.ts';
import { decryptState, encryptingStates, maskingConditions } from './masking/masked-results.ts';
import { TableMasks } from './masking/table-masks.ts';
import { type ModificationPlan, type PlannedMutation, planModification } from './modification.ts';
import type { PageSource } from './page-source.ts';
import { planBytes } from './plan-bytes.ts';
import { PrepareContext } from './prepare-context.ts';
import { requestStamp } from './request-stamp.ts';
import { ResultWriter } from './result-writer.ts';
import { executeRoleStatement, isRoleStatement } from './roles.ts';
import { sandbox } from './routines/sandbox.ts';
import { RowSelect } from './row-select.ts';
import { SelectExecution } from './select-execution.ts';
import { SelectPlan } from './select-plan.ts';
import { isSettingsTable, SettingPlan } from './settings.ts';
import type { SizeEstimates } from './size-estimates.ts';
import { readSystem } from './system-select.ts';
import { batchConditions, batchWrites, conditionsOf, WriteExecution, writesOf } from './write-execution.ts';

export interface EngineOptions {
  readonly router: Router;
  readonly access: AccessControl;
  readonly catalog: Catalog;
  readonly phase: PhaseWatch;
  readonly schema: SchemaRegistry;
  readonly rows: RowServices;
  readonly estimates: SizeEstimates;
  readonly clock: Clock;
  readonly logger: Logger;
  /** What system tables are computed from, as seen by who asks. */
  readonly system: (requester: Requester) => SystemContext;
}

interface Query {
  readonly select: SelectPlan;
  readonly callsFunctions: boolean;
}

/** The second plan of a SELECT on a table with masks, for users without UNMASK. */
interface MaskedQuery extends Query {
  readonly masks: TableMasks;
}

type Plan =
  | ({ readonly kind: 'select'; readonly masked: MaskedQuery | null } & Query)
  | { readonly kind: 'modification'; readonly modification: ModificationPlan }
  | { readonly kind: 'batch'; readonly type: Batch['type']; readonly modifications: readonly ModificationPlan[] }
  | { readonly kind: 'setting'; readonly setting: SettingPlan }
  | { readonly kind: 'other' };

/** A statement with its plan. */
interface Planned extends Statement {
  readonly syntax: Syntax;
  readonly plan: Plan;
  /** As in `PrepareContext`. */
  readonly called: readonly string[];
  /** It runs functions of users, which may be those of masks. */
  readonly needsSandbox: boolean;
  readonly keyspace: string | null;
  readonly slots: LiteralSlots | undefined;
  /** What the text has for those. */
  readonly literals: readonly Value[] | undefined;
}

/** What a standby carries out. */
const READING_KINDS = new Set<Syntax['kind']>([
  'select',
  'use',
  'describe',
  'listRoles',
  'listUsers',
  'listPermissions',
]);

export class Engine implements StatementEngine {
  readonly #options: EngineOptions;
  readonly #environment: ClockEnvironment;

  constructor(options: EngineOptions) {
    this.#options = options;
    this.#environment = new ClockEnvironment(options.clock);
  }

  get version(): number {
    return this.#options.schema.schema.version;
  }

  prepare(text: string, keyspace: string | null, shape?: Shape): Planned {
    try {
      return this.#prepare(text, keyspace, shape);
    } catch (error) {
      throw error instanceof CqlSyntaxError ? error : this.#errorOf(error, text);
    }
  }

  prepareLike(model: Statement, text: string, shape: Shape): Planned | undefined {
    try {
      const literals = (model as Planned).slots?.valuesOf(shape.literals);
      return literals && { ...(model as Planned), text, literals };
    } catch (error) {
      if (error instanceof AssertionError) throw error;
      // Planning words the error, which may be another one within a collection.
      return undefined;
    }
  }

  #prepare(text: string, keyspace: string | null, shape: Shape | undefined): Planned {
    const constants = new Map<number, Constant>();
    const { statement, markers, tokenCount } = parse(text, shape && constants);
    if (statement.kind === 'createView' && markers.length > 0)
      throw invalidRequest('Bind variables are not allowed in CREATE MATERIALIZED VIEW statements');
    const slots = shape && new LiteralSlots(shape, constants, markers.length);
    const context = new PrepareContext(this.#options.schema.schema, keyspace, markers, slots);
    const plan = planOf(statement, context);
    return {
      text,
      variables: context.variables(),
      partitionKey: partitionMarkers(plan),
      result: plan.kind === 'select' ? plan.select.selection.columns : null,
      kept_bytes: planBytes({
        text,
        tokenCount: tokenCount - markers.length,
        masks: plan.kind === 'select' ? plan.masked?.masks : undefined,
        slotCount: shape?.literals.length ?? 0,
        selects: plan.kind === 'select' ? [plan.select, ...(plan.masked ? [plan.masked.select] : [])] : [],
        modifications: modificationsOf(plan),
        syntax: statement,
      }),
      syntax: statement,
      called: [...context.called],
      needsSandbox: context.called.size > 0 || masksCallFunctions(plan),
      plan,
      keyspace,
      slots,
      literals: shape && slots?.valuesOf(shape.literals),
    };
  }

  execute(statement: Statement, options: QueryOptions, requester: Requester, sink: ResultSink): void {
    if (lacksSandbox(statement)) {
      this.#withSandbox(sink, this.execute.bind(this, statement, options, requester, sink));
      return;
    }
    try {
      this.#execute(statement as Planned, options, requester, sink);
    } catch (error) {
      sink.error(this.#errorOf(error, (statement as Planned).text));
    }
  }

  executeBatch(statements: readonly Statement[], batch: BatchRequest, requester: Requester, sink: ResultSink): void {
    if (statements.some(lacksSandbox)) {
      this.#withSandbox(sink, this.executeBatch.bind(this, statements, batch, requester, sink));
      return;
    }
    try {
      checkTime(batch);
      const parts = (statements as readonly Planned[]).map((statement, i) => {
        if (statement.plan.kind !== 'modification')
          throw invalidRequest('Invalid statement in batch: only UPDATE, INSERT and DELETE statements are allowed.');
        const values = batch.entries[i]?.values ?? [];
        checkCount(statement, values.length);
        this.#checkAccess(statement, requester);
        return { modification: statement.plan.modification, at: this.#evaluation(statement, values) };
      });
      checkWriteConsistency(batch, parts);
      this.#write(batch.type, parts, batch.timestamp, this.#batchSink(parts, requester, sink));
    } catch (error) {
      sink.error(this.#errorOf(error, 'BATCH'));
    }
  }

  /**
   * A plan belongs to one statement, so a defect that shows in it harms nobody else: the client is told, and the node goes on, for the
   * next node would meet the same statement next. Broken rules of what is shared are assertions, and end the node as everywhere.
   */
  #errorOf(error: unknown, text: string): CqlError {
    if (error instanceof CqlError) return error;
    if (error instanceof AssertionError) throw error;
    // Without its texts, which may be passwords.
    const statement = text.slice(0, 1_000).replaceAll(/'[^']*('|$)|\$\$.*/gs, '...');
    return defectError(this.#options.logger, error, { statement });
  }

  readonly #errorOfSelect = (error: unknown): CqlError => this.#errorOf(error, 'SELECT');

  #execute(statement: Planned, options: QueryOptions, requester: Requester, sink: ResultSink): void {
    const { plan } = statement;
    this.#checkAccess(statement, requester);
    checkTime(options);
    const values = valuesOf(statement, options);
    const at = this.#evaluation(statement, values);
    switch (plan.kind) {
      case 'select':
        checkReadConsistency(options.consistency);
        if (plan.masked?.masks.applyTo(requester.user, this.#options.access))
          this.#selectMasked(plan.masked, at, options, requester, sink);
        else this.#select(plan, at, options, requester, sink);
        return;
      case 'modification':
        checkWriteConsistency(options, [plan]);
        this.#modify(plan.modification, at, options.timestamp, this.#writeSink(plan.modification, requester, sink));
        return;
      case 'batch': {
        const parts = plan.modifications.map((modification) => ({ modification, at }));
        checkWriteConsistency(options, parts);
        this.#write(plan.type, parts, options.timestamp, this.#batchSink(parts, requester, sink));
        return;
      }
      case 'setting':
        plan.setting.execute(this.#options, at, requester.user, sink);
        return;
      case 'other':
        this.#other(statement, requester, sink);
    }
  }

  #withSandbox(sink: ResultSink, then: () => void): void {
    sandbox
      .load()
      .then(then, (error: unknown) => sink.error(this.#errorOf(error, 'loading the interpreter of functions')));
  }

  #checkAccess({ syntax, keyspace, called }: Planned, requester: Requester): void {
    const { access, schema, phase } = this.#options;
    checkAccess(access, requester, syntax, keyspace, schema.schema, called);
    if (phase.isReadOnly && !READING_KINDS.has(syntax.kind)) throw readOnlyError();
  }

  /** The sink for a write, which masks what a failed condition shows. Throws Unauthorized. */
  #writeSink({ conditions }: ModificationPlan, { user }: Requester, sink: ResultSink): ResultSink {
    const masks = conditions?.masks;
    if (!masks?.applyTo(user, this.#options.access)) return sink;
    return maskingConditions(sink, masks, this.#environment, this.#errorOfSelect);
  }

  /** Every statement is checked. Conditions are all on one table, so the masks of any of them will do. */
  #batchSink(parts: readonly { modification: ModificationPlan }[], requester: Requester, sink: ResultSink): ResultSink {
    let chosen = sink;
    for (const { modification } of parts)
      if (modification.conditions !== null) chosen = this.#writeSink(modification, requester, sink);
    return chosen;
  }

  #selectMasked(
    query: MaskedQuery,
    at: Evaluation,
    options: QueryOptions,
    requester: Requester,
    sink: ResultSink,
  ): void {
    const { secret } = query.masks;
    if (secret === undefined) {
      this.#select(query, at, options, requester, sink);
      return;
    }
    const pagingState = options.pagingState && decryptState(options.pagingState, secret);
    this.#select(query, at, { ...options, pagingState }, requester, encryptingStates(sink, secret));
  }

  #select(plan: Query, at: Evaluation, options: QueryOptions, requester: Requester, sink: ResultSink): void {
    const { warning, isOneRow } = plan.select;
    if (warning !== undefined) sink.warn(warning);
    // A page of one row is full, and has another one behind it.
    const isPaged = !isOneRow || options.pageSize === 1 || options.pagingState !== null;
    if (isPaged) this.#selectPage(plan, at, options, requester, sink);
    else new RowSelect(plan.select, sink).start(this.#options.rows, at);
  }

  #selectPage(
    { select: plan, callsFunctions }: Query,
    at: Evaluation,
    { pageSize: asked, pagingState }: QueryOptions,
    requester: Requester,
    sink: ResultSink,
  ): void {
    const { rows, router, system, clock } = this.#options;
    const source: PageSource = plan.table.isSystem
      ? (reads, from, limit, owner) => owner.pageDone(readSystem(reads, from, limit, system(requester)))
      : (reads, from, limit, owner) => new PagedRead(rows, reads, from, limit, owner).start();
    const view = router.view();
    const execution = new SelectExecution(
      source,
      plan,
      at,
      {
        pageSize: asked,
        pagingState,
        key: view.clusterId,
        pagesMerged: hasVersion(view, ClusterVersion.v0_7),
        clock,
        callsFunctions,
        errorOf: this.#errorOfSelect,
      },
      sink,
    );
    if (isEstimateTable(plan.table)) this.#withEstimates(plan.reads(at), execution, sink);
    else execution.start();
  }

  #withEstimates(reads: readonly RowRead[], execution: SelectExecution, sink: ResultSink): void {
    const { estimates, schema } = this.#options;
    estimates
      .refresh(reads, schema.schema)
      .then(() => execution.start())
      .catch((error: unknown) => sink.error(this.#errorOf(error, 'estimating sizes')));
  }

  #modify(plan: ModificationPlan, at: Evaluation, timestamp: Stamp | null, sink: ResultSink): void {
    const planned = plan.mutations(at);
    if (planned.length === 0) {
      sink.done();
      return;
    }
    const writes = writesOf(planned, this.#stampOf(planned, timestamp));
    new WriteExecution(sink, conditionsOf(planned)).start(this.#options.rows, writes);
  }

  #stampOf(planned: readonly PlannedMutation[], timestamp: Stamp | null): RowWrite['stamp'] {
    const { catalog, router, clock } = this.#options;
    const latest_ms = this.#environment.now_ms + (clock.doubt_ms ?? 0);
    return requestStamp(writeOrderOf(catalog, router.view()), planned, timestamp, latest_ms);
  }

  #write(
    type: Batch['type'],
    parts: readonly { modification: ModificationPlan; at: Evaluation }[],
    timestamp: Stamp | null,
    sink: ResultSink,
  ): void {
    for (const { modification } of parts) {
      const { isCounter } = modification.table;
      if (isCounter && type === 'logged') throw invalidRequest('Cannot include a counter statement in a logged batch');
      if (isCounter !== (type === 'counter') && type === 'counter')
        throw invalidRequest('Cannot include non-counter statement in a counter batch');
    }
    if (
      parts.some(({ modification }) => modification.table.isCounter) &&
      parts.some(({ modification }) => !modification.table.isCounter)
    ) {
      throw invalidRequest('Counter and non-counter mutations cannot exist in the same batch');
    }
    const planned = parts.flatMap(({ modification, at }) => modification.mutations(at));
    if (planned.length === 0) {
      sink.done();
      return;
    }
    const { slots } = this.#options.rows;
    const writes = batchWrites(planned, (slot) => slots.firstSlot(slot), this.#stampOf(planned, timestamp));
    new WriteExecution(sink, batchConditions(planned)).startBatch(this.#options.rows, writes, type === 'logged');
  }

  #other(statement: Planned, requester: Requester, sink: ResultSink): void {
    const { syntax, text, keyspace } = statement;
    if (syntax.kind === 'use') {
      if (!this.#options.schema.schema.keyspaces.has(syntax.keyspace))
        throw invalidRequest(`Keyspace '${syntax.keyspace}' does not exist`);
      sink.keyspace(syntax.keyspace);
    } else if (syntax.kind === 'describe') this.#describe(syntax, requester, keyspace, sink);
    else {
      const { access, schema } = this.#options;
      const { user, remote: from } = requester;
      access.audit?.record({ event: 'statement', door: 'cql', user, from, text: withoutValues(text) });
      if (isRoleStatement(syntax))
        executeRoleStatement(syntax, { access, schema: schema.schema }, requester, keyspace, sink);
      else changeSchema(this.#options, { syntax, text, keyspace }, user, sink);
    }
  }

  #describe(syntax: Describe, requester: Requester, keyspace: string | null, sink: ResultSink): void {
    const { view, schema, clusterName } = this.#options.system(requester);
    const { columns, rows } = describe(syntax, { schema, keyspace: keyspace ?? undefined, clusterName, view });
    const writer = new ResultWriter();
    for (const row of rows) writer.row(row);
    const specs: ColumnSpec[] = columns.map(({ name, type }) => ({ ...DESCRIPTION_TABLE, name, type }));
    sink.rows(specs, writer.rowCount, writer.take(), null);
  }

  #evaluation({ literals }: Planned, values: readonly Value[]): Evaluation {
    const bound = literals === undefined ? values : values.concat(literals);
    return { bound, environment: this.#environment.begin() };
  }
}

function lacksSandbox(statement: Statement): boolean {
  return (statement as Planned).needsSandbox && !sandbox.isLoaded;
}

function planOf(statement: Syntax, context: PrepareContext): Plan {
  if (statement.kind === 'update' && isSettingsTable(context.table(statement.table)))
    return { kind: 'setting', setting: new SettingPlan(statement, context) };
  switch (statement.kind) {
    case 'select':
      return planSelect(statement, context);
    case 'insert':
    case 'insertJson':
    case 'update':
    case 'delete':
      return { kind: 'modification', modification: planModification(statement, context) };
    case 'batch': {
      checkBatch(statement);
      const modifications = statement.statements.map((own) => {
        if (own.using.timestamp !== undefined && statement.using.timestamp !== undefined) {
          throw invalidRequest('Timestamp must be set either on BATCH or individual statements');
        }
        return planModification(
          { ...own, using: { ...own.using, timestamp: own.using.timestamp ?? statement.using.timestamp } },
          context,
        );
      });
      return { kind: 'batch', type: statement.type, modifications };
    }
    default:
      return { kind: 'other' };
  }
}

function planSelect(statement: Select, context: PrepareContext): Plan {
  const select = new SelectPlan(statement, context);
  const callsFunctions = context.called.size > 0;
  const { table, search, buckets } = select;
  if (!table.hasMasks) return { kind: 'select', select, callsFunctions, masked: null };
  // The vector of ANN OF and the start of floor() probe a column as WHERE does.
  const probed = [search, buckets].flatMap((each) => each?.column.name ?? []);
  const masks = new TableMasks(table, context.schema, [...statement.where.flatMap(columnsOfRelation), ...probed]);
  const masked = {
    masks,
    select: new SelectPlan(statement, context, masks.maskers),
    callsFunctions: callsFunctions || masks.callsFunctions,
  };
  return { kind: 'select', select, callsFunctions, masked };
}

function masksCallFunctions(plan: Plan): boolean {
  if (plan.kind === 'select') return plan.masked?.callsFunctions === true;
  return modificationsOf(plan).some(({ conditions }) => conditions?.masks?.callsFunctions);
}

function modificationsOf(plan: Plan): readonly ModificationPlan[] {
  return plan.kind === 'batch' ? plan.modifications : plan.kind === 'modification' ? [plan.modification] : [];
}

function checkBatch({ using, type, statements }: Batch): void {
  if (using.ttl !== undefined) throw invalidRequest('Global TTL on the BATCH statement is not supported.');
  if (using.timestamp === undefined) return;
  if (type === 'counter') throw invalidRequest('Cannot provide custom timestamp for counter BATCH');
  if (statements.some(({ conditions }) => conditions !== undefined))
    throw invalidRequest('Cannot provide custom timestamp for conditional BATCH');
}

/** The last of a batch whose statements are all of one table, as Cassandra has it; else nobody knows where it goes. */
function routedModification(modifications: readonly ModificationPlan[]): ModificationPlan | undefined {
  const last = modifications.at(-1);
  return modifications.every(({ table }) => table === last?.table) ? last : undefined;
}

/** Which markers are the columns of the partition key, for drivers that route by it. */
function partitionMarkers(plan: Plan): number[] {
  const source =
    plan.kind === 'select'
      ? plan.select.where
      : plan.kind === 'modification'
        ? plan.modification
        : plan.kind === 'batch'
          ? routedModification(plan.modifications)
          : undefined;
  if (source === undefined) return [];
  const markers: number[] = [];
  for (const column of source.table.partitionKey) {
    const value = source.partitionValue(column);
    if (value === undefined || !('index' in value)) return [];
    markers.push(value.index as number);
  }
  return markers;
}

function valuesOf(statement: Planned, { values, names }: QueryOptions): readonly Value[] {
  if (names === null) {
    checkCount(statement, values.length);
    return values;
  }
  return statement.variables.map(({ name }) => {
    const at = names.indexOf(name);
    if (at < 0) throw invalidRequest(`Missing value for bind variable ${name}`);
    return values[at] as Value;
  });
}

function checkCount({ variables }: Statement, count: number): void {
  if (count === variables.length) return;
  // No values at all are those of a statement that was not prepared.
  if (count === 0) throw invalidRequest('Invalid amount of bind variables');
  throw invalidRequest(`there were ${variables.length} markers(?) in CQL but ${count} bound variables`);
}

function checkReadConsistency(consistency: number): void {
  if (consistency === Consistency.ANY) throw invalidRequest('ANY ConsistencyLevel is only supported for writes');
  if (consistency === Consistency.EACH_QUORUM) return;
  checkKnown(consistency);
}

function checkWriteConsistency(
  { consistency, serialConsistency }: Pick<QueryOptions, 'consistency' | 'serialConsistency'>,
  parts: readonly { readonly modification: ModificationPlan }[],
): void {
  const isConditional = parts.some(({ modification }) => modification.conditions !== null);
  if (isSerial(consistency)) {
    throw invalidRequest(
      isConditional
        ? `${consistency === Consistency.SERIAL ? '' : 'LOCAL_'}SERIAL is not supported as conditional update commit consistency. Use ANY if you mean "make sure it is accepted but I don't care how many replicas commit it for non-SERIAL reads"`
        : 'You must use conditional updates for serializable writes',
    );
  }
  checkKnown(consistency);
  if (isConditional && !isSerial(serialConsistency)) {
    throw invalidRequest('Invalid consistency for conditional update. Must be one of SERIAL or LOCAL_SERIAL');
  }
}

function isSerial(consistency: number): boolean {
  return consistency === Consistency.SERIAL || consistency === Consistency.LOCAL_SERIAL;
}

/** What has expired is removed for good by the tablets' own clock, so that no statement can be carried out at another time. */
function checkTime({ nowInSeconds }: Pick<QueryOptions, 'nowInSeconds'>): void {
  if (nowInSeconds !== null) throw invalidRequest('now_in_seconds is not supported: the time is that of the server');
}

function checkKnown(consistency: number): void {
  if (consistency > Consistency.LOCAL_ONE)
    throw new CqlError(ErrorCode.protocolError, `Unknown code ${consistency} for a consistency level`);
}

/** Time and uuids of functions: one moment for each execution, and uuids in the order in which they are made. */
class ClockEnvironment implements FunctionEnvironment {
  readonly #clock: Clock;
  readonly #rest = randomBytes(8);
  #lastTicks = 0n;
  now_ms = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
    // A uuid whose node is no address of a network card says so in its first bit (RFC 9562, section 6.10).
    this.#rest[0] = ((this.#rest[0] as number) & 0x3f) | 0x80;
    this.#rest[2] = (this.#rest[2] as number) | 1;
  }

  begin(): this {
    this.now_ms = Math.floor(this.#clock.wall_ms());
    return this;
  }

  timeUuid(): Buffer {
    const ticks = BigInt(this.now_ms) * 10_000n;
    this.#lastTicks = ticks > this.#lastTicks ? ticks : this.#lastTicks + 1n;
    return timeUuidOf(this.#lastTicks, this.#rest);
  }

  randomUuid(): Buffer {
    return Buffer.from(randomUUID().replaceAll('-', ''), 'hex');
  }
}
