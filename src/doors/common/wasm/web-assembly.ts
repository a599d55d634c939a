/** WebAssembly as far as it is used here: Node.js has it, its types are in those of browsers only. */
export interface WasmMemory {
  readonly buffer: ArrayBuffer;
  grow(pages: number): number;
}

export interface WasmTable {
  grow(places: number): number;
  get(place: number): unknown;
  set(place: number, value: unknown): void;
}

export type WasmModule = object;
export type WasmImports = Record<string, Record<string, unknown>>;

interface Api {
  readonly Module: {
    new (bytes: Uint8Array): WasmModule;
    imports(module: WasmModule): { readonly module: string; readonly name: string; readonly kind: string }[];
  };
  readonly Memory: new (pages: { readonly initial: number; readonly maximum: number }) => WasmMemory;
  readonly Instance: new (module: WasmModule, imports: WasmImports) => { readonly exports: Record<string, unknown> };
}

export const {
  Module: WasmModuleOf,
  Instance: WasmInstance,
  Memory: WasmMemoryOf,
} = (globalThis as unknown as { WebAssembly: Api }).WebAssembly;

export const I32 = 0x7f;

/** Tables take only functions of WebAssembly. The result turns JavaScript functions of this type into such ones. */
export function functionWrapper(
  parameters: readonly number[],
  results: readonly number[],
): (run: (...args: number[]) => unknown) => unknown {
  const type = [1, 0x60, parameters.length, ...parameters, results.length, ...results];
  const header = [0x00, 0x61, 0x73, 0x6d, 1, 0, 0, 0];
  const imported = [2, 7, 1, 1, 0x65, 1, 0x66, 0, 0];
  const exported = [7, 5, 1, 1, 0x66, 0, 0];
  const module = new WasmModuleOf(Uint8Array.from([...header, 1, type.length, ...type, ...imported, ...exported]));
  return (run) => new WasmInstance(module, { e: { f: run } }).exports['f'];
}
