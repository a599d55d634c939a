/** One node with default options at its single-endpoint port, beside one Redis that syncs every write. */
import type { Endpoint } from '../load/client.ts';
import { ONE_NODE, type Subject, startRedisPrimary, startTree } from '../speed/subjects.ts';
import type { Door } from './door.ts';
import type { RedisSide } from './redis-case.ts';
import { COLLECTION_CASES } from './redis-collections.ts';
import { OTHER_CASES } from './redis-others.ts';

function sideOf(name: string, { singleNodes, pids, profiler, untilQuiet, kill }: Subject): RedisSide {
  return { name, endpoint: singleNodes[0] as Endpoint, pids, profiler, untilQuiet, stop: kill };
}

export const redisDoor: Door<RedisSide> = {
  measures: ['The node'],
  cases: [...OTHER_CASES, ...COLLECTION_CASES],
  start: async ({ name, root, profiles }, folder) => sideOf(name, await startTree(root, folder, profiles, ONE_NODE)),
  startPeer: async (folder) => sideOf('Redis', await startRedisPrimary(folder, ONE_NODE)),
};
