/** Reads that never wait for the disk, by two system calls of Linux that Node.js lacks. */
import { fstatSync } from 'node:fs';
import { constants } from 'node:os';
import { koffi as loadKoffi } from '../../base/link/linux.ts';

const RWF_NOWAIT = 8;
const Advice = { normal: 0, random: 1, willNeed: 3 } as const;
/** For one advice the kernel reads no more than the device's readahead, which is seldom less than this. */
const ADVICE_BYTES = 128 * 1024;
/** The caller's thread allocates the pages. */
const ADVISED_BYTES_MAX = 2 * 1024 * 1024;

export interface PageCache {
  /** As `ReadOnlyFile.readCached`. */
  read(descriptor: number, position: number, into: Buffer): boolean | undefined;
  willNeed(descriptor: number, position: number, length: number): void;
  /** Around a random read, the kernel would fill its cache with what nobody needs. */
  stopReadahead(descriptor: number): void;
  resumeReadahead(descriptor: number): void;
}

let loaded: PageCache | null | undefined;

/** Null on other systems, and where the C library lacks `preadv2`. */
export function pageCache(): PageCache | null {
  if (loaded !== undefined) return loaded;
  try {
    loaded = process.platform === 'linux' && ['x64', 'arm64'].includes(process.arch) ? load() : null;
  } catch {
    loaded = null;
  }
  return loaded;
}

/**
 * Of a read that gave no bytes; `errno` is 0 if it did not fail. Linux 5.9 and 5.10 can answer a miss as if the file ended there
 * (readv(2), BUGS). The true end of the file, and any other error, is left to a plain read.
 */
export function isMiss(errno: number, descriptor: number, position: number): boolean {
  return errno === 0 ? position < fstatSync(descriptor).size : errno === constants.errno.EAGAIN;
}

function load(): PageCache {
  const koffi = loadKoffi();
  const libc = koffi.load(null);
  const preadv2 = libc.func('intptr_t preadv2(int, uintptr_t, int, int64_t, int)');
  const advise = libc.func('int posix_fadvise(int, int64_t, int64_t, int)');
  // A `struct iovec`: address and length.
  const vector = new DataView(new ArrayBuffer(16));
  const vectorAt = koffi.address(vector.buffer);
  return {
    read(descriptor, position, into) {
      vector.setBigUint64(0, koffi.address(into), true);
      vector.setUint32(8, into.length, true);
      const bytes: number = preadv2(descriptor, vectorAt, 1, position, RWF_NOWAIT);
      if (bytes > 0) return bytes === into.length;
      return isMiss(bytes === 0 ? 0 : koffi.errno(), descriptor, position) ? false : undefined;
    },
    willNeed(descriptor, position, length) {
      for (let done = 0; done < Math.min(length, ADVISED_BYTES_MAX); done += ADVICE_BYTES)
        advise(descriptor, position + done, Math.min(ADVICE_BYTES, length - done), Advice.willNeed);
    },
    stopReadahead: (descriptor) => void advise(descriptor, 0, 0, Advice.random),
    resumeReadahead: (descriptor) => void advise(descriptor, 0, 0, Advice.normal),
  };
}
