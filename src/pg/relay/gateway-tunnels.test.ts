import { PassThrough } from 'node:stream';
import { expect, test } from 'vitest';
import { GatewayTunnels } from './gateway-tunnels.ts';

test('the connections of a node end when it is considered dead, and only those', () => {
  const tunnels = new GatewayTunnels();
  const [one, two] = [new PassThrough(), new PassThrough()];
  tunnels.add(1, one);
  tunnels.add(2, two);
  tunnels.endThoseOfDeadNodes(() => false);
  // Nobody has heard of them yet.
  expect([one.destroyed, two.destroyed]).toEqual([false, false]);
  tunnels.endThoseOfDeadNodes(() => true);
  tunnels.endThoseOfDeadNodes((node) => node === 2);
  expect([one.destroyed, two.destroyed]).toEqual([true, false]);
});
