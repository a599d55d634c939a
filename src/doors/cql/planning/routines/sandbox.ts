/**
 * Runs the bodies of users' functions in QuickJS, compiled to WebAssembly: they see their arguments and the language, and nothing of this
 * process. Each has a runtime of its own. Arguments and results pass as JSON, except the state that an aggregate keeps there. It is loaded when the first function is needed.
 */
import { readFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import type { QuickJSContext, QuickJSHandle, QuickJSWASMModule } from 'quickjs-emscripten-core';
import { meteredModule, setMeter } from '../../../common/wasm/metering.ts';
import { type WasmImports, WasmInstance, WasmMemoryOf, type WasmModule } from '../../../common/wasm/web-assembly.ts';

export interface Script {
  readonly argumentNames: readonly string[];
  readonly body: string;
}

/** The script does not compile, has thrown, or has gone beyond a limit. */
export class ScriptError extends Error {
  override readonly name = 'ScriptError';
}

const CALL_MS_MAX = 1_500;
/** No call begins once calls have taken so much of one turn of the event loop: a row or a batch can have any number of them. */
const TURN_MS_MAX = 5_000;
const ANNOUNCE_INTERVAL_MS = 20;
const RESTARTING = 'the interpreter is being started anew; try again';
/** After this much more, QuickJS is stuck in a built-in function, where it cannot stop by itself, and is thrown away. */
const GRACE_MS = 100;
/** For all functions together, in pages of 64 KB: 16 MB to 64 MB. */
const MEMORY = { initial: 256, maximum: 1_024 };
const STACK_BYTES_MAX = 128 * 1024;
const COMPILED_MAX = 64;

/** In arguments, `{ [MARK]: kind, text }` stands for a number that JSON has no form for (exact-numbers.ts). */
export const MARK = '\0number';

/** A body is one expression; or a script, whose value is that of its last statement; or it has `return`. */
const COMPILE = `({ argumentNames, body }) => {
  const make = (text) => Function(...argumentNames, text);
  let run = make(body);
  try {
    run = make('return (' + body.replace(/;\\s*$/, '') + '\\n)');
  } catch {
    try {
      eval('if (0) {' + body + '\\n}');
      run = make('return eval(' + JSON.stringify(body) + ')');
    } catch {}
  }
  const plain = (_, value) =>
    typeof value === 'bigint' || (typeof value === 'number' && !isFinite(value)) ? String(value)
    : value instanceof Set ? [...value]
    : value instanceof Map ? Object.fromEntries(value)
    : value;
  const decimal = (text) => ({
    __proto__: {
      toJSON: () => text,
      toString: () => text,
      valueOf() { throw new RangeError('the decimal ' + text + ' has more digits than a number: compute with its String()'); },
    },
  });
  const kinds = { bigint: BigInt, number: Number, decimal };
  const exact = (_, value) => kinds[value?.[${JSON.stringify(MARK)}]]?.(value.text) ?? value;
  const { isArray } = Array;
  const { getPrototypeOf, keys, prototype } = Object;
  const isPlain = (value) => isArray(value) || (value != null && getPrototypeOf(value) === prototype);
  return (text, keeps, state) => {
    if (text === '') return JSON.stringify(state, plain);
    const args = JSON.parse(text, exact);
    if (state !== undefined) args[0] = state;
    const result = run(...args);
    for (const name of keys(globalThis)) delete globalThis[name];
    return keeps && isPlain(result) ? result : JSON.stringify(result ?? null, plain);
  };
}`;

interface Compiled {
  readonly context: QuickJSContext;
  readonly run: QuickJSHandle;
  readonly module: QuickJSWASMModule;
  /** The cache, and each value that is kept in it. */
  users: number;
}

/** An array or object that a function has returned and that stays in the interpreter, until `Sandbox.release`. */
export interface KeptValue {
  readonly compiled: Compiled;
  readonly handle: QuickJSHandle;
}

class Sandbox {
  /** Told regularly while functions run: they keep the thread of every node in this process. */
  readonly onWork = new Set<() => void>();
  #module: QuickJSWASMModule | undefined;
  #loading: Promise<void> | undefined;
  readonly #compiled = new Map<Script, Compiled>();
  #spent_ms = 0;
  #announceAt_ms = 0;
  #deadline_ms = Number.POSITIVE_INFINITY;

  get isLoaded(): boolean {
    return this.#module !== undefined;
  }

  load(): Promise<void> {
    this.#loading ??= loadModule(this.#endIfStuck).then((module) => {
      this.#module = module;
    });
    return this.#loading;
  }

  /** Throws `ScriptError` unless it compiles. */
  check(script: Script): void {
    this.#limited(script, undefined, () => undefined);
    this.#forget(script);
  }

  /** `args`: an array. Throws `ScriptError`. */
  call(script: Script, args: string): string {
    return this.#limited(script, undefined, (compiled) => invoke(compiled, args, false) as string);
  }

  /** As `call`, with `state` in place of the first argument. The result is kept if it can be. */
  callKeeping(script: Script, args: string, state: KeptValue | undefined): KeptValue | string {
    return this.#limited(script, state, (compiled) => invoke(compiled, args, true, state));
  }

  /** As JSON. Throws `ScriptError`. */
  textOf(script: Script, value: KeptValue): string {
    return this.#limited(script, value, (compiled) => invoke(compiled, '', false, value) as string);
  }

  release({ compiled, handle }: KeptValue): void {
    this.#leave(compiled, handle);
  }

  #limited<Result>(script: Script, kept: KeptValue | undefined, work: (compiled: Compiled) => Result): Result {
    if (kept !== undefined && kept.compiled.module !== this.#module) throw new ScriptError(RESTARTING);
    if (this.#spent_ms >= TURN_MS_MAX) throw new ScriptError(`functions ran longer than ${TURN_MS_MAX} ms at a time`);
    const start_ms = performance.now();
    this.#announce(start_ms);
    if (this.#spent_ms === 0)
      setImmediate(() => {
        this.#spent_ms = 0;
      });
    this.#deadline_ms = start_ms + CALL_MS_MAX;
    try {
      return work(kept?.compiled ?? this.#compiled.get(script) ?? this.#compile(script));
    } catch (error) {
      // What is no exception of the script may have left the interpreter in any state.
      if (error instanceof ScriptError && !error.message.includes('out of memory')) this.#forget(script);
      else this.#discard();
      if (performance.now() >= this.#deadline_ms)
        throw new ScriptError(`the function ran longer than ${CALL_MS_MAX} ms`);
      throw error instanceof ScriptError ? error : new ScriptError(String(error));
    } finally {
      this.#spent_ms += performance.now() - start_ms;
      this.#deadline_ms = Number.POSITIVE_INFINITY;
    }
  }

  readonly #endIfStuck = (): void => {
    const now_ms = performance.now();
    if (now_ms >= this.#deadline_ms + GRACE_MS) throw new Error('the interpreter was interrupted');
    this.#announce(now_ms);
  };

  #announce(now_ms: number): void {
    if (now_ms < this.#announceAt_ms) return;
    this.#announceAt_ms = now_ms + ANNOUNCE_INTERVAL_MS;
    for (const listener of this.onWork) listener();
  }

  #compile(script: Script): Compiled {
    if (this.#compiled.size >= COMPILED_MAX) this.#forget(this.#compiled.keys().next().value as Script);
    const module = this.#module;
    if (module === undefined) throw new ScriptError(RESTARTING);
    const context = module.newContext();
    context.runtime.setMaxStackSize(STACK_BYTES_MAX);
    context.runtime.setInterruptHandler(() => performance.now() >= this.#deadline_ms);
    // Noted first, so that it is freed if the body does not compile.
    this.#compiled.set(script, { context, run: context.undefined, module, users: 1 });
    const { argumentNames, body } = script;
    const compiled = {
      context,
      module,
      users: 1,
      run: unwrapped(
        context,
        context.evalCode(`(${COMPILE})(${JSON.stringify({ argumentNames, body })})`, 'function', { type: 'global' }),
      ),
    };
    this.#compiled.set(script, compiled);
    return compiled;
  }

  #forget(script: Script): void {
    const compiled = this.#compiled.get(script);
    this.#compiled.delete(script);
    if (compiled !== undefined) this.#leave(compiled);
  }

  /** The last user frees the runtime. */
  #leave(compiled: Compiled, handle?: QuickJSHandle): void {
    if (compiled.module !== this.#module) return;
    compiled.users -= 1;
    try {
      handle?.dispose();
      if (compiled.users > 0) return;
      compiled.run.dispose();
      compiled.context.dispose();
    } catch {
      // QuickJS aborts when it finds that it has lost track of an object.
      this.#discard();
    }
  }

  #discard(): void {
    this.#compiled.clear();
    this.#module = undefined;
    this.#loading = undefined;
  }
}

export const sandbox = new Sandbox();

let metered: WasmModule | undefined;

async function loadModule(atWork: () => void): Promise<QuickJSWASMModule> {
  const { newQuickJSWASMModuleFromVariant, newVariant } = await import('quickjs-emscripten-core');
  const { default: variant } = await import('@jitl/quickjs-wasmfile-release-sync');
  const path = createRequire(import.meta.url).resolve('@jitl/quickjs-wasmfile-release-sync/wasm');
  metered ??= meteredModule(await readFile(path));
  const module = metered;
  const instantiateWasm = (imports: WasmImports, done: (instance: object) => void): object => {
    const instance = new WasmInstance(module, imports);
    setMeter(instance.exports, atWork);
    done(instance);
    return instance.exports;
  };
  return newQuickJSWASMModuleFromVariant(
    newVariant('default' in variant ? variant.default : variant, {
      wasmMemory: new WasmMemoryOf(MEMORY),
      emscriptenModule: { instantiateWasm },
    }),
  );
}

function invoke(compiled: Compiled, args: string, keeps: boolean, state?: KeptValue): KeptValue | string {
  const { context, run } = compiled;
  const rest =
    keeps || state !== undefined ? [keeps ? context.true : context.false, state?.handle ?? context.undefined] : [];
  const result = context.newString(args).consume((text) => context.callFunction(run, context.undefined, text, ...rest));
  const handle = unwrapped(context, result);
  if (!keeps || context.typeof(handle) !== 'object') return handle.consume((text) => context.getString(text));
  compiled.users += 1;
  return { compiled, handle };
}

function unwrapped(context: QuickJSContext, result: ReturnType<QuickJSContext['evalCode']>): QuickJSHandle {
  if (result.error === undefined) return result.value;
  const text = result.error.consume((error) => context.getString(error));
  // Without memory there is no error either.
  throw new ScriptError(text === '' || text === 'null' ? 'out of memory' : text.slice(0, 1_000));
}
