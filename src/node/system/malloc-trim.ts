/**
 * Gives memory that is free back to the system. The allocator of glibc does so by itself only at the end of its heap, so one buffer that
 * lives on keeps all that a burst has used. Other allocators need no help.
 */
import { promisify } from 'node:util';
import { koffi } from '../../base/link/linux.ts';

let trim: Promise<((pad: number) => Promise<unknown>) | null> | undefined;

/** On a thread of the pool. Does nothing without glibc. */
export async function mallocTrim(): Promise<void> {
  if (process.platform !== 'linux') return;
  trim ??= Promise.try(() =>
    promisify<number, number>(koffi().load('libc.so.6').func('int malloc_trim(size_t)').async),
  ).catch(() => null);
  await (await trim)?.(0);
}
