import { expect, it } from 'vitest';
import { silentLogger } from '../../base/log.ts';
import { replicaId } from '../../tablet/replica-id.ts';
import type { TabletHost } from '../../tablet/tablet-host.ts';
import type { Liveness } from '../liveness/liveness.ts';
import type { Administration } from '../membership/administration.ts';
import { EMPTY_METADATA, type TabletRecord } from '../metadata/metadata.ts';
import { LeaderTable } from '../routing/leader-table.ts';
import { LeadershipNews } from '../routing/leadership-news.ts';
import { PeerWatch } from '../routing/peer-watch.ts';
import { ManualClock } from '../transport/world.test-support.ts';
import { TabletDuties } from './tablet-duties.ts';
import { TabletMembers } from './tablet-members.ts';

function newsOfOneNode(): LeadershipNews {
  const leaders = new LeaderTable(() => undefined);
  return new LeadershipNews({
    clock: new ManualClock(),
    leaders,
    self: () => 1,
    host: () => null,
    send: () => undefined,
  });
}

function duties(
  parts: Partial<ConstructorParameters<typeof TabletDuties>[0]> = {},
  liveness: Partial<Liveness> = {},
): TabletDuties {
  const clock = new ManualClock();
  const leaders = new LeaderTable(() => undefined);
  const self = (): number => 1;
  const host = (): null => null;
  const watch = new PeerWatch({ clock, leaders, self, liveness: liveness as Liveness });
  return new TabletDuties({
    clock,
    host,
    watch,
    metadata: () => EMPTY_METADATA,
    tabletMembers: new TabletMembers({ logger: silentLogger, aliveFor_ms: () => 0, isNewest: async () => true }),
    news: newsOfOneNode(),
    administration: {} as Administration,
    isSick: () => false,
    isWell: () => true,
    ...parts,
  });
}

it('a node that was drained leads again when it is told to', async () => {
  const news = newsOfOneNode();
  const node = duties({ news });
  await node.leadNothing(1_000);
  expect(news.draining).toBe(true);
  node.leadAgain();
  expect(news.draining).toBe(false);
});

it('a node that stops is given nothing back, whoever asks for that meanwhile', async () => {
  const news = newsOfOneNode();
  const node = duties({ news });
  await node.drain(1_000);
  node.leadAgain();
  expect(news.draining).toBe(true);
});

it('a drain whose last heir goes meanwhile says so, and not that its time ran out', async () => {
  const lives_ms = [1];
  const tablet = { replica: replicaId(1, 1), raft: { isLeader: true }, confState: { voters: [replicaId(2, 1)] } };
  const node = duties({
    host: () => ({ all: () => [tablet] }) as unknown as TabletHost,
    watch: { aliveFor_ms: () => lives_ms.pop() ?? 0 } as unknown as PeerWatch,
  });
  await expect(node.leadNothing(1_000)).rejects.toMatchObject({
    code: 'CONFLICT',
    cure: expect.stringMatching(/^The node had begun to hand over, and leads again/),
  });
});

/** It leads a tablet whose heir is alive, and never catches up. */
function withLaggingHeir(news: LeadershipNews, clock = new ManualClock()): TabletDuties {
  const tablet = { replica: replicaId(1, 1), raft: { isLeader: true }, confState: { voters: [replicaId(2, 1)] } };
  return duties({
    news,
    clock,
    host: () => ({ all: () => [tablet], markDirty: () => undefined }) as unknown as TabletHost,
    watch: { aliveFor_ms: () => 1, hearsThisNode: () => true } as unknown as PeerWatch,
    tabletMembers: { handOver: () => undefined } as unknown as TabletMembers,
  });
}

it('an undo ends the handing over of tablets', async () => {
  const clock = new ManualClock();
  const node = withLaggingHeir(newsOfOneNode(), clock);
  const drain = node.leadNothing(1_000);
  node.leadAgain();
  clock.advance(1_000);
  await expect(drain).resolves.toBeUndefined();
});

it('a drain that times out does not undo an earlier one', async () => {
  const news = newsOfOneNode();
  news.draining = true;
  await expect(withLaggingHeir(news).leadNothing(0)).rejects.toThrow('the node stays drained');
  expect(news.draining).toBe(true);
});

it.each([0, 1])('leadership returns only to a node that hears this one (its support: %i)', (support) => {
  let transfers = 0;
  const replicas = [replicaId(2, 1), replicaId(1, 1)];
  const record = { replicas, confirmed: replicas } as unknown as TabletRecord;
  const tablet = { id: 2, replica: replicaId(1, 1), serving: true, raft: { isLeader: true } };
  const parts = {
    host: () => ({ all: () => [tablet], markDirty: () => undefined }) as unknown as TabletHost,
    metadata: () => ({ ...EMPTY_METADATA, tablets: new Map([[2, record]]) }),
    tabletMembers: { manageMembers: () => true, returnLeadership: () => ++transfers } as unknown as TabletMembers,
    administration: { confirm: () => undefined } as unknown as Administration,
  };
  duties(parts, { supportFrom: () => support }).step();
  expect(transfers).toBe(support);
});
