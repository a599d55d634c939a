/** Raises registers of a dense HyperLogLog where it is stored, so that only the pieces with these registers are read and written. */
import type { StringEditor } from '../strings/string-editor.ts';
import { cachedEstimate, denseRegister, HEADER_BYTES, markStale, setDenseRegister } from './format.ts';
import type { Mark } from './registers.ts';

/** Four registers are three bytes. */
const GROUP_REGISTERS = 4;
const GROUP_BYTES = 3;

/** The group that is worked on, as the first of a HyperLogLog. */
const scratch = Buffer.alloc(HEADER_BYTES + GROUP_BYTES);
const group = scratch.subarray(HEADER_BYTES);

/** False when the register is as high already. */
export function raiseStored(editor: StringEditor, { index, value }: Mark): boolean {
  const offset = HEADER_BYTES + Math.floor(index / GROUP_REGISTERS) * GROUP_BYTES;
  for (let at = 0; at < GROUP_BYTES; at += 1) group[at] = editor.byteAt(offset + at);
  if (denseRegister(scratch, index % GROUP_REGISTERS) >= value) return false;
  setDenseRegister(scratch, index % GROUP_REGISTERS, value);
  editor.write(offset, group);
  return true;
}

/** `header` is a copy of the stored one. */
export function markStoredStale(editor: StringEditor, header: Buffer): void {
  if (cachedEstimate(header) === undefined) return;
  markStale(header);
  editor.write(0, header);
}
