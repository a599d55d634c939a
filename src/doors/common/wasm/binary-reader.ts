/** Walks through a trusted module (WebAssembly 2.0, "Binary Format"). Vector instructions are not known. */
import { assert } from '../../../base/assert.ts';

const BRANCH_TABLE = 0x0e;
const TYPED_SELECT = 0x1c;
const F32_CONST = 0x43;
const F64_CONST = 0x44;
const PREFIX = 0xfc;

/** By opcode, how many LEB128 numbers follow it. Prefixed opcodes count from 0x100. */
const OPERANDS = new Int8Array(0x112).fill(-1);
for (const [first, last, count] of [
  [0x00, 0x01, 0], // unreachable, nop
  [0x02, 0x04, 1], // block, loop, if
  [0x05, 0x05, 0], // else
  [0x0b, 0x0b, 0], // end
  [0x0c, 0x0d, 1], // br, br_if
  [0x0f, 0x0f, 0], // return
  [0x10, 0x10, 1], // call
  [0x11, 0x11, 2], // call_indirect
  [0x1a, 0x1b, 0], // drop, select
  [0x20, 0x26, 1], // locals, globals, table.get and set
  [0x28, 0x3e, 2], // loads and stores
  [0x3f, 0x42, 1], // memory.size and grow, integer constants
  [0x45, 0xc4, 0], // arithmetic
  [0x100, 0x107, 0], // saturating conversions
  [0x108, 0x108, 2], // memory.init
  [0x109, 0x109, 1], // data.drop
  [0x10a, 0x10a, 2], // memory.copy
  [0x10b, 0x10b, 1], // memory.fill
] as const) {
  OPERANDS.fill(count, first, last + 1);
}

export class BinaryReader {
  at = 0;
  readonly #bytes: Uint8Array;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
  }

  get hasMore(): boolean {
    return this.at < this.#bytes.length;
  }

  /** Unsigned LEB128. */
  number(): number {
    let value = 0;
    for (let shift = 0; ; shift += 7) {
      const byte = this.#bytes[this.at++] ?? 0;
      value |= (byte & 0x7f) << shift;
      if (byte < 0x80) return value;
    }
  }

  skipNumbers(count: number): void {
    for (let left = count; left > 0; left -= 1) this.number();
  }

  /** Bytes that have their length before them. */
  sized(): Uint8Array {
    const length = this.number();
    this.at += length;
    return this.#bytes.subarray(this.at - length, this.at);
  }

  /** Passes one instruction and returns its opcode. */
  instruction(): number {
    const first = this.#bytes[this.at++] ?? 0;
    const opcode = first === PREFIX ? 0x100 + this.number() : first;
    const operands = OPERANDS[opcode] ?? -1;
    if (operands >= 0) this.skipNumbers(operands);
    else if (opcode === BRANCH_TABLE) this.skipNumbers(this.number() + 1);
    else if (opcode === TYPED_SELECT) this.skipNumbers(this.number());
    else {
      assert(opcode === F32_CONST || opcode === F64_CONST, 'a module has only instructions that are known here');
      this.at += opcode === F32_CONST ? 4 : 8;
    }
    return opcode;
  }
}
