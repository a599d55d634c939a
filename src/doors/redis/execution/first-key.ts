/** Finds a key among very many that have expired, by steps of SCAN between which other clients have their turn. */
import { isDatabaseSlot, type SlotRange } from '../keys/databases.ts';
import { arrayElements, bulkPayload, integerValue } from '../protocol/resp-reader.ts';
import type { DoorServices } from '../server/connection-view.ts';
import { askLeader } from './fan-out.ts';
import { EXPIRED_PASSED_MAX, formatCursor } from './scan.ts';

/** The reply with the key, or with the error of a step; undefined when there is no key. */
export async function firstKey(door: DoorServices, ranges: readonly SlotRange[]): Promise<Buffer | undefined> {
  for (const range of ranges) {
    const found = await (isDatabaseSlot(range.first) ? inDatabase(door, range.first) : inSlots(door, range));
    if (found !== undefined) return found;
  }
  return undefined;
}

async function inSlots(door: DoorServices, { first, last }: SlotRange): Promise<Buffer | undefined> {
  for (let place = { slot: first, position: 0 }; place.slot <= last;) {
    const end = Math.min(last, door.topology.tabletOf(place.slot)?.slotLast ?? last);
    const reply = await step(door, place.slot, '@SCAN', String(end), formatCursor(place));
    const [slot, position, key] = arrayElements(reply) ?? [];
    if (slot === undefined || position === undefined) return reply;
    if (key !== undefined) return key;
    place = { slot: integerValue(slot) as number, position: integerValue(position) as number };
  }
  return undefined;
}

async function inDatabase(door: DoorServices, slot: number): Promise<Buffer | undefined> {
  for (let cursor = '0'; ;) {
    const reply = await step(door, slot, '@SCANDB', cursor);
    const [next, keys] = arrayElements(reply) ?? [];
    if (next === undefined || keys === undefined) return reply;
    const key = arrayElements(keys)?.[0];
    cursor = String(bulkPayload(next));
    if (key !== undefined || cursor === '0') return key;
  }
}

async function step(door: DoorServices, slot: number, name: string, ...where: string[]): Promise<Buffer> {
  await new Promise<void>((resolve) => door.clock.endOfTurn(resolve));
  return askLeader(door, slot, name, ...where, String(EXPIRED_PASSED_MAX.value), '', '');
}
