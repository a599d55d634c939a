/**
 * Opens a node's log and store, and waits while reads of them fail. What cannot be opened takes all replicas of the node with it, so
 * that counts as damage only after the patience, and only while all other nodes are well (docs/internals/damage.md#reads-that-fail).
 */
import { FolkmootError } from '../../base/errors.ts';
import { isFileFault, isShortage, READ_PATIENCE_MS } from '../../storage/failed-reads.ts';
import { delay } from '../metadata/group.ts';
import type { HostPort } from '../transport/peer-addresses.ts';
import type { ClusterReply, ClusterRequest } from './cluster-messages.ts';
import type { ClusterOptions, OpenedStorage } from './cluster-options.ts';

const RETRY_MS = 500;
const ATTEMPTS_PER_WARNING = 10;
/** Fewer machines are no majority without this node. */
const OTHERS_MIN = 2;

export interface OpenStorageOptions extends Pick<ClusterOptions, 'clock' | 'logger' | 'openStorage'> {
  readonly clusterId: string;
  /** Where other members may be. */
  readonly others: readonly HostPort[];
  /** The ids of the members on other machines. */
  readonly members: readonly number[];
  readonly machineOf: (node: number) => number;
  readonly ask: (address: HostPort, request: ClusterRequest) => Promise<ClusterReply | null>;
  readonly isStopped: () => boolean;
}

export async function openWhenReadable(options: OpenStorageOptions): Promise<OpenedStorage> {
  const { clock, logger, openStorage, others, members, machineOf, isStopped } = options;
  let until_ms: number | undefined;
  let givesUpUnread = false;
  for (let attempt = 0; ; attempt += 1) {
    try {
      return await openStorage(others.length > 0, { givesUpUnread });
    } catch (error) {
      // Counted from the first failure, since a conversion may have taken hours before it.
      until_ms ??= clock.monotonic_ms() + READ_PATIENCE_MS;
      const isOverdue = clock.monotonic_ms() >= until_ms;
      const mayBeRebuilt = isFileFault(error) && !givesUpUnread && new Set(members.map(machineOf)).size >= OTHERS_MIN;
      if (!(isOverdue ? mayBeRebuilt : isFileFault(error) || isShortage(error))) throw error;
      if (attempt % ATTEMPTS_PER_WARNING === 0)
        logger.warn({ error: String(error) }, 'the data folder cannot be read; trying again');
      await delay(clock, RETRY_MS);
      givesUpUnread = isOverdue && (await areOthersWell(options));
    }
    if (isStopped()) throw new FolkmootError('DRAINING', 'the node was stopped before it served', 'Start it again.');
  }
}

async function areOthersWell({ clusterId, others, members, ask }: OpenStorageOptions): Promise<boolean> {
  const answers = await Promise.all(others.map((address) => ask(address, { type: 'hello' })));
  return members.every((node) =>
    answers.some((answer) => answer?.clusterId === clusterId && answer.node === node && answer.readsWell === true),
  );
}
