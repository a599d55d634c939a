/**
 * Row commands that this node sends to a tablet's leader on another node.
 *
 * Request:  version u8 (1) | slot u16 | schema version that it was planned with u48 | command (rows/command-codec.ts)
 *           From cluster version 7 on, a read has version 2, and its number u32 at the end (abandoned-reads.ts)
 * Reply:    ending u8 (row-context.ts) | `done`: page or result (rows/result-codec.ts); `refused`: code u16, text
 *
 * The leader waits until it has applied that schema version.
 */
import { ClusterVersion, hasVersion } from '../../../cluster/cluster-version.ts';
import type { NodeId } from '../../../cluster/view.ts';
import { Service, SLOT_COUNT } from '../../../cluster/view.ts';
import { isPlannedBeforeMigration } from '../../../migrations/cql/old-key-gate.ts';
import { encodeAnswer, sendToLeader } from '../../common/leader-operation.ts';
import { changedMeanwhile } from '../errors.ts';
import { CodecError } from '../rows/byte-codec.ts';
import { decodeCommand, encodeCommand } from '../rows/command-codec.ts';
import type { RowCommand, RowPage, RowWrite } from '../rows/commands.ts';
import { encodePage, encodeWriteResult } from '../rows/result-codec.ts';
import { decodeSurviving } from '../rows/surviving-write.ts';
import { ABANDONED_NOTICE, AbandonedReads, decodeNotice, READ_NUMBER_BYTES } from './abandoned-reads.ts';
import { Ending, type ForwardableOperation, type RowContext } from './row-context.ts';
import { RowOperation, type RowOwner } from './row-operation.ts';

const Version = { plain: 1, numbered: 2 } as const;
const HEADER_BYTES = 9;
/** Between looks at whether the schema has been applied. */
const SCHEMA_DELAY_MS = 5;

export class Forwarder {
  readonly #services: RowContext;
  readonly #abandoned: AbandonedReads;
  /** The numbered reads of other nodes that wait here, by `readKey`. */
  readonly #waiting = new Map<number, ForwardedOwner>();

  constructor(services: RowContext) {
    this.#services = services;
    this.#abandoned = new AbandonedReads(services);
  }

