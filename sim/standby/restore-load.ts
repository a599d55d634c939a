/** Restores the recording of another cluster into that of a run, by the shipped command, which is killed and run again under the faults. */
import type { ClusterLink } from '../../src/backup/cluster-link.ts';
import type { ObjectRef, Repository, Seal } from '../../src/backup/repository/types.ts';
import { restore } from '../../src/backup/restore.ts';
import type { Prng } from '../../src/base/prng.ts';
import { type Asker, isRetriable } from '../../src/cluster/backup/messages.ts';
import { NEWEST_VERSION } from '../../src/cluster/cluster-version.ts';
import type { SimWorld } from '../cluster/sim-world.ts';
import { ClientMachine } from '../doors/client-machine.ts';
import { StandbyOracle } from '../oracles/standby-oracle.ts';
import { Violation } from '../oracles/violation.ts';
import { applySizes } from '../swarm.ts';
import { PairLoad } from './pair-load.ts';
import { Recording } from './recording.ts';
import { SimLink } from './sim-link.ts';

const COMMAND_LIFE_MS = 1_500;
const READ_MS = 15;
const FINISH_MS = 120_000;

export class RestoreLoad {
  readonly #world: SimWorld;
  readonly #machine: ClientMachine;
  readonly #recording: Recording;
  readonly #oracle: StandbyOracle;
  readonly #seal: Seal;
  /** A command has asked to open the doors. */
  #isFinishing = false;
  #isDone = false;
  #awaited = 'the restore';

  /** Runs the cluster that is backed up. */
  constructor(world: SimWorld, prng: Prng) {
    this.#recording = new Recording(world, prng.fork());
    this.#recording.run();
    applySizes(world.swarm);
    this.#world = world;
    this.#machine = new ClientMachine(world, prng);
    const { seals } = this.#recording;
    this.#oracle = new StandbyOracle(world, this.#recording.world.raft, seals);
    this.#seal = prng.pick(seals);
  }

  start(): void {
    this.#world.spawn(this.#operate());
  }

  /** When the faults have healed. */
  finish(): void {
    this.#world.run(this.#world.scheduler.now_ms + FINISH_MS, () => this.#isDone);
    if (!this.#isDone) throw new Violation('restore-stuck', `waiting for ${this.#awaited}`);
  }

  async #operate(): Promise<void> {
    const machine = this.#machine;
    await machine.pause(this.#world.swarm.faultsFrom_ms);
    for (let life_ms = COMMAND_LIFE_MS; !(await this.#runCommand(life_ms)); life_ms *= 1.2);
    this.#awaited = 'writes';
    const load = new PairLoad(machine);
    await load.write((hasSchema) => !hasSchema);
    await load.settle((text) => {
      this.#awaited = `the background, with ${text}`;
    });
    this.#isDone = true;
  }

  /** False when it was killed, or has given up. Its last requests may still arrive. */
  async #runCommand(life_ms: number): Promise<boolean> {
    const link = new SimLink(this.#machine, () => undefined, /another restore has taken|is not empty/);
    const running = restore({
      link: this.#clusterOver(link),
      repository: this.#repository(),
      selection: { kind: 'whole' },
      report: (line, kind) => kind !== 'progress' && this.#world.loggerFor(0).info({}, line),
    }).then(
      () => true,
      (error: unknown) => (isRetriable(error) ? false : Promise.reject(error)),
    );
    await Promise.race([running, this.#machine.pause(life_ms)]);
    // Once the doors may have opened, another run would rightly find the cluster in use.
    if (this.#isFinishing) return running;
    link.awake = new Promise(() => undefined);
    return false;
  }

  #clusterOver(link: SimLink): ClusterLink {
    const ask: Asker['ask'] = async (name, args, options) => {
      if (name !== 'restore-finish') return link.ask(name, args, options);
      await link.awake;
      this.#isFinishing = true;
      await this.#machine.pause(0);
      this.#oracle.checkRestored(Number(this.#seal.name));
      for (;;) {
        const answer = await link.ask<never>(name, args, options).catch(() => undefined);
        if (answer !== undefined) return answer;
      }
    };
    return { ask, clusterVersion: NEWEST_VERSION, tablets: [], refresh: async () => undefined } as never;
  }

  #repository(): Repository {
    const { seals, objects } = this.#recording;
    const seal = this.#seal;
    const ref = { ...seal, place: seal.name };
    const repository: Partial<Repository> = {
      seals: async () => [ref],
      findSeal: async () => ref,
      lineage: async () => seals.filter(({ chain, number }) => chain === seal.chain && number <= seal.number),
      checkPresent: async () => undefined,
      whileReading: (_chain, work) => work(),
      get: async ({ name }: ObjectRef) => {
        await this.#machine.pause(READ_MS);
        return Buffer.from(objects[Number(name)] as Buffer);
      },
    };
    return repository as Repository;
  }
}
