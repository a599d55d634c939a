/**
 * Moves the database of the SQL workloads to new groups, whatever the nemesis does meanwhile, and gives each group a reader.
 * Groups stay, and each costs four servers. So few moves are to be completed, and those in between are given up.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { ClusterStatus } from '../../admin/cluster-status.ts';
import type { Prng } from '../../base/prng.ts';
import { PostgresError } from '../../pg/server/wire-client.ts';
import type { Cluster } from '../cluster.ts';
import type { ClusterNode } from '../cluster-node.ts';
import { connectPostgres } from './postgres-session.ts';
import {
  askPostgres,
  BOUND_MS,
  groupOfWorkloads,
  isMoving,
  LOG_OF_GROUPS,
  MOVING_DATABASE,
  setInAllGroups,
  untilGroupsAreWhole,
} from './sql-groups.ts';

export interface MoverOptions {
  readonly cluster: Cluster;
  readonly prng: Prng;
  readonly duration_ms: number;
  readonly say: (text: string) => void;
  readonly now: () => number;
}

/** The parts of the run after which a move is to be completed. */
const DUE = [0.1, 0.55];
/** A move may be completed before it can be given up. */
const GROUPS_MAX = 4;
/** In which a move can be given up. Some are over between two looks. */
const PHASES = ['copying', 'holding', 'splitting'];
const PAUSE_MS_MAX = 30_000;
const LOOK_MS = 100;
const ASK_MS = 5_000;

/** Makes the database, and waits for the first group's reader. */
export async function prepareMoves(cluster: Cluster): Promise<void> {
  const node = cluster.nodes[0] as ClusterNode;
  await untilGroupsAreWhole(cluster);
  await setInAllGroups(cluster, LOG_OF_GROUPS);
  const line = connectPostgres(node.host, node.ports.postgres, BOUND_MS);
  const reply = await line.send(`CREATE DATABASE ${MOVING_DATABASE}`).finally(() => line.close());
  const refusal = reply instanceof PostgresError ? reply.message : await askPostgres(node, 'readers', { count: 1 });
  if (refusal !== '') throw new Error(`moves were not prepared: ${refusal}`);
  await untilGroupsAreWhole(cluster);
}

export class Mover {
  /** How many moves were completed. */
  completed = 0;
  readonly #options: MoverOptions;
  #begin_ms = 0;
  #nextAt_ms = 0;
  /** The last move's group and phase, as they were told. */
  #told = '';
  /** The phases in which the move that was begun last is given up, unless it is due. */
  #givenUpIn = PHASES;
  #isStopping = false;
  #done: Promise<void> = Promise.resolve();

  constructor(options: MoverOptions) {
    this.#options = options;
  }

  start(): void {
    this.#begin_ms = this.#options.now();
    this.#done = this.#run();
  }

  async stop(): Promise<void> {
    this.#isStopping = true;
    await this.#done;
  }

  /** When everything is mended. Rejects when the last move does not end, or a group does not get all its servers. */
  async settle(): Promise<void> {
    const { cluster } = this.#options;
    const options = { timeout_ms: BOUND_MS, what: 'the end of the last move' };
    this.#note(await cluster.waitFor((status) => !isMoving(status), options));
    await untilGroupsAreWhole(cluster);
  }

  async #run(): Promise<void> {
    for (; !this.#isStopping; await sleep(LOOK_MS)) {
      const status = await this.#options.cluster.status().catch(() => null);
      if (status !== null) await this.#look(status);
    }
  }

  async #look(status: ClusterStatus): Promise<void> {
    const { prng, duration_ms, now } = this.#options;
    this.#note(status);
    const group = groupOfWorkloads(status);
    const isDue = now() - this.#begin_ms >= duration_ms * (DUE[this.completed] ?? Number.POSITIVE_INFINITY);
    if (isMoving(status)) {
      if (!isDue && this.#givenUpIn.includes(status.postgresMove?.phase ?? '')) await this.#ask('cancel-move', {});
    } else if (group?.availability === 'serving' && (group.readersWanted ?? 0) === 0) {
      await this.#ask('readers', { count: 1, group: group.id });
    } else if (now() >= this.#nextAt_ms && this.completed + 1 < GROUPS_MAX) {
      // One that is given up late may be completed, and the last group that there is room for ends all moves.
      this.#givenUpIn = PHASES.slice(this.completed < DUE.length ? prng.below(2) : 0);
      this.#pause();
      await this.#ask('move', { database: MOVING_DATABASE });
    }
  }

  #note(status: ClusterStatus): void {
    const { postgresMove: move, postgresGroups = [] } = status;
    this.completed = Math.max(this.completed, postgresGroups.length - 1 - Number(isMoving(status)));
    if (move === undefined || this.#told === `${move.to} ${move.phase}`) return;
    this.#told = `${move.to} ${move.phase}`;
    this.#options.say(`the database's move from group ${move.from} to ${move.to}: ${move.phase} ${move.problem}`);
    this.#pause();
  }

  #pause(): void {
    const { prng, duration_ms, now } = this.#options;
    this.#nextAt_ms = now() + prng.fraction() * Math.min(PAUSE_MS_MAX, duration_ms / 10);
  }

  /** A refusal is no defect while faults go on. */
  async #ask(action: string, body: Record<string, unknown>): Promise<void> {
    const { cluster, prng, say } = this.#options;
    const awake = cluster.nodes.filter(({ running, paused }) => running && !paused);
    const refusal = awake.length === 0 ? '' : await askPostgres(prng.pick(awake), action, body, ASK_MS);
    if (refusal !== '') say(`pg ${action} refused: ${refusal}`);
  }
}
