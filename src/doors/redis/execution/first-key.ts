/** Finds a key among very many that have expired, by steps of SCAN between which other clients have their turn. */
import { isDatabaseSlot, type SlotRange } from '../keys/databases.ts';
import type { DoorServices } from '../server/connection-view.ts';
import { resultOfStep, type StepCall } from './fan-out.ts';
import { EXPIRED_PASSED_MAX, formatCursor } from './scan.ts';
import { SCANNED_DATABASE, SCANNED_SLOTS } from './step-forms.ts';

/** Undefined when there is no key. Rejects with `ReplyError`. */
export async function firstKey(door: DoorServices, ranges: readonly SlotRange[]): Promise<string | undefined> {
  for (const range of ranges) {
    const found = await (isDatabaseSlot(range.first) ? inDatabase(door, range.first) : inSlots(door, range));
    if (found !== undefined) return found;
  }
  return undefined;
}

async function inSlots(door: DoorServices, { first, last }: SlotRange): Promise<string | undefined> {
  for (let place = { slot: first, position: 0 }; place.slot <= last;) {
    const end = Math.min(last, door.topology.tabletOf(place.slot)?.slotLast ?? last);
    const args = [String(end), formatCursor(place)];
    const { keys, next } = await step(door, place.slot, { name: '@SCAN', form: SCANNED_SLOTS, args });
    if (keys.length > 0) return keys[0];
    place = next;
  }
  return undefined;
}

async function inDatabase(door: DoorServices, slot: number): Promise<string | undefined> {
  for (let cursor = 0; ;) {
    const { keys, next } = await step(door, slot, { name: '@SCANDB', form: SCANNED_DATABASE, args: [String(cursor)] });
    if (keys.length > 0 || next === 0) return keys[0];
    cursor = next;
  }
}

async function step<Result>(door: DoorServices, slot: number, call: StepCall<Result>): Promise<Result> {
  await new Promise<void>((resolve) => door.clock.endOfTurn(resolve));
  return resultOfStep(door, slot, { ...call, args: [...call.args, String(EXPIRED_PASSED_MAX.value), '', ''] });
}
