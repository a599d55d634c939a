/** The CPU time that the conversion of a store takes, to LMDB and back: `npm run bench -- conversion`. */
import { rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { silentLogger } from '#built/base/log';
import { lookAtStore, openStore } from '#built/node/open-store';
import { RealDisk } from '#built/node/real-disk';
import { loadLmdb, writeLmdb } from '#built/storage/conversion/write-lmdb';
import { removeLsmStore } from '#built/storage/lsm/store-state';
import { storeChange } from '#built/storage/ordered-store';
import { makeWorkFolder } from './measure/machine.ts';
import { Flags } from './options.ts';

const flags = Flags.parse('Writes a store as LMDB, converts that again, and prints the CPU time for each GB of LMDB.', {
  keys: { default: '4000000', help: 'with values of 200 bytes' },
});

const VALUE_BYTES = 200;
const WRITE_KEYS = 50_000;
/** Values are cut from it, so they compress like JSON. */
const FIELDS = Buffer.from(
  Array.from({ length: 2 ** 16 }, () => `,"field":"${Math.random().toString(36).slice(2, 9)}"`).join(''),
);

const work = makeWorkFolder(fileURLToPath(new URL('../..', import.meta.url)), undefined);
const folder = join(work, 'store');
try {
  await fill(flags.number('keys'));
  const lmdb = await loadLmdb();
  const back_s = await cpuOf_s(() => lookAtStore(folder, (files) => writeLmdb(lmdb, files)));
  await removeLsmStore(new RealDisk(), folder);
  const size_gb = statSync(join(folder, 'data.mdb')).size / 1024 ** 3;
  const forth_s = await cpuOf_s(async () => (await openStore(folder, false, silentLogger)).store.close());
  const perGb = (cpu_s: number): string => `${(cpu_s / size_gb).toFixed(1)} CPU seconds per GB`;
  console.log(`${size_gb.toFixed(2)} GB of LMDB: converted in ${perGb(forth_s)}, written in ${perGb(back_s)}`);
} finally {
  rmSync(work, { recursive: true, force: true });
}

async function fill(keys: number): Promise<void> {
  const { store } = await openStore(folder, false, silentLogger);
  for (let first = 0; first < keys; first += WRITE_KEYS) {
    const changes = Array.from({ length: Math.min(WRITE_KEYS, keys - first) }, (_, at) => {
      const from = Math.floor(Math.random() * (FIELDS.length - VALUE_BYTES));
      return storeChange(`key:${String(first + at).padStart(16, '0')}`, FIELDS.subarray(from, from + VALUE_BYTES));
    });
    await store.write([], changes, []);
  }
  await store.close();
}

async function cpuOf_s(job: () => Promise<unknown>): Promise<number> {
  const before = process.cpuUsage();
  await job();
  const { user, system } = process.cpuUsage(before);
  return (user + system) / 1e6;
}
