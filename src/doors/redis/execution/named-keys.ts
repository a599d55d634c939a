/** The keys that a request names, which can be read from the disk before it runs. */
import type { ByteKey } from '../../../storage/ordered-store.ts';
import { isDatabaseSlot } from '../keys/databases.ts';
import { metaKey } from '../keys/key-layout.ts';
import { Request } from '../protocol/request.ts';
import { slotOf } from '../protocol/slot.ts';
import type { Command, CommandTable } from '../table/command-table.ts';

/** Steps without keys that only read. */
const READING_STEPS: ReadonlySet<string> = new Set([
  '@scan',
  '@scandb',
  '@keys',
  '@slotkeys',
  '@random',
  '@ft.search',
  '@ft.tally',
]);

/** Whether it can begin anew from any read before its first write. The others may have done by then what cannot be repeated. */
export function isRestartable({ hasKeys, isScript, fullName }: Command): boolean {
  return hasKeys ? !isScript : READING_STEPS.has(fullName);
}

/** As the store has them. */
export function namedKeys(table: CommandTable, request: Request, keySlot: number, keys: ByteKey[] = []): ByteKey[] {
  const command = table.resolve(request);
  const add = (index: number): void => {
    const slot = isDatabaseSlot(keySlot) ? keySlot : slotOf(request.buffer, request.start(index), request.end(index));
    keys.push(metaKey(slot, request.string(index)));
  };
  switch (command?.fullName) {
    case '@asuser':
      return namedKeys(table, request.tail(2), keySlot, keys);
    case '@block':
      // A client that is woken is served before the next command.
      return request.string(3) === 'first' ? namedKeys(table, request.tail(4), keySlot, keys) : keys;
    case '@watch':
      for (let index = 1; index < request.count; index += 1) add(index);
      return keys;
    case '@exec':
      for (const queued of queuedRequests(request)) namedKeys(table, queued, keySlot, keys);
      return keys;
    default:
      for (const { index } of command?.keyIndexes(request) ?? []) add(index);
      return keys;
  }
}

/** Of @EXEC watched (key stamp)* (argc argument*)*. */
export function queuedRequests(packed: Request): Request[] {
  const requests: Request[] = [];
  for (let at = 2 + 2 * Number(packed.string(1)); at < packed.count;) {
    const from = at + 1;
    at = from + Number(packed.string(at));
    requests.push(new Request(packed.buffer, packed.offsets.slice(from * 2, at * 2)));
  }
  return requests;
}
