/** The way of a follower or command to the standby. It asks again as `ClusterLink` does, and some requests arrive once more, much later. */
import {
  type Answer,
  type Asker,
  type AskOptions,
  isRetriable,
  unavailable,
} from '../../src/cluster/backup/messages.ts';
import type { ClientMachine } from '../doors/client-machine.ts';
import { askNode } from '../load/ask-node.ts';

const RETRY_MS = 40;
const ECHO = { share: 0.05, mean_ms: 700 };

export class SimLink implements Asker {
  readonly clusterId = 'standby';
  /** Its process stands still until then. */
  awake: Promise<unknown> = Promise.resolve();
  readonly #machine: ClientMachine;
  readonly #beforeEach: () => void;
  readonly #lateErrors: RegExp | undefined;

  /** `lateErrors`: what a request may be refused with that nobody waits for any more. */
  constructor(machine: ClientMachine, beforeEach: () => void, lateErrors?: RegExp) {
    this.#lateErrors = lateErrors;
    this.#machine = machine;
    this.#beforeEach = beforeEach;
  }

  async ask<Result>(name: string, args: unknown, options?: AskOptions): Promise<Answer<Result>> {
    const machine = this.#machine;
    const send = () => this.#send<Result>(name, JSON.parse(JSON.stringify(args)), options);
    if (machine.prng.chance(ECHO.share)) void machine.pause(ECHO.mean_ms).then(send);
    for (;;) {
      await this.awake;
      const answer = await send();
      if (answer !== undefined) return answer;
      if (machine.prng.chance(0.02)) throw unavailable('the cluster has not answered for too long');
      await machine.pause(RETRY_MS);
    }
  }

  /** Undefined after an error. A follower outlasts all of them, so one that cannot pass ends the run here. */
  async #send<Result>(name: string, args: unknown, options?: AskOptions): Promise<Answer<Result> | undefined> {
    const { world, prng } = this.#machine;
    // The oracles see a commit after the event in which it happens.
    await this.#machine.pause(0);
    this.#beforeEach();
    const { process } = prng.pick(world.machines);
    if (!process?.alive || process.cluster.host === null) return undefined;
    return askNode<Result>(world.scheduler, process, [name, args, options]).catch((error: Error) => {
      if (!isRetriable(error) && !this.#lateErrors?.test(error.message))
        world.fail('standby-request', `${name}: ${error.stack}`);
      return undefined;
    });
  }
}
