import { expect, test } from 'vitest';
import { CatalogLease, type CatalogLeaseOptions } from './catalog-lease.ts';

// Changes from before cluster version 3 have no fence, so only the metadata leader knows of them.
test('a tablet renews a lease, and only the metadata leader gives the first', () => {
  let now_ms = 0;
  let leadsMetadata = false;
  const lease = new CatalogLease({
    clock: { monotonic_ms: () => now_ms, wall_ms: () => now_ms },
    logger: { info() {}, warn() {} },
    fences: { grant: () => ({ version: 0, index: leadsMetadata ? 7 : 0 }) },
    self: () => 1,
    metadataLeader: () => 0,
    leaders: () => [],
    isBelowFloor: () => false,
    timeout_ms: 60_000,
  } as unknown as CatalogLeaseOptions);
  const stateLater = () => {
    now_ms += 10_000;
    lease.step();
    return lease.state;
  };
  lease.applied({ version: 0, index: 7 });
  expect(stateLater()).toBe('renewing');
  leadsMetadata = true;
  expect(stateLater()).toBe('held');
  leadsMetadata = false;
  expect(stateLater()).toBe('held');
});
