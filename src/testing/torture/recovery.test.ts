import { expect, test } from 'vitest';
import { RECOVERY_MS_MAX, Recovery } from './recovery.ts';

test('the last door decides, and writes from before the disruption do not count', async () => {
  let now_ms = 1_000;
  const written_ms = new Map(Object.entries({ cql: 1_001, postgres: 999 }));
  const recovery = new Recovery(written_ms, () => now_ms);
  const served = recovery.after('address');
  now_ms = 1_700;
  written_ms.set('postgres', 1_650);
  await served;
  expect([...recovery.slowest]).toEqual([['address', { door: 'postgres', duration_ms: 700 }]]);

  const stuck = recovery.after('clock');
  now_ms += RECOVERY_MS_MAX + 1;
  await expect(stuck).rejects.toThrow('the cql port acknowledged no write');
});
