/**
 * Loads the bundles of the command with the bytecode that an earlier node has left. Compiling is a third of a node's start. The
 * cache of Node.js itself is taken as a file is loaded, so it lacks the functions that V8 compiles at their first call.
 *
 *   a file of the cache:  CRC-32 of the bundle's path, its text and the rest (4)  what V8 has serialized
 *
 * V8 compares only its version, its flags and the length of the text, and crashes on damaged bytes; hence the checksum.
 * Releases of Node.js patch V8 without changing that version, so each has files of its own.
 */
import { accessSync, constants, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { basename, dirname, join } from 'node:path';
import { cachedDataVersionTag } from 'node:v8';
import { Script } from 'node:vm';
import { crc32 } from 'node:zlib';

const CHECKSUM_BYTES = 4;

interface Compiled {
  readonly script: Script;
  readonly file: string;
  readonly sourceChecksum: number;
}

export class CodeCache {
  readonly #folder: string;
  readonly #modules = new Map<string, { exports: unknown }>();
  readonly #unsaved: Compiled[] = [];

  /** Who can write to `folder` can change what runs, so it belongs beside the code. */
  constructor(folder: string) {
    this.#folder = folder;
  }

  /** As `require`, for a CommonJS file and for those that it requires from its own folder. */
  load(path: string): unknown {
    const requirePlainly = createRequire(path);
    const known = this.#modules.get(path) ?? requirePlainly.cache[path];
    if (known !== undefined) return known.exports;
    const loaded = { exports: {} };
    this.#modules.set(path, loaded);
    const load = (id: string): unknown =>
      id.startsWith('./') ? this.load(join(dirname(path), id)) : requirePlainly(id);
    try {
      this.#compile(path).runInThisContext()(loaded.exports, load, loaded, path, dirname(path));
    } catch (error) {
      this.#modules.delete(path);
      throw error;
    }
    return loaded.exports;
  }

  /** Writes what the cache lacked, with all functions that have run by now. To be called before a flag of V8 is changed. */
  save(): void {
    try {
      for (const compiled of this.#unsaved.splice(0)) this.#write(compiled);
    } catch {
      // A read-only package does without.
    }
  }

  #compile(path: string): Script {
    const source = readFileSync(path);
    const sourceChecksum = crc32(source, crc32(path));
    const file = join(this.#folder, `${basename(path)}.${process.version}-${process.arch}-${cachedDataVersionTag()}`);
    const cachedData = readChecked(file, sourceChecksum);
    const text = `(function (exports, require, module, __filename, __dirname) {${source.toString()}\n})`;
    const script = new Script(text, { filename: path, cachedData });
    if (cachedData === undefined || script.cachedDataRejected) this.#unsaved.push({ script, file, sourceChecksum });
    return script;
  }

  #write({ script, file, sourceChecksum }: Compiled): void {
    mkdirSync(this.#folder, { recursive: true, mode: 0o755 });
    accessSync(this.#folder, constants.W_OK);
    const bytes = Buffer.concat([Buffer.alloc(CHECKSUM_BYTES), script.createCachedData()]);
    bytes.writeUInt32LE(crc32(bytes.subarray(CHECKSUM_BYTES), sourceChecksum));
    const draft = `${file}.${process.pid}`;
    try {
      writeFileSync(draft, bytes, { mode: 0o644 });
      renameSync(draft, file);
    } finally {
      rmSync(draft, { force: true });
    }
  }
}

function readChecked(file: string, sourceChecksum: number): Buffer | undefined {
  try {
    const bytes = readFileSync(file);
    const data = bytes.subarray(CHECKSUM_BYTES);
    return bytes.readUInt32LE() === crc32(data, sourceChecksum) ? data : undefined;
  } catch {
    return undefined;
  }
}

let ofCommand: CodeCache | undefined;

/** Called by dist/esm/main.js, which scripts/build-package.js writes. */
export function runWithCodeCache(main: string): void {
  ofCommand = new CodeCache(join(dirname(main), '../compile-cache'));
  ofCommand.load(main);
}

export function saveCodeCache(): void {
  ofCommand?.save();
}