  forward(operation: ForwardableOperation, node: NodeId): void {
    let command: Buffer;
    try {
      command = encodeCommand(this.#understood(operation.command));
    } catch (error) {
      operation.failByDefect(error);
      return;
    }
    const isNumbered =
      operation.command.kind === 'read' && hasVersion(this.#services.router.view(), ClusterVersion.v0_7);
    const request = Buffer.allocUnsafe(HEADER_BYTES + command.length + (isNumbered ? READ_NUMBER_BYTES : 0));
    request[0] = isNumbered ? Version.numbered : Version.plain;
    request.writeUInt16BE(operation.slot, 1);
    request.writeUIntBE(schemaVersionOf(operation.command), 3, 6);
    command.copy(request, HEADER_BYTES);
    if (isNumbered) {
      const number = this.#abandoned.sent(node, operation);
      request.writeUInt32BE(number, HEADER_BYTES + command.length);
      sendToLeader(operation, this.#services, node, Service.cqlRows, request, () => this.#abandoned.returned(number));
    } else sendToLeader(operation, this.#services, node, Service.cqlRows, request);
  }

  /** A leader of 0.6 would refuse a read with picks. Without them it gives the whole collections. */
  #understood(command: RowCommand): RowCommand {
    if (command.kind !== 'read' || command.picks === undefined) return command;
    return hasVersion(this.#services.router.view(), ClusterVersion.v0_7) ? command : { ...command, picks: undefined };
  }

  serve(): void {
    this.#services.router.serve(Service.cqlRows, (from, request, respond) => {
      if (request[0] === ABANDONED_NOTICE) {
        for (const number of decodeNotice(request)) this.#waiting.get(readKey(from, number))?.abandon();
        respond(encodeAnswer(Ending.done));
        return;
      }
      const isKnown = request[0] === Version.plain || request[0] === Version.numbered;
      if (request.length < HEADER_BYTES || !isKnown || request.readUInt16BE(1) >= SLOT_COUNT) {
        // A newer node's command: it was not executed.
        respond(encodeRefusal(0, 'this node does not know the command yet'));
        return;
      }
      const { clock, deadline_ms } = this.#services;
      this.#whenApplied(from, request, respond, clock.monotonic_ms() + deadline_ms);
    });
  }

  #whenApplied(from: NodeId, request: Buffer, respond: (reply: Uint8Array) => void, deadline_ms: number): void {
    const { clock, tables } = this.#services;
    if (tables.version >= request.readUIntBE(3, 6)) this.#run(from, request, respond);
    else if (clock.monotonic_ms() >= deadline_ms) respond(encodeAnswer(Ending.notExecuted));
    else clock.after(SCHEMA_DELAY_MS, () => this.#whenApplied(from, request, respond, deadline_ms));
  }

  #run(from: NodeId, request: Buffer, respond: (reply: Uint8Array) => void): void {
    const end = request.length - (request[0] === Version.numbered ? READ_NUMBER_BYTES : 0);
    let command: RowCommand;
    try {
      command = this.#decode(request.subarray(HEADER_BYTES, end));
      const version = request.readUIntBE(3, 6);
      if (schemaVersionOf(command) > version && isPlannedBeforeMigration(command, version))
        throw new CodecError('planned before a migration');
    } catch (error) {
      const { code, message } = error instanceof CodecError ? changedMeanwhile() : this.#services.defect(error);
      respond(encodeRefusal(code, message));
      return;
    }
    const owner = new ForwardedOwner(respond);
    const operation = new RowOperation(this.#services, command, request.readUInt16BE(1), owner, false, from);
    if (!operation.awaitsBacklog()) operation.submit();
    if (end === request.length || owner.isAnswered) return;
    const key = readKey(from, request.readUInt32BE(end));
    this.#waiting.set(key, owner);
    owner.onAnswer = () => this.#waiting.delete(key);
  }

  #decode(bytes: Buffer): RowCommand {
    const { tables } = this.#services;
    try {
      return decodeCommand(bytes, tables);
    } catch (error) {
      // Something that it names is gone, which only parts of batches outlive.
      const command = decodeSurviving(bytes, tables);
      if (command.kind === 'part') return command;
      throw error;
    }
  }
}

function readKey(from: NodeId, number: number): number {
  return from * 2 ** 32 + number;
}

/** The latest of the versions in which the command's tables were changed last. */
function schemaVersionOf(command: RowCommand): number {
  switch (command.kind) {
    case 'read':
      return command.table.version;
    case 'write':
      return versionOf(command);
    case 'batch':
      return command.parts.reduce((version, { write }) => Math.max(version, versionOf(write)), 0);
    case 'part':
    case 'stamp':
    case 'trial':
      return versionOf(command.write);
    case 'views':
      return command.version;
    default:
      return 0;
  }
}

function versionOf({ mutations, conditions }: RowWrite): number {
  let version = conditions?.table.version ?? 0;
  for (const { table } of mutations) version = Math.max(version, table.version);
  return version;
}

class ForwardedOwner implements RowOwner {
  isAbandoned = false;
  isAnswered = false;
  onAnswer: (() => void) | undefined;
  readonly #respond: (reply: Uint8Array) => void;

  constructor(respond: (reply: Uint8Array) => void) {
    this.#respond = respond;
  }

  abandon(): void {
    this.isAbandoned = true;
  }

  rowsDone(operation: RowOperation): void {
    this.isAnswered = true;
    this.onAnswer?.();
    const { ending, page, result, error } = operation;
    if (ending === Ending.refused && error !== null) this.#respond(encodeRefusal(error.code, error.message));
    else if (ending !== Ending.done) this.#respond(encodeAnswer(ending));
    else if (page !== null) this.#sendPage(operation, page);
    else if (result !== null) this.#respond(encodeAnswer(Ending.done, encodeWriteResult(result)));
  }

  #sendPage(operation: RowOperation, page: RowPage): void {
    let bytes: Buffer;
    try {
      bytes = encodePage(page);
    } catch (error) {
      operation.failByDefect(error);
      return;
    }
    this.#respond(encodeAnswer(Ending.done, bytes));
  }
}

function encodeRefusal(code: number, text: string): Buffer {
  const reply = Buffer.from(`\0\0\0${text}`, 'utf8');
  reply[0] = Ending.refused;
  reply.writeUInt16BE(code, 1);
  return reply;
}
