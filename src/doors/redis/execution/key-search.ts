/**
 * Finds keys among very many that have expired or that the user does not see, by steps of SCAN between which other clients have their
 * turn. The searches reject with `ReplyError`.
 */
import { SLOT_COUNT } from '../../../cluster/view.ts';
import { keysInSight, type Sight } from '../acl/sight.ts';
import { isDatabaseSlot, type SlotRange } from '../keys/databases.ts';
import { POSITION_BITS } from '../keys/scan-hash.ts';
import { ErrorText, replyError } from '../protocol/errors.ts';
import type { ClientConnection } from '../server/connection-view.ts';
import { resultOfStep, type StepCall } from './fan-out.ts';
import { EXPIRED_PASSED_MAX, formatCursor } from './scan.ts';
import { SCANNED_DATABASE, SCANNED_SLOTS } from './step-forms.ts';

/** Null where the user sees every key of the database. Else the keys that leaders send have to be sifted. */
export function narrowSightOf({ door, user }: ClientConnection): Sight | null {
  const sight = door.acl.sightOf(user);
  return sight === null || sight.seesAllKeys ? null : sight;
}

/** One of the first keys in sight behind a drawn place. Undefined when there is none. */
export async function someKey(
  client: ClientConnection,
  ranges: readonly SlotRange[],
  sight: Sight | null,
): Promise<string | undefined> {
  for (const steps of walksFromDrawnPlace(client, ranges)) {
    for await (const keys of steps) {
      const seen = keysInSight(sight, keys);
      if (seen.length > 0) return seen[client.door.prng.below(seen.length)];
    }
  }
  return undefined;
}

/** The first keys in sight, of a slot of the spread database. */
export async function keysOfSlot(
  client: ClientConnection,
  slot: number,
  count: number,
  sight: Sight,
): Promise<string[]> {
  // A scan may return a key twice.
  const found = new Set<string>();
  for await (const keys of inSlots(client, { first: slot, last: slot })) {
    for (const key of keysInSight(sight, keys)) found.add(key);
    if (found.size >= count) break;
  }
  return [...found].slice(0, count);
}

/** Together they pass all keys of the ranges. */
function walksFromDrawnPlace(client: ClientConnection, ranges: readonly SlotRange[]): AsyncGenerator<string[]>[] {
  const { prng } = client.door;
  const only = ranges[0]?.first;
  if (only !== undefined && isDatabaseSlot(only)) {
    const drawn = prng.uint32() * 2 ** (POSITION_BITS - 32);
    return [inDatabase(client, only, drawn, Number.POSITIVE_INFINITY), inDatabase(client, only, 0, drawn)];
  }
  const drawn = prng.below(SLOT_COUNT);
  const behind = ranges.map(({ first, last }) => ({ first: Math.max(first, drawn), last }));
  const before = ranges.map(({ first, last }) => ({ first, last: Math.min(last, drawn - 1) }));
  return [...behind, ...before].map((range) => inSlots(client, range));
}

async function* inSlots(client: ClientConnection, { first, last }: SlotRange): AsyncGenerator<string[]> {
  for (let place = { slot: first, position: 0 }; place.slot <= last;) {
    const end = Math.min(last, client.door.topology.tabletOf(place.slot)?.slotLast ?? last);
    const args = [String(end), formatCursor(place)];
    const { keys, next } = await step(client, place.slot, { name: '@SCAN', form: SCANNED_SLOTS, args });
    yield keys;
    place = next;
  }
}

async function* inDatabase(
  client: ClientConnection,
  slot: number,
  from: number,
  end: number,
): AsyncGenerator<string[]> {
  for (let cursor = from; cursor < end;) {
    const args = [String(cursor)];
    const { keys, next } = await step(client, slot, { name: '@SCANDB', form: SCANNED_DATABASE, args });
    yield keys;
    if (next === 0) return;
    cursor = next;
  }
}

async function step<Result>(client: ClientConnection, slot: number, call: StepCall<Result>): Promise<Result> {
  await new Promise<void>((resolve) => client.door.clock.endOfTurn(resolve));
  if (client.isGone) throw replyError(ErrorText.clientGone);
  return resultOfStep(client.door, slot, { ...call, args: [...call.args, String(EXPIRED_PASSED_MAX.value), '', ''] });
}
