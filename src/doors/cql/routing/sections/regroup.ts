/** Commands that were put together for a section, which may have been divided since. */
import type { BatchWritePart, RowCommand, RowMutation, RowWrite } from '../../rows/commands.ts';
import { slotOfKey } from '../../rows/layout.ts';
import { slotOfToken, tokenFromBigInt } from '../../types/token.ts';
import type { Section, TabletSlots } from '../tablet-slots.ts';
import { changesOf } from '../views/queue.ts';

/** Whether all that the command does here is about slots of the section. */
export function fits(command: RowCommand, section: Section): boolean {
  if (section.isUndivided) return true;
  const has = (slot: number): boolean => section.slotFirst <= slot && slot <= section.slotLast;
  const hasAll = ({ mutations }: RowWrite): boolean => mutations.every(({ partition }) => has(slotOfKey(partition)));
  switch (command.kind) {
    case 'read': {
      const { source } = command;
      if (source.kind === 'partition' || (source.kind === 'index' && source.partition !== null)) return true;
      return has(slotOfToken(tokenFromBigInt(source.first))) && has(slotOfToken(tokenFromBigInt(source.last)));
    }
    case 'write':
      return hasAll(command);
    case 'stamp':
    case 'trial':
    case 'part':
      return hasAll(command.write);
    case 'batch':
      return command.parts.slice(0, 1).every(({ write }) => hasAll(write));
    case 'views':
      return command.parcels.every((parcel) => changesOf(parcel).every(([key]) => has(slotOfKey(key))));
    default:
      return true;
  }
}

/** The mutations of each section together, in their order. Conditions are on one partition, so a write that has some stays whole. */
export function bySection(write: RowWrite, slots: Pick<TabletSlots, 'firstSlot'>): BatchWritePart[] {
  const parts = new Map<number, { slot: number; mutations: RowMutation[] }>();
  for (const mutation of write.mutations) {
    const slot = slotOfKey(mutation.partition);
    const part = parts.get(slots.firstSlot(slot)) ?? { slot, mutations: [] };
    parts.set(slots.firstSlot(slot), part);
    part.mutations.push(mutation);
  }
  return [...parts.values()].map(({ slot, mutations }) => ({ slot, write: { ...write, mutations } }));
}
