/** Scripts and functions of one node: what EVAL, EVALSHA and FCALL run, with Lua behind it from the first of them on. */

import { threshold } from '../../../base/thresholds.ts';
import type { Catalog } from '../../../cluster/catalog/catalog.ts';
import { CacheAccount } from '../../common/cache-share.ts';
import type { Permissions } from '../acl/permissions.ts';
import type { CommandContext, ScriptRunner } from '../execution/context.ts';
import { ErrorText, ReplyError, replyError } from '../protocol/errors.ts';
import { Request } from '../protocol/request.ts';
import { type EngineContext, ScriptEngine } from './engine.ts';
import { FunctionStore, type LibraryRecord } from './function-store.ts';
import { type LoadedFunction, readLibraryHead } from './library-loader.ts';
import { sha1Hex } from './redis-library.ts';
import { ScriptStore } from './script-store.ts';
import { scriptFlags } from './shebang.ts';

interface Compiled {
  readonly reference: number;
  /** Undefined when the script does not say. */
  readonly flags: readonly string[] | undefined;
}

export interface ScriptsContext extends EngineContext {
  readonly catalog: Catalog;
  /** Null: everything. */
  readonly permissionsOf: (user: string) => Permissions | null | undefined;
}

const SHA_LENGTH = 40;
/** Bounds the change that stores the texts of a pipeline. */
const SHORT_TEXT_BYTES_MAX = 16_384;
/** Compiled texts: beyond that all are compiled anew. */
const COMPILED_MAX = threshold('redis.compiledScripts', 5_000, 32);
const WRITES_IN_READ_ONLY = 'ERR Can not execute a script with write flag using *_ro command.';
const HASH_SIGN = 0x23;
const NO_CLUSTER = /^#![^\n]*[=,]no-cluster\b/;
const NO_SCRIPT = 'NOSCRIPT No matching script. Please use EVAL.';

export class Scripts implements ScriptRunner {
  readonly store: ScriptStore;
  readonly functions: FunctionStore;
  readonly #host: ScriptsContext;
  #engine: ScriptEngine | undefined;
  /** By hash, of the engine that there is. */
  readonly #compiled = new Map<string, Compiled>();
  readonly #libraries = new Map<string, { record: LibraryRecord; functions: readonly LoadedFunction[] }>();
  /** What Lua's memory has grown by. It cannot shrink, so the engine goes as a whole; a script that runs has its own reference. */
  readonly #account = new CacheAccount(() => this.#dropEngine());

  constructor(host: ScriptsContext) {
    this.#host = host;
    this.functions = new FunctionStore(host.catalog);
    this.store = new ScriptStore(host.catalog, host.clock, () => this.#dropForgotten());
  }

  #dropForgotten(): void {
    for (const [sha, { reference }] of this.#compiled) {
      if (this.store.text(sha) !== undefined) continue;
      this.#engine?.machine.forget(reference);
      this.#compiled.delete(sha);
    }
  }

  /** The engine, fit to be used. */
  #ready(): ScriptEngine {
    if (this.#engine?.isSpent || this.#compiled.size > COMPILED_MAX.value) this.#dropEngine();
    this.#engine ??= new ScriptEngine(this.#host);
    return this.#engine;
  }

