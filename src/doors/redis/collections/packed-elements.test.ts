import { afterEach, expect, test, vi } from 'vitest';
import { openTransaction } from '../../../tablet/transactions.test-support.ts';
import { OfflineExecutor } from '../offline-executor.ts';
import { Request } from '../protocol/request.ts';

afterEach(() => vi.restoreAllMocks());

const CASES = [
  ['HSET k m# v', 'HSET k m50 longer|HSET k new v|HDEL k m7|HLEN k|HGET k m99'],
  ['RPUSH k m#', 'LPUSH k v|RPOP k|LSET k 5 v|LINDEX k 70|LRANGE k 0 -1|LREM k -1 m3|LTRIM k 1 -2'],
  ['ZADD k # m#', 'ZADD k 70 m3|ZADD k 5 new|ZREM k m9|ZRANK k m80|ZRANGE k 0 -1|ZCOUNT k 5 50'],
  ['SADD k #', 'SADD k -5|SREM k 7|SCARD k'],
] as const;

function filled(fill: string) {
  const map = openTransaction();
  const executor = new OfflineExecutor(1);
  const run = (line: string) => executor.run(map, Request.from(line.split(' ')));
  for (let number = 0; number < 100; number += 1) run(fill.replaceAll('#', String(number)));
  return { map, run };
}

test.each(CASES)('after %s, commands make no strings of the other elements', (fill, lines) => {
  const { run } = filled(fill);
  const decode = vi.spyOn(Buffer.prototype as Buffer, 'latin1Slice');
  for (const line of lines.split('|')) {
    decode.mockClear();
    run(line);
    expect(decode.mock.calls.length, line).toBeLessThan(10);
  }
});

test.each(CASES)('after %s, commands leave the value that they have read as it was', (fill, lines) => {
  const { map, run } = filled(fill);
  for (const line of lines.split('|')) {
    const values: Buffer[] = [];
    map.scan('', '\xff', false, (_key, value) => values.push(value) > 0);
    const before = Buffer.concat(values);
    run(line);
    expect(Buffer.concat(values).equals(before), line).toBe(true);
  }
});
