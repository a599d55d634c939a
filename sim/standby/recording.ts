/** The life of a primary, which runs before its standby: what its backup has stored, and when. */
import type { Capture } from '../../src/backup/capture.ts';
import type { ObjectRef, Seal } from '../../src/backup/repository/types.ts';
import type { Prng } from '../../src/base/prng.ts';
import { StreamVersion } from '../../src/cluster/backup/stream.ts';
import { NEWEST_VERSION } from '../../src/cluster/cluster-version.ts';
import { sectionsOf } from '../../src/cluster/view.ts';
import { SimWorld } from '../cluster/sim-world.ts';
import { ClientMachine } from '../doors/client-machine.ts';
import { Injector } from '../faults/injector.ts';
import { drawSchedule } from '../faults/schedule.ts';
import { PRIMARY_FOCUS } from '../focus.ts';
import { BackupLoad, type BackupRecorder } from '../load/backup-load.ts';
import { Violation } from '../oracles/violation.ts';
import { applySizes, drawSwarm } from '../swarm.ts';
import { EventKind } from '../world/scheduler.ts';
import { PairLoad } from './pair-load.ts';

const LAST_SEAL_MS = 40_000;
/** What some objects claim to hold, so that a step takes several rounds. */
const LARGE_BYTES = 4 * 1_048_576;

export class Recording implements BackupRecorder {
  readonly world: SimWorld;
  /** The name of a seal or an object is its place here. `at_ms` is simulated time, which begins anew for the standby. */
  readonly seals: (Seal & { readonly at_ms: number })[] = [];
  readonly objects: Buffer[] = [];
  readonly #prng: Prng;
  readonly #hasLargeBases: boolean;
  readonly #unsealed: ObjectRef[] = [];
  #capture: Capture | undefined;

  constructor(standby: SimWorld, prng: Prng) {
    this.#prng = prng;
    const { door, copiesLargeBases = false } = standby.swarm;
    this.#hasLargeBases = copiesLargeBases;
    const swarm = drawSwarm(prng, (random) => ({ ...PRIMARY_FOCUS.shape(random), ...(door && { door, clients: 0 }) }));
    // The histories of the standby's own clients begin with empty slots.
    do this.world = new SimWorld(swarm, prng.fork());
    while (this.world.slots.some((slot) => standby.slots.includes(slot)));
    this.world.onLog = (machine, text, fields) =>
      standby.onLog?.(machine, `primary at ${this.world.scheduler.now_ms.toFixed(3)}: ${text}`, fields);
  }

  /** It ends in the middle of its load, as in a disaster. */
  run(): void {
    const { world, seals } = this;
    const { swarm } = world;
    const injector = new Injector(world, drawSchedule(this.#prng.fork(), swarm, PRIMARY_FOCUS));
    applySizes(swarm);
    world.start();
    injector.start();
    const backup = new BackupLoad(world, this.#prng.fork(), this);
    const start_ms = this.#hasLargeBases ? swarm.faultsFrom_ms + (this.#prng.fraction() * swarm.safety_ms) / 2 : 0;
    if (start_ms === 0) backup.start();
    else world.scheduler.plan(start_ms, EventKind.client, null, () => backup.start());
    world.spawn(new PairLoad(new ClientMachine(world, this.#prng.fork())).write(() => true));
    world.run(swarm.faultsFrom_ms + swarm.safety_ms);
    injector.heal(new Set());
    const { length } = seals;
    world.run(world.scheduler.now_ms + LAST_SEAL_MS, () => seals.length > length);
    if (seals.length === 0) throw new Violation('backup-failed', 'the primary has made no restore point');
  }

  written(records: Buffer): void {
    if (records.length === 0) return;
    const bytes = this.#prng.chance(this.#hasLargeBases ? 0.5 : 0.2) ? LARGE_BYTES : records.length;
    this.#unsealed.push({ name: String(this.objects.push(records) - 1), bytes, storedBytes: bytes, sha256: '' });
  }

  sealed(capture: Capture, time_ms: number): void {
    const name = String(this.seals.length);
    // A new capture copies all tablets again. That is a full backup, and as good as new bases in the same chain.
    const parent = capture === this.#capture || this.#prng.chance(0.5) ? this.seals.at(-1) : undefined;
    this.#capture = capture;
    const detail = {
      version: StreamVersion.slices,
      tablets: capture.tablets.flatMap(sectionsOf),
      positions: capture.positions,
    };
    this.seals.push({
      name,
      chain: parent?.chain ?? name,
      number: (parent?.number ?? 0) + 1,
      parent: parent?.name ?? null,
      time_ms,
      at_ms: this.world.scheduler.now_ms,
      clusterId: 'primary',
      writtenBy: '',
      clusterVersion: NEWEST_VERSION,
      pause_ms: 0,
      parts: { tablets: { objects: this.#unsealed.splice(0), detail } },
    });
  }
}
