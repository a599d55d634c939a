/**
 * Workloads in which one client takes data of its own through many steps and knows what each must answer. To the checker all of it is
 * one write of a register, which takes effect with the last step.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { RegisterInput, RegisterOutput } from '../../linearizability/models/register.ts';
import { NotDone, OutcomeOpen, WrongReply } from '../outcome.ts';
import type { Workload } from '../workload.ts';

/** Longer than any run, and shorter than the longest jump of a clock (faults/clocks.ts). */
export const LONG_LIFE_S = 20 * 3_600;
export const SHORT_LIFE_S = 1;
/** For the small jumps that nodes follow, and the skew between them that they leave alone. */
const CLOCK_MARGIN_MS = 1_000;

export interface LifeCycle<S> {
  /** All steps but the last; `read` sees nothing of them. */
  prepare(session: S, key: string, token: string): Promise<void>;
  publish(session: S, key: string, token: string): Promise<unknown>;
  /** The token, or null when nothing was published. Throws `WrongReply` when the data are not those of the token. */
  read(session: S, key: string): Promise<string | null>;
}

type AsRegister<S> = Omit<
  Workload<RegisterInput, RegisterOutput | undefined, S>,
  'name' | 'what' | 'protocol' | 'commands'
>;

export function asRegister<S>(cycle: LifeCycle<S>): AsRegister<S> {
  return {
    model: 'register',
    keys: 'fresh',
    clients_max: 1,
    draw: ({ token }) => ['set', token],
    async perform(session, key, input) {
      if (input[0] === 'get') return cycle.read(session, key);
      const token = String(input[1]);
      await cycle.prepare(session, key, token).catch((error: unknown) => {
        throw error instanceof OutcomeOpen ? new NotDone(error.message) : error;
      });
      await cycle.publish(session, key, token);
      return undefined;
    },
    read: ['get'],
    isWrite: (input) => input[0] !== 'get',
    trace: {
      written: (input) => (input[0] === 'set' ? [String(input[1])] : []),
      shown: (output) => (typeof output === 'string' ? [output] : []),
    },
  };
}

export function outliveShortLife(): Promise<void> {
  return sleep(SHORT_LIFE_S * 1_000 + CLOCK_MARGIN_MS);
}

export function expectReply(what: string, reply: unknown, expected: unknown): void {
  const [is, wanted] = [JSON.stringify(reply), JSON.stringify(expected)];
  if (is !== wanted) throw new WrongReply(`${what} answered ${is?.slice(0, 200)} instead of ${wanted.slice(0, 200)}`);
}
