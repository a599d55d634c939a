/** A disk for a store that nobody opens again. Its files have no names on the machine, so nothing is left behind however the process ends. */
import { readSync } from 'node:fs';
import { type FileHandle, writeFile } from 'node:fs/promises';
import { basename } from 'node:path';
import { unreachable } from '../../base/assert.ts';
import type { Disk, ReadOnlyFile } from '../../base/disk.ts';
import { namelessFile } from '../input-file.ts';

const notNeeded = (): never => unreachable('a store does not change its files in place');

export class NamelessDisk implements Disk {
  readonly open = notNeeded;
  readonly create = notNeeded;
  readonly #files = new Map<string, FileHandle>();
  readonly #smallFiles = new Map<string, Buffer>();

  async list(): Promise<string[]> {
    return [...this.#files.keys(), ...this.#smallFiles.keys()].map((path) => basename(path)).sort();
  }

  /** Only finds out early whether files can be made. */
  async makeFolder(): Promise<void> {
    await (await namelessFile()).close();
  }

  async writeFile(path: string, pieces: readonly Uint8Array[]): Promise<void> {
    const file = await namelessFile();
    this.#files.set(path, file);
    await writeFile(file, pieces);
  }

  openToRead(path: string): ReadOnlyFile {
    const readNow = (position: number, into: Buffer): number => {
      // A deleted range may remove the input of a merge that is under way.
      const file = this.#files.get(path);
      if (file === undefined) throw Object.assign(new Error(`${path} has been removed`), { code: 'ENOENT' });
      return readSync(file.fd, into, 0, into.length, position);
    };
    const read = async (position: number, length: number): Promise<Buffer> => {
      const bytes = Buffer.allocUnsafe(length);
      return bytes.subarray(0, readNow(position, bytes));
    };
    return { readNow, read, close: () => undefined };
  }

  async readFile(path: string): Promise<Buffer> {
    return this.#smallFiles.get(path) as Buffer;
  }

  async replaceFile(path: string, contents: Uint8Array): Promise<void> {
    this.#smallFiles.set(path, Buffer.from(contents));
  }

  async rename(from: string, to: string): Promise<void> {
    if (from !== to) notNeeded();
  }

  async remove(path: string): Promise<void> {
    const file = this.#files.get(path);
    this.#files.delete(path);
    await file?.close();
  }

  async close(): Promise<void> {
    for (const path of this.#files.keys()) await this.remove(path);
  }
}
