/** Strings of 200 bytes that compress as JSON does: loaded, read at random, and overwritten at random by 50 clients. */
import { shortInSmoke } from '../all/record.ts';
import { KEY_BYTES } from '../load/keys.ts';
import { DOCUMENT, KEY } from '../load/requests.ts';
import { fillKeys, type LoadResult, runLoad } from '../load/run.ts';
import { deviceBytesWritten } from '../measure/device.ts';
import { type Point, planFor } from '../measure/points.ts';
import { familyCpuOf_ms } from '../measure/processes.ts';
import { CLIENTS } from '../speed/work.ts';
import { sum } from '../statistics.ts';
import {
  COPIES,
  cacheFiles,
  freshSeed,
  inTurns,
  isPeer,
  type Part,
  type Side,
  storeBytes,
  untilMerged,
} from './part.ts';

const PIPELINE = 16;
const FILL_TIMEOUT_MS = 3_600_000;
const READ_TIMES = { warmup_ms: shortInSmoke(1_000), window_ms: shortInSmoke(2_000) };
/** A turn of overwrites lasts as long as so many loads. Merges reach their steady state when about every key has been written again. */
const LOADS_IN_A_TURN = 2;
/** Of a turn whose length is given. A shorter turn meets fewer compactions, so it can only favour the peer. */
const PEER_SHARE = 0.25;
const SIZE_SAMPLE_MS = 2_000;

export const pointOf = (isWrite: boolean, pipeline: number): Point => ({
  name: '',
  title: '',
  shape: { command: isWrite ? ['SET', KEY, DOCUMENT] : ['GET', KEY], expects: isWrite ? '+' : '$', members: 1 },
  isWrite,
  clients: CLIENTS,
  pipeline,
});

export const manyKeys: Part = {
  hasPeers: true,
  async *measure(sides, { keys, rounds, turns, seconds }) {
    const space = (name: string, when: string) => ({
      name,
      title: `files / keys and values, ${when}`,
      rounds: sides.map((side) => [filesShare(side, keys)]),
    });
    const lastTenth = Math.floor(keys * 0.9);
    const turns_s = new Map<Side, number>();
    const loading: number[][] = [];
    let merged = Promise.resolve();
    for (const side of sides) {
      // Only the last tenth is timed, so a peer takes the rest while the side before it merges. Folkmoot must not rest in between.
      if (!isPeer(side)) await merged;
      const [rate] = await Promise.all([load(side, 0, lastTenth), merged]);
      turns_s.set(side, seconds * (isPeer(side) ? PEER_SHARE : 1) || (LOADS_IN_A_TURN * keys) / rate);
      loading.push([await load(side, lastTenth, keys)]);
      merged = untilMerged(side);
    }
    await merged;
    yield { name: 'load', title: 'loading the last tenth, keys a second', rounds: loading };
    yield space('loaded', 'after loading');
    for (const pipeline of [1, PIPELINE]) {
      await inTurns(sides, 1, cacheFiles);
      const rates = await inTurns(sides, rounds, async ({ subject }) => {
        return checked(
          await runLoad({ ...(await planFor(subject, pointOf(false, pipeline), keys)), seed: freshSeed() }, READ_TIMES),
        ).opsPerSecond;
      });
      yield { name: `get-p${pipeline}`, title: `GET, pipeline ${pipeline}, a second`, rounds: rates };
    }
    if (turns === 0) return;
    const writes = await inTurns(sides, turns, (side) => overwrite(side, keys, turns_s.get(side) as number));
    for (const [name, title] of Object.entries(WRITE_FIGURES))
      yield { name, title, rounds: writes.map((figures) => figures.map((each) => each[name as WriteFigure])) };
    yield space('overwritten', 'after lasting overwrites');
  },
};

const WRITE_FIGURES = {
  passes: 'overwrites in a turn / keys',
  rate: 'overwrites a second',
  device_bytes: 'device bytes of one copy for an overwrite',
  cpu_us: 'CPU of all servers for an overwrite, µs',
  p99_ms: '99th percentile of a pipeline of overwrites, ms',
  files: 'files / keys and values, the most during the overwrites',
} as const;
type WriteFigure = keyof typeof WRITE_FIGURES;

function filesShare(side: Side, keys: number): number {
  return storeBytes(side) / (keys * (KEY_BYTES + DOCUMENT.length));
}

export async function load({ subject }: Side, firstKey: number, end: number): Promise<number> {
  const plan = await planFor(subject, pointOf(true, PIPELINE), end);
  const { seconds, errors } = await fillKeys({ ...plan, firstKey }, FILL_TIMEOUT_MS);
  if (errors > 0) throw new Error(`${subject.name} refused ${errors} writes`);
  return (end - firstKey) / seconds;
}

/** From rest to rest: bytes and CPU include the flushes and merges that follow. */
async function overwrite(side: Side, keys: number, seconds: number): Promise<Record<WriteFigure, number>> {
  const { subject, folder } = side;
  const used = () => ({ bytes: deviceBytesWritten(folder), cpu_ms: sum(subject.pids.map(familyCpuOf_ms)) });
  const plan = await planFor(subject, pointOf(true, PIPELINE), keys);
  await cacheFiles(side);
  const before = used();
  const shares = [filesShare(side, keys)];
  const sampling = setInterval(() => shares.push(filesShare(side, keys)), SIZE_SAMPLE_MS);
  const { operations, opsPerSecond, p99_us } = checked(
    await runLoad({ ...plan, seed: freshSeed() }, { warmup_ms: 0, window_ms: seconds * 1_000 }),
  );
  clearInterval(sampling);
  await untilMerged(side);
  const after = used();
  return {
    passes: operations / keys,
    files: Math.max(...shares),
    rate: opsPerSecond,
    device_bytes: (after.bytes - before.bytes) / operations / COPIES,
    cpu_us: ((after.cpu_ms - before.cpu_ms) * 1_000) / operations,
    p99_ms: p99_us / 1_000,
  };
}

export function checked(result: LoadResult): LoadResult {
  const { errors, misses, waitShort, errorSamples } = result;
  if (errors + misses + waitShort === 0) return result;
  throw new Error([`${errors} errors, ${misses} misses, ${waitShort} short WAITs`, ...errorSamples].join('\n'));
}
