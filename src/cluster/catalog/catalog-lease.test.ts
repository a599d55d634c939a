import { expect, test } from 'vitest';
import { CatalogLease, type CatalogLeaseOptions } from './catalog-lease.ts';

// Changes from before cluster version 3 have no fence, so only the metadata leader knows of them.
test('a tablet renews a lease, and only the metadata leader gives the first, from the version floor on', () => {
  let now_ms = 0;
  let leadsMetadata = false;
  let isBelowFloor = false;
  const lease = new CatalogLease({
    clock: { monotonic_ms: () => now_ms, wall_ms: () => now_ms },
    logger: { info() {}, warn() {} },
    fences: { grant: () => ({ version: 0, index: leadsMetadata ? 7 : 0 }) },
    self: () => 1,
    metadataLeader: () => 0,
    leaders: () => [],
    isBelowFloor: () => isBelowFloor,
    timeout_ms: 60_000,
  } as unknown as CatalogLeaseOptions);
  const stateLater = () => {
    now_ms += 10_000;
    lease.step();
    return lease.state;
  };
  lease.applied({ version: 0, index: 7 });
  expect(stateLater()).toBe('renewing');
  [leadsMetadata, isBelowFloor] = [true, true];
  expect([stateLater(), lease.isBehind]).toEqual(['renewing', true]);
  isBelowFloor = false;
  expect(stateLater()).toBe('held');
  leadsMetadata = false;
  expect(stateLater()).toBe('held');
});
