/** What all row operations of a node share. */

import type { Clock } from '../../../base/clock.ts';
import type { Logger } from '../../../base/log.ts';
import { ClusterVersion, hasVersion } from '../../../cluster/cluster-version.ts';
import type { NodeId, Router } from '../../../cluster/view.ts';
import { OldKeyGate } from '../../../migrations/cql/old-key-gate.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import { defectError } from '../defect.ts';
import { type CqlError, changedMeanwhile } from '../errors.ts';
import { CodecError } from '../rows/byte-codec.ts';
import { decodeCommand, encodeCommand } from '../rows/command-codec.ts';
import {
  type BatchPart,
  type BatchWritePart,
  type RowCommand,
  type RowMutation,
  type RowRead,
  type RowWrite,
  tablesOf,
} from '../rows/commands.ts';
import { StampCeilings } from '../rows/stamp-ceilings.ts';
import { decodeSurviving } from '../rows/surviving-write.ts';
import { schemaVersionKey } from '../rows/tablet-keys.ts';
import { BatchDriver } from './batch-driver.ts';
import { BatchStamps } from './batch-stamps.ts';
import { Deferrals } from './deferrals.ts';
import { Forwarder } from './forward.ts';
import { HotPartitions } from './hot-partitions.ts';
import { PartitionQueues } from './partition-queues.ts';
import type { BatchDone, ForwardableOperation, LoggedBatch, RowContext } from './row-context.ts';
import { SectionDivision } from './sections/division.ts';
import { type SchemaSource, TablesBySpace } from './tables.ts';
import { type Section, TabletSlots } from './tablet-slots.ts';
import { ViewCourier } from './views/courier.ts';

export interface RowServicesOptions {
  readonly router: Router;
  readonly clock: Clock;
  /** How long an operation that has had no effect is tried again. */
  readonly deadline_ms: number;
  readonly schema: SchemaSource;
  readonly logger: Logger;
}

/** The schema version that a tablet asks for, as it was read in a term of its leader here. */
interface Required {
  term: number;
  version: number;
}

export class RowServices implements RowContext {
  readonly router: Router;
  readonly clock: Clock;
  readonly deadline_ms: number;
  readonly slots: TabletSlots;
  readonly tables: TablesBySpace;
  readonly ceilings: StampCeilings;
  readonly batches: BatchDriver;
  readonly batchStamps = new BatchStamps(this);
  readonly oldKeys: OldKeyGate;
  readonly views: ViewCourier;
  readonly hotPartitions: HotPartitions;
  readonly divisions = new Map<number, SectionDivision>();
  readonly deferrals: Deferrals;
  readonly partitionQueues = new PartitionQueues();
  supersededWrites = 0;
  /** Set by the background. */
  wake: RowContext['wake'] = () => undefined;
  readonly #forwarder: Forwarder;
  readonly #logger: Logger;
  readonly #required = new Map<number, Required>();

  constructor({ router, clock, deadline_ms, schema, logger }: RowServicesOptions) {
    this.router = router;
    this.clock = clock;
    this.deadline_ms = deadline_ms;
    this.slots = new TabletSlots(router);
    this.tables = new TablesBySpace(schema);
    this.ceilings = new StampCeilings({ tables: this.tables, slots: this.slots });
    this.oldKeys = new OldKeyGate(this.tables, this.slots);
    this.deferrals = new Deferrals(this.tables);
    this.batches = new BatchDriver(this);
    this.views = new ViewCourier(this);
    this.hotPartitions = new HotPartitions(clock);
    this.#forwarder = new Forwarder(this);
    this.#logger = logger;
  }

  get viewsTakeRanges(): boolean {
    return hasVersion(this.router.view(), ClusterVersion.v0_7);
  }