  #dropEngine(): void {
    this.#engine = undefined;
    this.#compiled.clear();
    this.#libraries.clear();
    this.#account.add(-this.#account.bytes);
  }

  /** Lua's memory may have grown, also by work that has failed. The engine may be dropped here. */
  #countEngine(): void {
    this.#account.add((this.#engine?.machine.grownBytes ?? 0) - this.#account.bytes);
  }

  runText(context: CommandContext, isReadOnly: boolean): void {
    const text = context.request.bytes(1);
    const sha = sha1Hex(text);
    const engine = this.#ready();
    const known = this.#compiled.get(sha) ?? this.#compile(engine, sha, text);
    this.store.remember(sha, text.latin1Slice());
    this.#run(engine, context, sha, known, isReadOnly);
  }

  runKnown(context: CommandContext, isReadOnly: boolean): void {
    const sha = context.request.string(1).toLowerCase();
    const engine = this.#ready();
    let known = this.#compiled.get(sha);
    if (known === undefined) {
      const text = sha.length === SHA_LENGTH ? this.store.text(sha) : undefined;
      if (text === undefined) throw replyError(NO_SCRIPT);
      known = this.#compile(engine, sha, Buffer.from(text, 'latin1'));
    }
    this.#run(engine, context, sha, known, isReadOnly);
  }

  runFunction(context: CommandContext, isReadOnly: boolean): void {
    const name = context.request.string(1);
    const record = this.functions.libraryOf(name);
    if (record === undefined) throw replyError('ERR Function not found');
    const engine = this.#ready();
    const all = this.#libraryFunctions(engine, record);
    const known =
      all.find((each) => each.name === name) ?? all.find((each) => each.name.toLowerCase() === name.toLowerCase());
    if (known === undefined) throw replyError('ERR Function not found');
    const saysReadOnly = admit(context, known.flags, isReadOnly);
    this.#call(engine, context, {
      reference: known.reference,
      name,
      isReadOnly: saysReadOnly,
      keyCount: keyCountOf(context, 'ERR Bad number of keys provided'),
      firstKey: 3,
      asParameters: true,
      permissions: this.#permissionsOf(context.user),
    });
  }

  #libraryFunctions(engine: ScriptEngine, record: LibraryRecord): readonly LoadedFunction[] {
    const loaded = this.#libraries.get(record.name);
    if (loaded?.record === record) return loaded.functions;
    for (const { reference } of loaded?.functions ?? []) engine.machine.forget(reference);
    const code = Buffer.from(record.code, 'latin1');
    const functions = engine.loadLibrary(code.subarray(readLibraryHead(code).end));
    this.#libraries.set(record.name, { record, functions });
    return functions;
  }

  /** What FUNCTION LOAD makes of a text. Throws what is wrong with it. */
  checkLibrary(code: Buffer): LibraryRecord {
    const { name, end } = readLibraryHead(code);
    const engine = this.#ready();
    const functions = engine.loadLibrary(code.subarray(end));
    for (const { reference } of functions) engine.machine.forget(reference);
    this.#countEngine();
    if (functions.length === 0) throw replyError('ERR No functions registered');
    if (new Set(functions.map((each) => each.name.toLowerCase())).size < functions.length) {
      throw replyError('ERR Error registering functions: ERR Function already exists in the library');
    }
    return {
      name,
      code: code.latin1Slice(),
      functions: functions.map((each) => ({ name: each.name, description: each.description, flags: each.flags })),
    };
  }

  #run(engine: ScriptEngine, context: CommandContext, sha: string, script: Compiled, isReadOnly: boolean): void {
    const saysReadOnly = script.flags !== undefined && admit(context, script.flags, isReadOnly);
    this.#call(engine, context, {
      reference: script.reference,
      name: sha,
      isReadOnly: isReadOnly || saysReadOnly,
      keyCount: keyCountOf(context),
      firstKey: 3,
      asParameters: false,
      permissions: this.#permissionsOf(context.user),
    });
  }

  #call(engine: ScriptEngine, context: CommandContext, call: Parameters<ScriptEngine['run']>[1]): void {
    try {
      engine.run(context, call);
    } finally {
      this.#countEngine();
    }
  }

  #permissionsOf(user: string | null): Permissions | null {
    const permissions = user === null ? null : this.#host.permissionsOf(user);
    if (permissions === undefined) throw replyError('NOPERM the user is gone');
    return permissions;
  }

  #compile(engine: ScriptEngine, sha: string, text: Buffer): Compiled {
    const { flags, end } = scriptFlags(text);
    const reference = engine.compile(
      text.subarray(end),
      '@user_script',
      (why) => `ERR Error compiling script (new function): ${why}`,
    );
    const compiled = { reference, flags };
    this.#compiled.set(sha, compiled);
    this.#countEngine();
    return compiled;
  }

  #isValid(sha: string, text: Buffer): boolean {
    if (this.#compiled.has(sha)) return true;
    try {
      this.#compile(this.#ready(), sha, text);
      return true;
    } catch (error) {
      // It is run all the same, and says there what is wrong.
      if (error instanceof ReplyError) return false;
      throw error;
    }
  }

  /** SCRIPT LOAD: checks it, and resolves with its hash when every node knows it. */
  async load(text: Buffer): Promise<string> {
    const sha = sha1Hex(text);
    if (!this.#compiled.has(sha)) this.#compile(this.#ready(), sha, text);
    const copy = text.latin1Slice();
    this.store.remember(sha, copy);
    await this.store.load(sha, copy);
    return sha;
  }

  /**
   * Before a script is run. Undefined when it is known to all; else it resolves when all nodes have been told of a
   * new one, or this node has asked whether another one knows it.
   */
  whenKnown(given: Request): Promise<void> | undefined {
    const request = withoutUser(given);
    if (request.string(0).toLowerCase().startsWith('fcall')) return undefined;
    if (hasText(request)) return this.#share(request.bytes(1));
    const sha = request.string(1).toLowerCase();
    if (this.#compiled.has(sha) || sha.length !== SHA_LENGTH) return undefined;
    return this.store.text(sha) === undefined ? this.store.catchUp() : undefined;
  }

  /** Whether the request runs a script or function with the flag `no-cluster`. */
  shunsClusters(request: Request): boolean {
    if (request.word(0).startsWith('FCALL')) {
      const name = request.string(1).toLowerCase();
      const functions = this.functions.libraryOf(request.string(1))?.functions ?? [];
      return functions.some((each) => each.flags.includes('no-cluster') && each.name.toLowerCase() === name);
    }
    if (!hasText(request)) return NO_CLUSTER.test(this.store.text(request.string(1).toLowerCase()) ?? '');
    return request.buffer[request.start(1)] === HASH_SIGN && NO_CLUSTER.test(request.string(1));
  }

  shareEarly(given: Request): boolean {
    const request = withoutUser(given);
    if (!hasText(request) || request.length(1) > SHORT_TEXT_BYTES_MAX) return false;
    void this.#share(request.bytes(1));
    return true;
  }

  #share(text: Buffer): Promise<void> | undefined {
    const sha = sha1Hex(text);
    if (this.store.isShared(sha) || !this.#isValid(sha, text)) return undefined;
    return this.store.tellAll(sha, text.latin1Slice());
  }
}

function withoutUser(request: Request): Request {
  return request.string(0) === '@ASUSER' ? new Request(request.buffer, request.offsets.slice(4)) : request;
}

/** Of a command that runs a script. */
function hasText(request: Request): boolean {
  return request.length(0) === 'EVAL'.length || request.word(0) === 'EVAL_RO';
}

/** Throws when a script with these flags may not run. Returns whether they say that it only reads. */
function admit(context: CommandContext, flags: readonly string[], isReadOnly: boolean): boolean {
  if (flags.includes('no-writes')) return true;
  if (isReadOnly) throw replyError(WRITES_IN_READ_ONLY);
  if (context.keyspace.transaction.isReadOnly) throw replyError(ErrorText.readOnly);
  if (flags.includes('allow-oom')) context.isOutOfMemory = false;
  context.requireMemory();
  return false;
}

function keyCountOf({ request }: CommandContext, notInteger: string = ErrorText.notInteger): number {
  const count = request.integer(2);
  if (count === undefined) throw replyError(notInteger);
  if (count > BigInt(request.count - 3)) throw replyError("ERR Number of keys can't be greater than number of args");
  if (count < 0n) throw replyError("ERR Number of keys can't be negative");
  return Number(count);
}
