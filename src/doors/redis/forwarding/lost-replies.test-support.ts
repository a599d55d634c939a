import { onTestFinished, vi } from 'vitest';
import { Ending, type LeaderOperation } from '../../common/leader-operation.ts';
import { LostReplies } from './lost-replies.ts';

/** Until the test ends, a forwarded write whose reply is lost has an unknown outcome, as when no leader can tell what became of it. */
export function findNoReceipts(): void {
  const add = vi.spyOn(LostReplies.prototype, 'add');
  add.mockImplementation((step: LeaderOperation) => step.end(Ending.unknown));
  onTestFinished(() => add.mockRestore());
}
