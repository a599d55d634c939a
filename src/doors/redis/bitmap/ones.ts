/** Counts ones with the processor's own instruction, which only WebAssembly offers (ones.wat). */
import { WasmInstance, WasmMemoryOf, WasmModuleOf } from '../../common/wasm/web-assembly.ts';
import { ONES_WASM } from './kernel-bytes.ts';

/** What one step of the module's loop takes. */
const STEP_BYTES = 32;

let kernel: { readonly window: Uint8Array; readonly run: (end: number) => number } | undefined;

export function onesIn(bytes: Uint8Array): number {
  kernel ??= compile();
  const { window, run } = kernel;
  let count = 0;
  for (let at = 0; at < bytes.length; at += window.length) {
    const part = bytes.subarray(at, at + window.length);
    const end = Math.ceil(part.length / STEP_BYTES) * STEP_BYTES;
    window.set(part);
    window.fill(0, part.length, end);
    count += run(end);
  }
  return count;
}

function compile(): NonNullable<typeof kernel> {
  const memory = new WasmMemoryOf({ initial: 1, maximum: 1 });
  const { exports } = new WasmInstance(new WasmModuleOf(Buffer.from(ONES_WASM, 'base64')), { host: { memory } });
  return { window: new Uint8Array(memory.buffer), run: exports['run'] as (end: number) => number };
}
