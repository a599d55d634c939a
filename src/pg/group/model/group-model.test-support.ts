/**
 * The decisions of a group (`nextStep`, `changeGroup`, `PrimaryLease`) with simulated servers, on a simulated clock: nodes are killed,
 * paused and cut off, servers are killed, everything takes time, and one seed makes one run.
 *
 *   ModelClock -> SimNetwork -> SimLiveness -> SimMetadata -> SimReplication -> SimMembers -> SimClients, Nemesis -> Operators, Maintenance
 *
 * What is known to be wrong is found by `Oracles`; and when the faults end, the group has to serve.
 */
import { acknowledgersOf, type GroupRecord, hasNode, membersOf, readersOf, VOTERS_MAX } from '../group-record.ts';
import { BrokenRules, type Sabotage } from './broken-rules.test-support.ts';
import { Maintenance } from './maintenance.test-support.ts';
import { ModelClock } from './model-clock.test-support.ts';
import { Nemesis } from './nemesis.test-support.ts';
import { Operators } from './operators.test-support.ts';
import { Oracles } from './oracles.test-support.ts';
import { SimClients } from './sim-clients.test-support.ts';
import { SimLiveness } from './sim-liveness.test-support.ts';
import { SimMembers } from './sim-members.test-support.ts';
import { SimMetadata, zoneOf } from './sim-metadata.test-support.ts';
import { SimNetwork } from './sim-network.test-support.ts';
import { type Sickness, SimNode } from './sim-node.test-support.ts';
import { SimReaders } from './sim-readers.test-support.ts';
import { SimReplication } from './sim-replication.test-support.ts';
import { SimServer } from './sim-server.test-support.ts';

const HEARTBEAT_MS = 100;
const CHECK_MS = 5;
/** Enough for a few failed attempts, clones and leases. */
const HEALING_MS = 60_000;

export interface ModelResult {
  readonly violations: readonly string[];
  readonly acknowledged: number;
  readonly epochs: number;
  readonly readerReads: number;
  /** How often the members changed. */
  readonly revisions: number;
  /** As the run ends. */
  readonly record: GroupRecord;
  /** From the end of the faults until the group was whole. */
  readonly healing_ms: number;
  readonly outcome: string;
}

export class GroupModel {
  readonly #clock: ModelClock;
  readonly #nodes: SimNode[] = [];
  readonly #oracles = new Oracles();
  readonly #liveness: SimLiveness;
  readonly #metadata: SimMetadata;
  readonly #replication: SimReplication;
  readonly #members: SimMembers;
  readonly #clients: SimClients;
  readonly #nemesis: Nemesis;
  readonly #operators: Operators;
  readonly #maintenance: Maintenance;
  readonly #readers: SimReaders;
  readonly #addNode: () => void;

