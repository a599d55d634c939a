/** Finds a key among very many that have expired, by steps of SCAN between which other clients have their turn. */
import { isDatabaseSlot, type SlotRange } from '../keys/databases.ts';
import { ErrorText, replyError } from '../protocol/errors.ts';
import type { ClientConnection } from '../server/connection-view.ts';
import { resultOfStep, type StepCall } from './fan-out.ts';
import { EXPIRED_PASSED_MAX, formatCursor } from './scan.ts';
import { SCANNED_DATABASE, SCANNED_SLOTS } from './step-forms.ts';

/** Undefined when there is no key. Rejects with `ReplyError`. */
export async function firstKey(client: ClientConnection, ranges: readonly SlotRange[]): Promise<string | undefined> {
  for (const range of ranges) {
    const found = await (isDatabaseSlot(range.first) ? inDatabase(client, range.first) : inSlots(client, range));
    if (found !== undefined) return found;
  }
  return undefined;
}

async function inSlots(client: ClientConnection, { first, last }: SlotRange): Promise<string | undefined> {
  for (let place = { slot: first, position: 0 }; place.slot <= last;) {
    const end = Math.min(last, client.door.topology.tabletOf(place.slot)?.slotLast ?? last);
    const args = [String(end), formatCursor(place)];
    const { keys, next } = await step(client, place.slot, { name: '@SCAN', form: SCANNED_SLOTS, args });
    if (keys.length > 0) return keys[0];
    place = next;
  }
  return undefined;
}

async function inDatabase(client: ClientConnection, slot: number): Promise<string | undefined> {
  for (let cursor = 0; ;) {
    const { keys, next } = await step(client, slot, {
      name: '@SCANDB',
      form: SCANNED_DATABASE,
      args: [String(cursor)],
    });
    if (keys.length > 0 || next === 0) return keys[0];
    cursor = next;
  }
}

async function step<Result>(client: ClientConnection, slot: number, call: StepCall<Result>): Promise<Result> {
  await new Promise<void>((resolve) => client.door.clock.endOfTurn(resolve));
  if (client.isGone) throw replyError(ErrorText.clientGone);
  return resultOfStep(client.door, slot, { ...call, args: [...call.args, String(EXPIRED_PASSED_MAX.value), '', ''] });
}
