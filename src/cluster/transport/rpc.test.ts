import { expect, test } from 'vitest';
import { count } from '../../base/shape.ts';
import { ClusterVersion } from '../cluster-version.ts';
import type { ServiceHandler } from './calls.ts';
import { Rpc } from './rpc.ts';
import { ManualClock } from './world.test-support.ts';

const DOUBLE = { name: 'double', since: ClusterVersion.v0_7, argument: count, result: count };
const TIMEOUT_MS = 100;

/** Node 0 calls; node 1 speaks `version`. */
function pair(version: number = ClusterVersion.v0_7) {
  const clock = new ManualClock();
  const handlers: ServiceHandler[] = [];
  const nodeOf = (self: number): Rpc =>
    new Rpc({
      clock,
      self: () => self,
      versionOf: () => version,
      calls: {
        serve: (_service, handler) => handlers.push(handler),
        call: (node, _service, request, onReply) =>
          handlers[node]?.(self, Buffer.from(request), (reply) => onReply(Buffer.from(reply), true)),
      },
    });
  return { clock, caller: nodeOf(0), callee: nodeOf(1) };
}

test('a peer and the node itself answer, also with a result that is falsy', async () => {
  const { caller, callee } = pair();
  for (const rpc of [caller, callee]) rpc.serve(DOUBLE, (value) => 2 * value);
  expect(await Promise.all([0, 1].map((node) => caller.call(node, DOUBLE, 2, TIMEOUT_MS)))).toEqual([4, 4]);
  expect(await caller.call(1, DOUBLE, 0, TIMEOUT_MS)).toBe(0);
});

test('an unknown procedure, and an argument or a result of another shape, give null', async () => {
  const { caller, callee } = pair();
  expect(await caller.call(1, DOUBLE, 1, TIMEOUT_MS)).toBeNull();
  callee.serve(DOUBLE, (value) => -value);
  expect(await caller.call(1, DOUBLE, -1, TIMEOUT_MS)).toBeNull();
  expect(await caller.call(1, DOUBLE, 1, TIMEOUT_MS)).toBeNull();
});

test('a node of an earlier release is not asked', async () => {
  const { caller, callee } = pair(ClusterVersion.v0_6);
  callee.serve(DOUBLE, (value) => 2 * value);
  expect(await caller.call(1, DOUBLE, 1, TIMEOUT_MS)).toBeNull();
});

test('a call that is not answered times out', async () => {
  const { clock, caller, callee } = pair();
  callee.serve(DOUBLE, () => new Promise(() => undefined));
  const result = caller.call(1, DOUBLE, 1, TIMEOUT_MS);
  clock.advance(TIMEOUT_MS);
  expect(await result).toBeNull();
});