  constructor(seed: number, sabotage: readonly Sabotage[] = [], size = 3) {
    const oracles = this.#oracles;
    const nodes = this.#nodes;
    const clock = new ModelClock(seed);
    const network = new SimNetwork(clock);
    const rules = new BrokenRules(sabotage, clock, network, nodes);
    const liveness = new SimLiveness(clock, network, nodes, rules);
    const server = {
      named: (name: string) => rules.named(name),
      acknowledged: oracles.noteAcknowledged.bind(oracles),
    };
    const newNode = (): SimNode => {
      const made = new SimNode(nodes.length + 1, new SimServer(server), liveness);
      nodes.push(made);
      return made;
    };
    while (nodes.length < size) newNode();
    const parts = { clock, network, liveness, rules, nodes, oracles };
    const metadata = new SimMetadata({
      ...parts,
      opened: (record) => oracles.checkOpening(record, (nodes[record.primary - 1] as SimNode).server),
    });
    const replication = new SimReplication({ ...parts, metadata });
    const members = new SimMembers({ ...parts, metadata, replication });
    this.#clock = clock;
    this.#liveness = liveness;
    this.#metadata = metadata;
    this.#replication = replication;
    this.#members = members;
    this.#clients = new SimClients({ ...parts, metadata, members });
    this.#nemesis = new Nemesis({ ...parts, metadata, replication, members });
    this.#maintenance = new Maintenance({ ...parts, metadata, replication, members, nemesis: this.#nemesis });
    this.#readers = new SimReaders({ ...parts, metadata, replication, members });
    this.#addNode = () => this.#start(newNode());
    this.#operators = new Operators({
      ...parts,
      metadata,
      replication,
      members,
      nemesis: this.#nemesis,
      clients: this.#clients,
      addNode: this.#addNode,
    });
  }

  run(
    duration_ms: number,
    { hasOperators = false, hasMaintenance = false, hasReaders = false, hasZones = false } = {},
  ): ModelResult {
    const { violations } = this.#oracles;
    for (const node of this.#nodes) this.#start(node);
    this.#nemesis.begin();
    if (hasOperators) this.#operators.begin();
    if (hasOperators || hasZones) this.#checkQuorums();
    this.#metadata.hasZones = hasZones;
    if (hasZones) for (const _zone of ['b', 'c']) this.#clock.after(this.#clock.between(0, 5_000), this.#addNode);
    if (hasMaintenance) this.#maintenance.begin();
    if (hasReaders) this.#readers.begin(this.#addNode);
    this.#runUntil(duration_ms);
    this.#readers.end();
    this.#maintenance.end();
    this.#operators.end();
    this.#nemesis.heal();
    const end_ms = duration_ms + HEALING_MS;
    while (this.#clock.now_ms < end_ms && violations.length === 0 && !this.#serves())
      this.#runUntil(this.#clock.now_ms + 500);
    if (violations.length === 0 && !this.#serves())
      violations.push(`healed, and it does not serve: ${this.#picture()}`);
    const { epoch, phase, primary, revision = 0 } = this.#metadata.record;
    const { acknowledged } = this.#oracles;
    const outcome = `${epoch} ${phase} ${primary} ${acknowledged} ${this.#clock.planned}`;
    return {
      violations,
      acknowledged,
      epochs: epoch,
      readerReads: this.#readers.reads,
      revisions: revision,
      record: this.#metadata.record,
      healing_ms: this.#clock.now_ms - duration_ms,
      outcome,
    };
  }

  /** After `run`: one node falls sick for good. Says what is wrong, unless the others acknowledge writes again in time. */
  sicken(sickness: Sickness): readonly string[] {
    this.#nemesis.sicken(sickness);
    return this.#recover(sickness);
  }

  /** Likewise for `Nemesis.rollBackPrimary`, after some writes. */
  rollBackPrimary(): readonly string[] {
    this.#runUntil(this.#clock.now_ms + 1_000);
    this.#nemesis.rollBackPrimary();
    return this.#recover('rolled back');
  }

  #recover(state: string): readonly string[] {
    const clock = this.#clock;
    const oracles = this.#oracles;
    this.#runUntil(clock.now_ms + 1_000);
    const { acknowledged, violations } = oracles;
    const end_ms = clock.now_ms + HEALING_MS;
    const isOver = (): boolean => oracles.acknowledged > acknowledged + 20 || violations.length > 0;
    while (clock.now_ms < end_ms && !isOver()) this.#runUntil(clock.now_ms + 500);
    return isOver() ? violations : [`with a server that is ${state} it does not serve: ${this.#picture()}`];
  }

  #start(node: SimNode): void {
    this.#repeat(node, 10, 30, () => this.#members.step(node));
    this.#repeat(node, HEARTBEAT_MS, HEARTBEAT_MS + 1, () => this.#liveness.heartbeat(node));
    this.#repeat(node, 20, 30, () => this.#metadata.direct(node));
    this.#repeat(node, 5, 40, () => this.#metadata.deliver(node));
    this.#repeat(node, 5, 25, () => this.#replication.replicate(node));
    this.#repeat(node, 10, 80, () => this.#clients.transact(node));
    this.#repeat(node, 10, 80, () => this.#clients.read(node));
  }

  #repeat(node: SimNode, min_ms: number, max_ms: number, run: () => void): void {
    const clock = this.#clock;
    clock.after(clock.between(min_ms, max_ms), () => {
      if (node.isUp && !node.isPaused) run();
      if (!node.isGone) this.#repeat(node, min_ms, max_ms, run);
    });
  }

  #runUntil(end_ms: number): void {
    const clock = this.#clock;
    const oracles = this.#oracles;
    while (clock.now_ms < end_ms && oracles.violations.length === 0) {
      if (clock.tick()) oracles.checkPrimaries(this.#nodes.filter((node) => this.#members.isOpen(node)));
    }
  }

  #checkQuorums(): void {
    const { record } = this.#metadata;
    const liveness = this.#liveness;
    this.#oracles.checkCopies(record, this.#nodes);
    for (const primary of this.#nodes.filter((node) => this.#members.isOpen(node))) {
      this.#oracles.checkLease(record, primary, (id) => {
        const voter = this.#nodes[id - 1] as SimNode;
        return !voter.isUp || !liveness.mayVote(voter) || voter.support.carriesLeaseOf(primary.id);
      });
    }
    this.#clock.after(CHECK_MS, () => this.#checkQuorums());
  }

  /** With as many voters as there can be, all of which stay and follow. */
  #serves(): boolean {
    const { record } = this.#metadata;
    const { phase, primary, voters, k } = record;
    const node = this.#nodes[primary - 1];
    if (phase !== 'serving' || node === undefined || !this.#members.isOpen(node)) return false;
    const { replicas, firstRecord, systemIdentifier } = node.server;
    const staying = this.#nodes.filter(({ isLeaving, isGone }) => !isLeaving && !isGone);
    const size = Math.min(VOTERS_MAX, staying.length);
    const whole = staying.filter(
      ({ id, server }) =>
        hasNode(voters, id) && server.systemIdentifier === systemIdentifier && server.log.length >= firstRecord,
    );
    const readers = Math.min(record.readersWanted ?? 0, staying.length - size);
    if (readersOf(record).length !== readers) return false;
    const zonesOf = (some: readonly SimNode[]): number => new Set(some.map(({ id }) => zoneOf(id))).size;
    const keepsOldData = staying.some(({ id, server }) => !hasNode(membersOf(record), id) && server.is !== 'absent');
    if (this.#metadata.hasZones && (zonesOf(whole) < zonesOf(staying) || keepsOldData)) return false;
    return (
      voters.length === size &&
      whole.length === size &&
      k === acknowledgersOf(size) &&
      replicas.size === size - 1 + readers
    );
  }

  #picture(): string {
    const nodes = this.#nodes.map(({ id, server, state, version }) => {
      const { is, follows, log } = server;
      return `n${id}: ${is} ${follows} ${log.length} ${JSON.stringify(state)} ${version}`;
    });
    return [`${this.#metadata.versions}: ${JSON.stringify(this.#metadata.record)}`, ...nodes].join('\n');
  }
}
