/** Which slot a command goes to. */

import { slotOfDatabase } from '../keys/databases.ts';
import type { Request } from '../protocol/request.ts';
import { slotOf } from '../protocol/slot.ts';
import type { Command } from '../table/command-table.ts';

export const CROSS_SLOT = -1;

/** The slot of all keys of a request; CROSS_SLOT when they differ; 0 when there are none. */
export function commonSlot(command: Command, request: Request, database: number): number {
  if (database !== 0) return slotOfDatabase(database);
  const single = command.singleKeyIndex;
  if (single !== 0) return slotOf(request.buffer, request.start(single), request.end(single));
  const keys = command.keyIndexes(request);
  let slot = 0;
  for (const [position, key] of (keys ?? []).entries()) {
    const its = slotOf(request.buffer, request.start(key.index), request.end(key.index));
    if (position > 0 && its !== slot) return CROSS_SLOT;
    slot = its;
  }
  return slot;
}

/** False when a command that takes any number of keys was given none, or a number that it will refuse: it may run anywhere. */
export function hasKeysIn(command: Command, request: Request): boolean {
  return command.singleKeyIndex !== 0 || (command.keyIndexes(request)?.length ?? 0) > 0;
}
