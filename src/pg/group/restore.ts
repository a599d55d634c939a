/**
 * Restored data becomes the group's in the way of a major upgrade (upgrade.ts). The primary hands over to the node that has
 * recovered it, which swaps it in as part of its promotion. Its system identifier is new to the group, so all others clone it.
 * If another node wins that epoch, nothing has changed, and the restore asks again.
 */
import type { NodeId } from '../../cluster/view.ts';
import { type GroupRecord, hasNode } from './group-record.ts';

export interface RestoreRequest {
  readonly type: 'restore';
  readonly epoch: number;
  readonly node: NodeId;
  readonly restorePoint: string;
}

/** A text when it is refused. */
export function beginRestore(record: GroupRecord, { epoch, node, restorePoint }: RestoreRequest): GroupRecord | string {
  if (record.phase !== 'serving' || record.epoch !== epoch) return 'the group is changing; try again when it serves';
  if (!hasNode(record.voters, node)) return `node ${node} is not a server of the group`;
  const target = node === record.primary ? 0 : node;
  return { ...record, phase: 'switching', target, restore: { epoch: epoch + 1, node, restorePoint } };
}

export function isRestoreDue({ restore, epoch, primary }: GroupRecord): boolean {
  return restore?.epoch === epoch && restore.node === primary;
}
