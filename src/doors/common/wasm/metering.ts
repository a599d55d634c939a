/**
 * Makes an interpreter interruptible everywhere. Its own hooks count only the script's instructions, and one call of a
 * built-in (a pattern, a sort, a search) can run for years. So the module is rewritten when it is loaded: every loop
 * iteration and every bulk copy uses up fuel, and when that is gone the module calls the host, which may throw.
 *
 * The host's function is in a table of its own. An import would renumber all other functions.
 */
import { assert } from '../../../base/assert.ts';
import { BinaryReader } from './binary-reader.ts';
import { functionWrapper, I32, type WasmModule, WasmModuleOf, type WasmTable } from './web-assembly.ts';

/** Loop iterations between two calls of the host: about a millisecond. */
const FUEL = 100_000;
/** A copy of 16 bytes costs as much as one iteration. */
const COPY_SHIFT = 4;
const TABLE_NAME = 'folkmoot_meter';
const HEADER_BYTES = 8;

const Section = { type: 1, table: 4, global: 6, export: 7, code: 10 } as const;
const Op = {
  loop: 0x03,
  if: 0x04,
  end: 0x0b,
  callIndirect: 0x11,
  get: 0x23,
  set: 0x24,
  constant: 0x41,
  less: 0x48,
  subtract: 0x6b,
  shiftRight: 0x76,
  memoryCopy: 0x10a,
  memoryFill: 0x10b,
} as const;
const Type = { none: 0x40, function: 0x60, functionReference: 0x70 } as const;
/** A mutable global that starts at 2^20, enough for a start function, which runs before `setMeter` can be called. */
const COUNTER = [I32, 1, Op.constant, 0x80, 0x80, 0xc0, 0x00, Op.end];
const EXPORTED_TABLE = 1;

const wrapRefuel = functionWrapper([], [I32]);

/** Each instance must be given to `setMeter` before it is used. */
export function meteredModule(original: Uint8Array): WasmModule {
  const sections = new Map<number, Uint8Array>();
  const reader = new BinaryReader(original.subarray(HEADER_BYTES));
  while (reader.hasMore) sections.set(reader.number(), reader.sized());
  const type = append(sections, Section.type, [Type.function, 0, 1, I32]);
  const table = append(sections, Section.table, [Type.functionReference, 0, 1]);
  const fuel = append(sections, Section.global, COUNTER);
  const length = append(sections, Section.global, COUNTER);
  append(sections, Section.export, [...sized([Buffer.from(TABLE_NAME)]), EXPORTED_TABLE, ...table]);

  const spend = (...cost: number[]): number[] => [Op.get, ...fuel, ...cost, Op.subtract, Op.set, ...fuel];
  const refuelIfEmpty = [
    ...[Op.get, ...fuel, Op.constant, 0, Op.less, Op.if, Type.none],
    ...[Op.constant, 0, Op.callIndirect, ...type, ...table, Op.set, ...fuel, Op.end],
  ];
  const inLoop = Buffer.from([...spend(Op.constant, 1), ...refuelIfEmpty]);
  // The length is the operand on top of the stack.
  const copyCost = spend(Op.get, ...length, Op.constant, COPY_SHIFT, Op.shiftRight);
  const beforeCopy = Buffer.from([Op.set, ...length, ...copyCost, ...refuelIfEmpty, Op.get, ...length]);

  const code = new BinaryReader(sectionOf(sections, Section.code));
  const bodies = Array.from({ length: code.number() }, () => meteredBody(code.sized(), inLoop, beforeCopy));
  sections.set(Section.code, Buffer.concat([leb128(bodies.length), ...bodies]));
  const rewritten = [...sections].flatMap(([id, bytes]) => [leb128(id), sized([bytes])]);
  const module = new WasmModuleOf(Buffer.concat([original.subarray(0, HEADER_BYTES), ...rewritten]));
  const shiftsIndexes = WasmModuleOf.imports(module).some(({ kind }) => kind === 'table' || kind === 'global');
  assert(!shiftsIndexes, 'a metered module imports neither tables nor globals');
  return module;
}

/** `atWork` is called regularly while the instance runs. If it throws, the instance must not be used again. */
export function setMeter(exports: Record<string, unknown>, atWork: () => void): void {
  const refuel = wrapRefuel(() => {
    atWork();
    return FUEL;
  });
  (exports[TABLE_NAME] as WasmTable).set(0, refuel);
}

function meteredBody(body: Uint8Array, inLoop: Uint8Array, beforeCopy: Uint8Array): Uint8Array {
  const reader = new BinaryReader(body);
  // Local variables: a count and a type each.
  reader.skipNumbers(2 * reader.number());
  const pieces: Uint8Array[] = [];
  let copied = 0;
  while (reader.hasMore) {
    const start = reader.at;
    const opcode = reader.instruction();
    if (opcode !== Op.loop && opcode !== Op.memoryCopy && opcode !== Op.memoryFill) continue;
    const cut = opcode === Op.loop ? reader.at : start;
    pieces.push(body.subarray(copied, cut), opcode === Op.loop ? inLoop : beforeCopy);
    copied = cut;
  }
  return sized([...pieces, body.subarray(copied)]);
}

/** Adds an entry to a section, and returns its index as an operand. */
function append(sections: Map<number, Uint8Array>, id: number, entry: readonly number[]): Uint8Array {
  const bytes = sectionOf(sections, id);
  const reader = new BinaryReader(bytes);
  const count = reader.number();
  sections.set(id, Buffer.concat([leb128(count + 1), bytes.subarray(reader.at), Buffer.from(entry)]));
  return leb128(count);
}

function sectionOf(sections: ReadonlyMap<number, Uint8Array>, id: number): Uint8Array {
  const bytes = sections.get(id);
  assert(bytes !== undefined, 'a compiled C program has types, a table, globals, exports and code');
  return bytes;
}

function sized(pieces: readonly Uint8Array[]): Uint8Array {
  return Buffer.concat([leb128(pieces.reduce((sum, { length }) => sum + length, 0)), ...pieces]);
}

function leb128(value: number): Uint8Array {
  return value < 0x80 ? Uint8Array.of(value) : Uint8Array.of((value & 0x7f) | 0x80, ...leb128(value >>> 7));
}
