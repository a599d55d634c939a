/** An exception in a read fails that request, also in a later turn than the one that took it in. */
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { startDoor, type TestDoor } from '../conformance/test-door.test-support.ts';
import type { WireClient } from '../conformance/wire-client.test-support.ts';
import { ResultWriter } from '../planning/result-writer.ts';
import { CommandReader, CommandWriter } from '../rows/byte-codec.ts';
import { PageWriter } from '../rows/page-writer.ts';

const SELECT = 'SELECT count(*) FROM ks.t';
let door: TestDoor;
let client: WireClient;

beforeAll(async () => {
  door = await startDoor(6, undefined, 3);
  client = await door.connect();
  await client.query("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}");
  await client.query('CREATE TABLE ks.t (k int PRIMARY KEY)');
});
afterAll(() => door.stop());

it.each<[string, object, string]>([
  ['reading', PageWriter.prototype, 'take'],
  ['encoding', CommandWriter.prototype, 'take'],
  ['decoding', CommandReader.prototype, 'end'],
  ['shaping the result', ResultWriter.prototype, 'row'],
])('at each step of %s', async (_, prototype, name) => {
  const methods = prototype as Record<string, (...args: unknown[]) => unknown>;
  const original = methods[name];
  for (let failing = 1, isReached = true; isReached; failing += 1) {
    let calls = 0;
    const spy = vi.spyOn(methods, name).mockImplementation(function (this: unknown, ...args) {
      calls += 1;
      if (calls === failing) throw new RangeError('a defect');
      return original?.apply(this, args);
    });
    const answer = await client.query(SELECT).finally(() => spy.mockRestore());
    isReached = calls >= failing;
    expect(answer.at(-1), `call ${failing}`).toMatch(isReached || failing === 1 ? /^error 0000 .*defect/ : '= 0');
    expect((await client.query(SELECT)).at(-1)).toBe('= 0');
  }
});
