import { describe, expect, test } from 'vitest';
import { PACKAGED_POSTGRES } from '../../../test/support/probes.ts';
import { needs } from '../../../test/support/programs.ts';
import { PATIENCE, useServers } from './postgres.test-support.ts';
import { memberSlot } from './slots.ts';

const [, { name, programs }] = PACKAGED_POSTGRES;

describe.skipIf(programs === null)(`on ${name}${needs(programs !== null, 'it')}`, PATIENCE, () => {
  const rig = useServers(programs);

  test('members get slots for a lasting logical slot, and not for a temporary one', async () => {
    const primary = await rig.primary('a');
    const names = [memberSlot(2)];
    await primary.query("SELECT pg_create_logical_replication_slot('repack', 'pgoutput', true)");
    expect(await primary.walLevel()).toBe('logical');
    expect(await primary.keepMemberSlots(names)).toEqual([]);
    await primary.query("SELECT pg_create_logical_replication_slot('consumer', 'pgoutput')");
    expect(await primary.keepMemberSlots(names)).toEqual(names);
  });
});
