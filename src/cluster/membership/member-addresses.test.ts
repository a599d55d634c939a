import { expect, test } from 'vitest';
import { silentLogger } from '../../base/log.ts';
import { MemoryDisk } from '../../storage/memory-disk.test-support.ts';
import type { HostPort } from '../transport/peer-addresses.ts';
import type { Seed } from './cluster-messages.ts';
import { IdentityKeeper } from './identity-keeper.ts';
import { MemberAddresses, type MemberAddressesOptions } from './member-addresses.ts';

const FIRST: Seed = { node: 1, host: 'announced', port: 7071 };
const FURTHER: Seed = { node: 2, host: 'announced', port: 7072, sibling: { machine: 1, number: 2 } };
const OTHER: Seed = { node: 3, host: 'other', port: 7071 };

async function elsewhere(node: number, seeds: Seed[], configured: HostPort): Promise<HostPort[]> {
  const disk = new MemoryDisk();
  await disk.makeFolder('/data');
  const identity = new IdentityKeeper({ disk, folder: '/data', logger: silentLogger });
  await identity.change({ node, seeds });
  const options: Partial<MemberAddressesOptions> = { identity, configured: () => [configured] };
  return new MemberAddresses(options as MemberAddressesOptions).elsewhere();
}

test('a further process does not take the address at which its first one listens for another machine', async () => {
  expect(await elsewhere(2, [FIRST, FURTHER], { host: 'listening', port: 7071 })).toEqual([]);
  expect(await elsewhere(2, [FIRST, FURTHER, OTHER], FIRST)).toEqual([OTHER]);
});

test('a first process counts on the nodes that --join names, though it has not heard of them', async () => {
  expect(await elsewhere(1, [FIRST], OTHER)).toEqual([OTHER]);
  expect(await elsewhere(1, [FIRST, FURTHER], OTHER)).toEqual([OTHER]);
});
