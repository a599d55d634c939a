/** A node: its process, its server, and what it knows of the others. */
import { type DurableState, NEW_MEMBER } from '../durable-state.ts';
import type { LeaseSupport } from '../failover/lease-support.ts';
import type { PrimaryLease } from '../failover/primary-lease.ts';
import { Suspicion } from '../members/suspicion.ts';
import { SimInstallation } from './sim-installation.test-support.ts';
import type { Replica, SimServer } from './sim-server.test-support.ts';

/**
 * Of a node that lives. `stalled`: its server does nothing. `absent`: it has none. `stuck`: a step never ends.
 * `lossy`: only its heartbeats get through.
 */
export const SICKNESSES = ['stalled', 'absent', 'stuck', 'lossy'] as const;
export type Sickness = (typeof SICKNESSES)[number];

interface Leases {
  newLease(node: SimNode): PrimaryLease;
  newSupport(node: SimNode): LeaseSupport;
}

export class SimNode {
  readonly id: number;
  readonly server: SimServer;
  readonly installation = new SimInstallation();
  isUp = true;
  downSince_ms = 0;
  isPaused = false;
  sickness: Sickness | null = null;
  sickSince_ms = 0;
  readonly suspicion = new Suspicion();
  /** An operator has asked for its removal. */
  isLeaving = false;
  /** It never starts again. */
  isGone = false;
  /** The version of the record that it has applied. */
  version = 0;
  state: DurableState = NEW_MEMBER;
  /** Ends of steps that are under way are void when this has changed. */
  life = 0;
  busyUntil_ms = 0;
  hasTakenPart = false;
  isWitness = false;
  stage = '';
  stageSince_ms = 0;
  /** Whom its server is connected to as a standby, and as what. */
  upstream: SimNode | null = null;
  replica: Replica | null = null;
  /** How far gateways know its server to be: they ask it now and then, and remember the answer while an epoch lasts. */
  known: { readonly epoch: number; readonly replayed: number } = { epoch: 0, replayed: 0 };
  /** Its server replays what it had, and takes no clients. */
  isReplaying = false;
  /** Its primary has another history than the one that it asks for. */
  isRefused = false;
  /** Its data was found to be a copy without the rest of it. */
  isPartial = false;
  /** Promises of its life before may run until then. */
  mayVoteAt_ms = 0;
  /** The support that it gives, by node. */
  readonly supportUntil_ms = new Map<number, number>();
  readonly generation = new Map<number, number>();
  /** The support that it was given, by node. */
  readonly counted = new Map<number, { readonly generation: number; readonly until_ms: number }>();
  /** Nodes whose heartbeats it ignores until its support has run out. */
  readonly endsSupportFor = new Set<number>();
  lease: PrimaryLease;
  support: LeaseSupport;

  constructor(id: number, server: SimServer, leases: Leases) {
    this.id = id;
    this.server = server;
    this.lease = leases.newLease(this);
    this.support = leases.newSupport(this);
  }
}
