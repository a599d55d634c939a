import { expect, test, vi } from 'vitest';
import { type Audience, Effects } from '../notifications/effects.ts';
import { AbsentKeys, MARK_MS } from './absent-keys.ts';
import { Keyspace } from './keyspace.ts';
import { headerBytes, ValueType, writeHeader } from './value.ts';

function stringValue(expire_ms: number): Buffer {
  const value = Buffer.alloc(headerBytes(expire_ms));
  writeHeader(value, ValueType.string, 0, 1, 1, expire_ms);
  return value;
}

test('only the write of a key that was absent or had expired looks for its mark', () => {
  const absentKeys = new AbsentKeys();
  const created = vi.spyOn(absentKeys, 'created');
  const effects = new Effects({
    absentKeys,
    blocking: { queues: { keyChanged: () => undefined } },
    configuration: { eventClasses: '' },
    pubsub: { isTracked: false },
  } as unknown as Audience);
  effects.begin(1000);
  const before = {
    absent: undefined,
    lasting: stringValue(0),
    expiring: stringValue(1001),
    expired: stringValue(1000),
  };
  for (const [key, stored] of Object.entries(before))
    effects.keyChanged(1, key, stored, stringValue(0), new Keyspace());
  expect(created.mock.calls.map(([, key]) => key)).toEqual(['absent', 'expired']);
});

test('a mark lasts its time and is forgotten in the end', () => {
  const keys = new AbsentKeys();
  const mark = keys.watch(1, 'key', 1, 1000);
  keys.created(1, 'other', 1000 + MARK_MS);
  expect(keys.markOf(1, 'key', 1)).toBe(mark);
  keys.created(1, 'other', 1000 + 2 * MARK_MS);
  expect(keys.markOf(1, 'key', 1)).toBeUndefined();
});
