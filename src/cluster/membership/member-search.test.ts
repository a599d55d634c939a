import { expect, test } from 'vitest';
import type { ClusterReply, Seed } from './cluster-messages.ts';
import { MemberSearch, whomToAsk } from './member-search.ts';

const seed = (node: number): Seed => ({ node, host: `host${node}`, port: 7000 });

test('members that were heard of are asked, also when the metadata names only one that is gone', async () => {
  const asked: string[] = [];
  const found = await new Promise<readonly Seed[]>((resolve) => {
    const search = new MemberSearch({
      clusterId: () => 'c',
      self: () => 4,
      addresses: () => [seed(1)],
      ask: ({ host }) => {
        asked.push(host);
        const answer = { clusterId: 'c', node: 2, seeds: [seed(2), seed(3), seed(4)] };
        return Promise.resolve(host === 'host2' ? (answer as unknown as ClusterReply) : null);
      },
      found: resolve,
    });
    search.learn([seed(1), seed(2), seed(4)]);
    search.step();
  });
  expect(found).toContainEqual(seed(3));
  expect(asked.sort()).toEqual(['host1', 'host2']);
});

test('of the further processes one is asked at a time, and each has its turn', () => {
  const places = [1, 2, 3].map((port) => ({ host: 'a', port }));
  const known = places.slice(1).map((place) => ({ ...place, sibling: { machine: 1, number: place.port } }));
  const asked = [0, 1].map((turn) => whomToAsk([...places, ...known], turn).map(({ port }) => port));
  expect(asked).toEqual([
    [1, 2],
    [1, 3],
  ]);
});
