/** The group in a cluster that is recovered from the survivors of a lost majority (docs/internals/copies.md). */
import type { NodeId } from '../../cluster/view.ts';
import { acknowledgersOf, type GroupRecord, membersOf, VOTERS_MAX, type Voter } from './group-record.ts';

/** The servers that are left; learners and readers only where no voter is. None: the databases are lost, or there were none. */
export function survivingServers(record: GroupRecord, survivors: readonly NodeId[]): Voter[] {
  if (!record.hasServed) return [];
  const survives = ({ node }: Voter): boolean => survivors.includes(node);
  const voters = record.voters.filter(survives);
  return voters.length > 0 ? voters : membersOf(record).filter(survives).slice(0, VOTERS_MAX);
}

/**
 * An election among the servers that are left, recorded as an override. Their folders count as cloned, so it waits for
 * all of them (folder-history.ts). Null when a new group has to be formed.
 */
export function recoveredGroup(record: GroupRecord, survivors: readonly NodeId[], at_ms: number): GroupRecord | null {
  const voters = survivingServers(record, survivors);
  if (voters.length === 0) return null;
  const epoch = record.epoch + 1;
  return {
    ...record,
    epoch,
    phase: 'recruiting',
    primary: 0,
    deposed: 0,
    released: true,
    target: 0,
    lastRecord: '',
    voters,
    k: acknowledgersOf(voters.length),
    learners: [],
    ...(record.readers && { readers: [] }),
    pledges: [],
    overrides: [...record.overrides, { at_ms, epoch, node: 0, pledged: survivors }],
  };
}
