/** A second node joins while clients read from the first as fast as they can. */

import type { ClusterStatus } from 'folkmoot/testing';
import { shortInSmoke } from '../all/record.ts';
import { Histogram } from '../load/histogram.ts';
import { pause } from '../load/run.ts';
import { SLOT_COUNT } from '../load/slots.ts';
import { mainThreadCpuOf_ms } from '../measure/processes.ts';
import type { FolkmootCluster } from '../servers/folkmoot.ts';
import { sum } from '../statistics.ts';
import type { Reader } from './data-sets.ts';
import { statusOf } from './nodes.ts';

const LOOK_MS = 100;
const WARM_UP_MS = shortInSmoke(5_000);
const BEFORE_MS = shortInSmoke(10_000);
const TIMEOUT_MS = 6 * 3_600_000;

export interface Joining {
  /** While a copy was under way, and from the beginning of the first to the end of the last. */
  readonly copying_s: number;
  readonly firstToLast_s: number;
  /** The part of all slots that the new node has got. */
  readonly share: number;
  readonly p99Before_ms: number;
  readonly p99Meanwhile_ms: number;
  /** Reads a second meanwhile, over those before. */
  readonly rateRatio: number;
  /** For this part of the time before, the sender's serving thread worked. */
  readonly utilization: number;
  readonly errors: number;
}

/** Ends when the new node has `wantedShare` of the slots, and nothing is being copied. */
export async function measureJoining(
  cluster: FolkmootCluster,
  readers: readonly Reader[],
  count: number,
  wantedShare: number,
): Promise<Joining> {
  const [before, meanwhile] = [new Histogram(), new Histogram()];
  let waits: Histogram | null = null;
  let isOver = false;
  let errors = 0;
  const reading = readers.map(async (reader) => {
    while (!isOver) {
      const from_ms = performance.now();
      await reader
        .read(Math.floor(Math.random() * count))
        .catch((error) => errors++ === 0 && console.warn(String(error)));
      waits?.record((performance.now() - from_ms) * 1_000, 1);
    }
    reader.close();
  });
  await pause(WARM_UP_MS);
  const { pid } = cluster.processOf(0);
  const start = { at_ms: performance.now(), cpu_ms: mainThreadCpuOf_ms(pid) };
  waits = before;
  // The status is asked for as often as meanwhile, so that its cost is in both.
  const sender = (await statusOf(cluster)).nodes[0]?.id;
  while (performance.now() - start.at_ms < BEFORE_MS) await Promise.all([statusOf(cluster), pause(LOOK_MS)]);
  const before_ms = performance.now() - start.at_ms;
  const utilization = (mainThreadCpuOf_ms(pid) - start.cpu_ms) / before_ms;
  waits = null;

  const joined = cluster.addNode();
  const copies = { first_ms: Number.NaN, last_ms: Number.NaN, total_ms: 0 };
  let state = { isCopying: false, share: 0 };
  for (let at_ms = performance.now(); state.isCopying || state.share < wantedShare;) {
    if (at_ms - start.at_ms > TIMEOUT_MS) throw new Error('the new node has not got its share');
    const [status] = await Promise.all([statusOf(cluster), pause(LOOK_MS)]);
    const now_ms = performance.now();
    if (state.isCopying) {
      if (copies.total_ms === 0) copies.first_ms = at_ms;
      copies.total_ms += now_ms - at_ms;
      copies.last_ms = now_ms;
    }
    at_ms = now_ms;
    state = stateOf(status, sender);
    waits = state.isCopying ? meanwhile : null;
  }
  isOver = true;
  await Promise.all([joined, ...reading]);
  return {
    copying_s: copies.total_ms / 1_000,
    firstToLast_s: (copies.last_ms - copies.first_ms) / 1_000,
    share: state.share,
    p99Before_ms: before.percentile_us(0.99) / 1_000,
    p99Meanwhile_ms: meanwhile.percentile_us(0.99) / 1_000,
    rateRatio: meanwhile.total / copies.total_ms / (before.total / before_ms),
    utilization,
    errors,
  };
}

function stateOf({ tablets }: ClusterStatus, sender: number | undefined) {
  const given = tablets.filter(({ replicas }) => replicas.some((node) => node !== sender));
  return {
    isCopying: tablets.some(({ rebuilding = [] }) => rebuilding.length > 0),
    share: sum(given.map(({ slots: [first, last] }) => last - first + 1)) / SLOT_COUNT,
  };
}
