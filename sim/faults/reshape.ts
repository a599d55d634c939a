/** An operator splits or merges a tablet, through any node. */
import { METADATA_TABLET } from '../../src/cluster/metadata/metadata.ts';
import { nodeOf } from '../../src/tablet/replica-id.ts';
import type { Machine } from '../cluster/machine.ts';
import { EventKind } from '../world/scheduler.ts';
import type { Fault } from './fault.ts';
import type { Injection } from './injection.ts';

const TABLETS_MAX = 6;
const HANDOVER_MS = 50;
const WATCH_MS = 1_000;
/** Less than the coordinator waits for the answer to a freeze. */
const ANSWER_DELAY_MS = 300;

export function reshape(injector: Injection, { process }: Machine, fault: Fault): void {
  const { world } = injector;
  const { amount } = fault;
  if (process === null || process.cluster.host === null) return;
  const { reshaper } = process.cluster;
  const { tablets } = process.cluster.view();
  const isMerge = tablets.length >= TABLETS_MAX || (tablets.length > 1 && amount % 5 < 2);
  const tablet = tablets[amount % (tablets.length - Number(isMerge))];
  if (tablet === undefined) return;
  // Every other split leaves a slot that is in use at the very edge.
  const at =
    amount % 2 === 0 ? undefined : world.slots.find((slot) => tablet.slotFirst < slot && slot <= tablet.slotLast);
  const ask = async () => (isMerge ? reshaper.merge(tablet.id) : reshaper.split(tablet.id, at));
  const begin = (): void =>
    world.scheduler.enter(EventKind.fault, process.main, () => void ask().catch(() => undefined));
  const coordinator = world.leaderOf(METADATA_TABLET);
  const metadata = coordinator?.cluster.host?.get(METADATA_TABLET);
  const heir = metadata?.confState.voters.find((voter) => voter !== metadata.replica);
  if (fault.other % 2 === 0) replaceFrozenLeader(injector, tablet.id, fault);
  if (
    coordinator === undefined ||
    coordinator !== world.leaderOf(tablet.id) ||
    heir === undefined ||
    amount % 4 === 3
  ) {
    begin();
    return;
  }
  // Or the coordinator would mostly be the leader of the source, too.
  world.scheduler.enter(EventKind.fault, coordinator.main, () => metadata?.transferLeadership(heir));
  injector.step(HANDOVER_MS, () => process.alive && begin());
}

/** The leader has frozen the tablet, and another replica leads before the coordinator hears of it. */
function replaceFrozenLeader(injector: Injection, id: number, fault: Fault): void {
  const { world } = injector;
  const end_ms = world.scheduler.now_ms + WATCH_MS;
  injector.watch((process) => {
    if (world.scheduler.now_ms > end_ms) return true;
    const tablet = process.cluster.host?.get(id);
    if (tablet?.isLeading !== true || tablet.serving || !tablet.isIdle) return false;
    const { lastIndex, commitIndex, followers } = tablet.raft;
    if (commitIndex < lastIndex || [...followers].some(({ match }) => match < lastIndex)) return false;
    const coordinator = world.leaderOf(METADATA_TABLET)?.machine;
    const heir = tablet.confState.voters.find(
      (each) => each !== tablet.replica && nodeOf(each) !== coordinator?.nodeId,
    );
    if (coordinator === undefined || coordinator === process.machine || heir === undefined) return true;
    injector.keepCalm(fault, 2 * ANSWER_DELAY_MS);
    injector.clog(process.machine.number, coordinator.number, ANSWER_DELAY_MS);
    injector.step(5, () => world.scheduler.enter(EventKind.fault, process.main, () => tablet.transferLeadership(heir)));
    return true;
  });
}
