/**
 * The processes of a machine take turns at its ports, so each would allow its own share of guesses. They tell each other of failed
 * logins, and of the first good one of a user from an address, which earns that pair a larger allowance.
 */
import { flag, recordOf, text } from '../../base/shape.ts';
import { processesOf } from '../machines.ts';
import type { Rpc } from '../transport/rpc.ts';
import type { ClusterView } from '../view.ts';
import type { AccessControl } from './access-control.ts';

const LOGIN = {
  name: 'access.login',
  argument: recordOf({ user: text, from: text, isRight: flag }),
  result: flag,
};
const TIMEOUT_MS = 1_000;

export function shareLogins({ throttle }: AccessControl, rpc: Rpc, view: () => ClusterView): void {
  rpc.serve(LOGIN, ({ user, from, isRight }) => {
    throttle.heard(user, from, isRight);
    return true;
  });
  throttle.onNews = (user, from, isRight) => {
    const { nodes, self } = view();
    for (const { id } of processesOf(nodes, self))
      if (id !== self) void rpc.call(id, LOGIN, { user, from, isRight }, TIMEOUT_MS);
  };
}
