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
  if (command.spec.split !== undefined) return commonSlotBefore(request, command.splitKeysEnd(request));
  const keys = command.keyIndexes(request);
  let slot = 0;
  for (const [position, key] of (keys ?? []).entries()) {
    const its = slotOf(request.buffer, request.start(key.index), request.end(key.index));
    if (position > 0 && its !== slot) return CROSS_SLOT;
    slot = its;
  }
  return slot;
}

/** Without a list of the keys, since the second one mostly decides. */
function commonSlotBefore(request: Request, end: number): number {
  if (end <= 1) return 0;
  const slot = slotOf(request.buffer, request.start(1), request.end(1));
  for (let index = 2; index < end; index += 1)
    if (slotOf(request.buffer, request.start(index), request.end(index)) !== slot) return CROSS_SLOT;
  return slot;
}

/** False when a command that takes any number of keys was given none, or a number that it will refuse: it may run anywhere. */
export function hasKeysIn(command: Command, request: Request): boolean {
  return command.singleKeyIndex !== 0 || (command.keyIndexes(request)?.length ?? 0) > 0;
}
