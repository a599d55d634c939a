import { expect, it } from 'vitest';
import { silentLogger } from '../../base/log.ts';
import type { Liveness } from '../liveness/liveness.ts';
import type { Administration } from '../membership/administration.ts';
import { EMPTY_METADATA } from '../metadata/metadata.ts';
import { LeaderTable } from '../routing/leader-table.ts';
import { LeadershipNews } from '../routing/leadership-news.ts';
import { PeerWatch } from '../routing/peer-watch.ts';
import { ManualClock } from '../transport/world.test-support.ts';
import { TabletDuties } from './tablet-duties.ts';
import { TabletMembers } from './tablet-members.ts';

function duties(): TabletDuties {
  const clock = new ManualClock();
  const leaders = new LeaderTable(() => undefined);
  const self = (): number => 1;
  const host = (): null => null;
  const watch = new PeerWatch({ clock, leaders, self, liveness: {} as Liveness });
  return new TabletDuties({
    clock,
    host,
    watch,
    metadata: () => EMPTY_METADATA,
    tabletMembers: new TabletMembers({ logger: silentLogger, aliveFor_ms: () => 0 }),
    news: new LeadershipNews({ clock, leaders, self, host, send: () => undefined }),
    administration: {} as Administration,
  });
}

it('a node that was drained leads again when it is told to', async () => {
  const node = duties();
  await node.leadNothing(1_000);
  expect(node.isDrained).toBe(true);
  node.leadAgain();
  expect(node.isDrained).toBe(false);
});

it('a node that stops is given nothing back, whoever asks for that meanwhile', async () => {
  const node = duties();
  await node.drain(1_000);
  node.leadAgain();
  expect(node.isDrained).toBe(true);
});