  /** Begins to answer commands of other nodes. */
  serve(): void {
    this.#forwarder.serve();
    this.router.serveDivisions?.({ divide: (_tablet, at) => this.#divide(at) });
  }

  #divide(at: number): SectionDivision {
    const section = this.slots.sectionOf(at) as Section;
    const division = new SectionDivision(this, section, at, () => {
      this.divisions.delete(section.slotFirst);
      this.wake(section.slotFirst);
    });
    this.divisions.set(section.slotFirst, division);
    return division;
  }

  forward(operation: ForwardableOperation, node: NodeId): void {
    this.#forwarder.forward(operation, node);
  }

  startBatch(batch: LoggedBatch, parts: readonly BatchWritePart[], done: BatchDone): void {
    this.batches.start(batch, parts, done);
  }

  /**
   * Whether this node has applied the schema that the tablet's rows are kept by. A leader that lags behind would write rows without
   * entries in an index that is being built, or to a table whose rows have been removed already.
   */
  isSchemaCurrent(transaction: Transaction, slotFirst: number): boolean {
    const known = this.#required.get(slotFirst);
    if (known !== undefined && known.term === transaction.term) return known.version <= this.tables.version;
    const stored = transaction.get(schemaVersionKey(slotFirst));
    const version = stored === undefined ? 0 : stored.readUIntBE(0, 6);
    this.#required.set(slotFirst, { term: transaction.term, version });
    return version <= this.tables.version;
  }

  /** From here on leaders of the tablet must have applied what this node has. */
  requireSchema(transaction: Transaction, slotFirst: number): void {
    const version = this.tables.changedVersion;
    // What was asked for before may have been refused after it was evaluated: only the tablet knows.
    const stored = transaction.get(schemaVersionKey(slotFirst));
    if (stored !== undefined && stored.readUIntBE(0, 6) >= version) return;
    const bytes = Buffer.allocUnsafe(6);
    bytes.writeUIntBE(version, 0, 6);
    transaction.put(schemaVersionKey(slotFirst), bytes);
    this.#required.set(slotFirst, { term: transaction.term, version });
  }

  /**
   * A command may be carried out long after it was planned. Its tables are taken anew then: a write would leave out an index that has come
   * meanwhile, and a read would use one that is being removed.
   */
  renewed<Command extends RowRead | RowWrite>(command: Command): Command {
    if (this.#isCurrent(command)) return command;
    if (command.kind === 'read' && this.tables.isDisplaced(command.table)) throw changedMeanwhile();
    const planned = command.kind === 'read' ? [command.table] : command.mutations.map(({ table }) => table);
    if (planned.some(({ space, spelling }) => spelling !== this.tables.tableOfSpace(space)?.spelling))
      throw changedMeanwhile();
    try {
      return decodeCommand(encodeCommand(command), this.tables) as Command;
    } catch (error) {
      if (!(error instanceof CodecError)) throw error;
      throw changedMeanwhile();
    }
  }

  surviving(part: BatchPart): BatchPart {
    return this.#isCurrent(part.write) ? part : (decodeSurviving(encodeCommand(part), this.tables) as BatchPart);
  }

  #isCurrent(command: RowRead | RowWrite): boolean {
    const { tables } = this;
    if (command.kind === 'read') return tables.tableOfSpace(command.table.space) === command.table;
    const { mutations, conditions } = command;
    for (let i = 0; i < mutations.length; i += 1) {
      const { table } = mutations[i] as RowMutation;
      if (tables.tableOfSpace(table.space) !== table) return false;
    }
    return conditions === null || tables.tableOfSpace(conditions.table.space) === conditions.table;
  }

  defect(error: unknown, command?: RowCommand): CqlError {
    return defectError(
      this.#logger,
      error,
      command === undefined ? {} : { command: command.kind, tables: tableNamesOf(command) },
    );
  }
}

function tableNamesOf(command: RowCommand): string[] {
  return [...new Set(tablesOf(command).map(({ keyspace, name }) => `${keyspace}.${name}`))];
}
