import { expect, test } from 'vitest';
import type { Chosen } from '../pool/causal-reads.ts';
import { routesTo } from '../pool/routes.test-support.ts';
import { ConnectionWait, type WaitingSession } from './connection-wait.ts';
import type { SessionContext } from './session-context.ts';
import { SessionSettings } from './settings.ts';

test('the server that was chosen for a cancelled read is not taken for the next', () => {
  const choices: Chosen[] = [];
  const queue: unknown[] = [];
  const routes = routesTo([{}]);
  const host = {
    routes,
    revocations: { floor: null as bigint | null },
    causalReads: { choose: (each: Chosen) => choices.push(each) },
  };
  const pool = { kind: 'read', take: (waiter: unknown) => queue.push(waiter), forget: () => queue.pop() };
  const session = { pool, settings: SessionSettings.none, identity: { processId: 1 } };
  const wait = new ConnectionWait(session as unknown as WaitingSession, host as unknown as SessionContext, false);
  wait.begin();
  wait.end();
  host.revocations.floor = 0n;
  wait.begin();
  expect(choices).toHaveLength(1);
  choices[0]?.(2);
  expect(queue).toHaveLength(1);
});
