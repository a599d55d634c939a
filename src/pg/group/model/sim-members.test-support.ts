/** What nodes do with their servers: the steps that `nextStep` decides, each of which takes its time, and fencing. */
import {
  afterChange,
  currentStart,
  type GroupRecord,
  hasNode,
  learnerName,
  pledgesNeeded,
  recordForLease,
  synchronousNames,
  voterName,
} from '../group-record.ts';
import type { MemberView, ServerView } from '../member-view.ts';
import { CUTTING, copied, isWitness, nextStep, ruleOf, type Step, takesPart, whyFenceNow } from '../next-step.ts';
import type { BrokenRules } from './broken-rules.test-support.ts';
import type { ModelClock } from './model-clock.test-support.ts';
import type { Oracles } from './oracles.test-support.ts';
import type { SimLiveness } from './sim-liveness.test-support.ts';
import type { SimMetadata } from './sim-metadata.test-support.ts';
import type { SimNetwork } from './sim-network.test-support.ts';
import type { SimNode } from './sim-node.test-support.ts';
import type { SimReplication } from './sim-replication.test-support.ts';
import { REPLAY_MAX } from './sim-server.test-support.ts';
import { SimStarts } from './sim-starts.test-support.ts';

const RETRY_MS = 200;
const REPLAY_MS_MAX = 300;
const COPY_LACKS_MAX = 200;
const STOP_PATIENCE_MS = 5_000;
const LONG_REPLAY_MS_MAX = 5_000;
/** The limit of the broken rule. */
const START_LIMIT_MS = 1_000;

export interface SimMembersOptions {
  readonly clock: ModelClock;
  readonly network: SimNetwork;
  readonly liveness: SimLiveness;
  readonly metadata: SimMetadata;
  readonly replication: SimReplication;
  readonly oracles: Oracles;
  readonly rules: BrokenRules;
  readonly nodes: readonly SimNode[];
}

export class SimMembers {
  readonly #options: SimMembersOptions;
  readonly #starts: SimStarts;

  constructor(options: SimMembersOptions) {
    this.#options = options;
    this.#starts = new SimStarts(options);
  }

  /** Whether clients are served there at this moment. */
  isOpen(node: SimNode): boolean {
    const { metadata } = this.#options;
    const record = metadata.recordOf(node);
    const { server } = node;
    return (
      node.isUp &&
      !node.isPaused &&
      node.sickness !== 'stalled' &&
      server.is === 'primary' &&
      record.primary === node.id &&
      server.primaryEpoch === record.epoch &&
      (record.phase === 'serving' || record.phase === 'switching') &&
      this.#holdsLease(node, record)
    );
  }

  #holdsLease(node: SimNode, record: GroupRecord): boolean {
    const { liveness, rules } = this.#options;
    const barrier = rules.has('keeps-the-lease-of-the-old-voters') ? null : node.server.barrier;
    return liveness.holdsLease(node, recordForLease(record, barrier));
  }

  stopServer(node: SimNode): void {
    node.life++;
    node.isReplaying = false;
    node.server.stop();
    this.#options.replication.disconnect(node);
  }

  step(node: SimNode): void {
    const { clock, metadata, liveness, nodes, rules } = this.#options;
    const record = metadata.recordOf(node);
    this.#fenceWhatIsWrong(node, record);
    if (this.#starts.isOutgrown(node)) this.stopServer(node);
    if (clock.now_ms < node.busyUntil_ms || (node.sickness !== null && node.sickness !== 'lossy')) return;
    this.#starts.applySettings(node, record);
    const stage = `${record.epoch} ${record.phase}`;
    if (stage !== node.stage) {
      node.stage = stage;
      node.stageSince_ms = clock.now_ms;
    }
    const others = nodes.filter((other) => other !== node && other.isUp && hasNode(record.voters, other.id));
    node.hasTakenPart ||= takesPart(record, node.server, true);
    const view: MemberView = {
      self: node.id,
      record,
      state: node.state,
      server: this.#viewOf(node, record),
      supportsFormerPrimary: !rules.has('no-wait-for-lease') && node.support.carriesLeaseOf(record.deposed),
      isRecordCurrent: true,
      mayVote: rules.has('pledges-after-a-restart') || liveness.mayVote(node),
      phaseFor_ms: clock.now_ms - node.stageSince_ms,
      othersSuffice: others.length >= pledgesNeeded(record),
      hasTakenPart: node.hasTakenPart,
      witnessesSuffice:
        !rules.has('does-not-wait-for-witnesses') &&
        others.filter((other) => other.isWitness).length >= pledgesNeeded(record),
      holdsLease: this.#holdsLease(node, record),
      holdsNextLease: liveness.holdsLease(node, afterChange(record)),
      preparesFor: node.id % 2 === 0 ? record.epoch : 0,
      hasLostPrimary: this.#hasLostPrimary(node, record),
    };
    node.isWitness = isWitness(view);
    const step = nextStep(view);
    this.#carryOut(node, step, record);
  }

  #fenceWhatIsWrong(node: SimNode, record: GroupRecord): void {
    const { clock } = this.#options;
    const { server } = node;
    const holdsLease = (): boolean => this.#holdsLease(node, record);
    const primary = server.is === 'primary' ? { epoch: server.primaryEpoch, holdsLease } : null;
    if (whyFenceNow({ self: node.id, record, primary, running: null, symptom: null }) === '') return;
    this.stopServer(node);
    node.busyUntil_ms = clock.now_ms + 20;
  }

  #viewOf({ server, installation, isPartial, isRefused }: SimNode, record: GroupRecord): ServerView {
    const { rules } = this.#options;
    const first = server.firstRecord;
    const names = new Set(record.voters.map((voter) => rules.named(voterName(voter.node, record.epoch))));
    const flushedBy = rules.has('opens-alone') ? record.k : server.flushedBy(names, first);
    const next = afterChange(record);
    const skipsRule = rules.has('completes-under-the-old-rule') && next !== record && record.phase === 'serving';
    return {
      is: server.is,
      follows: server.follows,
      replayed: BigInt(server.isConsistent ? server.replayed : 0),
      lastRecord: server.lastRecord?.epoch === record.epoch ? BigInt(server.lastRecord.lsn) : null,
      primaryEpoch: server.primaryEpoch,
      timeline: server.timeline,
      fork: BigInt(server.fork),
      systemIdentifier: server.systemIdentifier,
      rule: skipsRule ? ruleOf(synchronousNames(next), next.k) : ruleOf(server.rule.names, server.rule.k),
      flushedBy: first === -1 ? -1 : flushedBy,
      barrierFlushedBy: this.#barrierFlushedBy(server, next),
      failures: installation.starts.failures,
      isPartial: isPartial && !rules.has('keeps-silent-without-the-rest-of-a-copy'),
      retryLoops: 0,
      isRefused: isRefused && server.follows !== '' && !rules.has('waits-for-log-that-is-gone'),
    };
  }

  #barrierFlushedBy(server: SimNode['server'], next: GroupRecord): number {
    const { barrier } = server;
    if (barrier === null || barrier.revision !== next.revision) return -1;
    if (this.#options.rules.has('completes-without-the-barrier')) return next.k;
    return server.flushedBy(new Set(synchronousNames(next)), barrier.lsn);
  }

  #hasLostPrimary(node: SimNode, { epoch, phase, primary }: GroupRecord): boolean {
    const { nodes, network } = this.#options;
    const other = nodes[primary - 1];
    return node.known.epoch === epoch && phase === 'serving' && other !== undefined && !network.reaches(node, other);
  }

  #carryOut(node: SimNode, step: Step, record: GroupRecord): void {
    const { clock, metadata, replication, rules } = this.#options;
    const { server } = node;
    if (step.do === 'nothing') return;
    if (step.do === 'tell') {
      const data = { version: server.version, upgradeProblem: node.installation.starts.upgradeProblem };
      metadata.tell(node, step.request.type === 'promoted' ? { ...step.request, ...data } : step.request);
      node.busyUntil_ms = clock.now_ms + clock.between(5, 60);
      return;
    }
    if (step.do === 'demand') {
      this.#demand(node, step.of, record.epoch);
      node.busyUntil_ms = clock.now_ms + 50;
      return;
    }
    if (step.do === 'together') {
      let until_ms = 0;
      for (const part of step.steps) {
        this.#carryOut(node, part, record);
        until_ms = Math.max(until_ms, node.busyUntil_ms);
      }
      node.busyUntil_ms = until_ms;
      return;
    }
    if (step.do === 'fence') this.stopServer(node);
    const isSlow = step.do === 'rebuild' || clock.chance(step.do === 'promote' ? 0.2 : 0.03);
    const duration_ms = isSlow ? clock.between(50, 1_500) : clock.between(2, 60);
    node.busyUntil_ms = clock.now_ms + duration_ms;
    const { life } = node;
    if (step.do === 'cut' || step.do === 'try-cut') replication.disconnect(node);
    if (step.do === 'promote' || step.do === 'found-start') server.primaryEpoch = step.epoch;
    // The process may end between this and the end of the promotion.
    if (step.do === 'promote' && server.is === 'standby') server.beginTimeline(step.epoch);
    if (step.do === 'rebuild' && step.by === 'rewind') server.is = 'absent';
    const isOutdated = step.do === 'rebuild' && server.version !== record.version;
    if (isOutdated && rules.has('drops-old-data-before-the-clone')) server.empty('absent');
    clock.after(duration_ms, () => {
      if (node.life === life && node.isUp) this.#finish(node, step, record);
    });
  }

  #finish(node: SimNode, step: Step, record: GroupRecord): void {
    const { clock, replication, rules } = this.#options;
    const { server, life } = node;
    switch (step.do) {
      case 'remember':
        node.state = step.state;
        rules.remembered(node, record);
        return;
      case 'found':
        server.empty('stopped');
        return;
      case 'discard':
        server.empty('absent');
        return;
      case 'free':
        if (record !== this.#options.metadata.record) return;
        server.empty('absent');
        node.state = { ...node.state, rebuild: null };
        return;
      case 'found-start':
        server.is = 'primary';
        server.fork = 0;
        return;
      case 'synchronous':
        server.rule = { names: step.names, k: step.k };
        return;
      case 'start':
        node.isPartial = step.as === '' && !server.isConsistent;
        if (node.isPartial) return;
        if (!this.#starts.startStandby(node)) {
          node.busyUntil_ms = clock.now_ms + RETRY_MS;
          return;
        }
        this.#replay(node, step.as);
        if (step.as === '') rules.startedAlone(node, record);
        return;
      case 'follow':
        replication.disconnect(node);
        server.follows = step.as;
        return;
      case 'try-cut':
        if (server.isConsistent && node.id % 2 === 0) server.cut();
        else server.follows = CUTTING;
        return;
      case 'cut':
        if (server.isConsistent) server.cut();
        else this.stopServer(node);
        return;
      case 'promote':
        if (server.is === 'standby' && !this.#starts.promote(node, record)) this.stopServer(node);
        return;
      case 'open-epoch':
        if (server.is === 'primary') server.openEpoch(record.epoch);
        return;
      case 'barrier':
        if (server.is === 'primary') server.writeBarrier(step.revision);
        return;
      case 'rebuild':
        this.#copy(node, step.by, record);
        return;
      case 'hand-over':
        if (server.is === 'primary') {
          if (clock.chance(0.2)) {
            // One of its processes stands still: it is ended after a while, without a last record.
            const isPatient = rules.has('waits-for-a-process-that-stands-still');
            node.busyUntil_ms = isPatient ? Number.POSITIVE_INFINITY : clock.now_ms + STOP_PATIENCE_MS;
            if (isPatient) return;
            clock.after(STOP_PATIENCE_MS, () => {
              if (node.life === life) this.stopServer(node);
            });
            return;
          }
          server.shutDown();
          replication.sendRest(node);
        }
        this.stopServer(node);
        return;
      case 'stop':
        this.stopServer(node);
        return;
      default:
        return;
    }
  }

  /** What is behind its last checkpoint takes its time; who follows nobody waits for that. */
  #replay(node: SimNode, as: string): void {
    const { clock, rules } = this.#options;
    const { server, life } = node;
    const end = server.log.length;
    server.startAsStandby(as, clock.between(Math.max(0, end - REPLAY_MAX), end));
    if (server.replay_ms === 0) {
      server.replay_ms = clock.between(1, clock.chance(0.1) ? LONG_REPLAY_MS_MAX : REPLAY_MS_MAX);
    }
    const duration_ms = server.replay_ms;
    if (rules.has('ends-long-replays') && as === '' && duration_ms > START_LIMIT_MS) {
      clock.after(START_LIMIT_MS, () => {
        if (node.life === life) this.stopServer(node);
      });
    }
    clock.after(duration_ms, () => {
      if (node.life !== life) return;
      server.replayed = Math.max(server.replayed, end);
      server.replay_ms = 0;
      node.isReplaying = false;
    });
    if (as === '' && !rules.has('tells-before-it-has-replayed')) node.busyUntil_ms = clock.now_ms + duration_ms + 1;
    node.isReplaying = as === '' && !rules.has('is-read-while-it-replays');
  }

  #copy(node: SimNode, by: 'rewind' | 'clone', record: GroupRecord): void {
    const { clock, network, metadata, nodes } = this.#options;
    const source = nodes[record.primary - 1];
    if (source === undefined || !network.reaches(node, source)) return;
    if (source.server.is !== 'primary' || source.server.primaryEpoch !== record.epoch) return;
    if (currentStart(record) === null || metadata.recordOf(node).epoch !== record.epoch) return;
    if (by === 'rewind') this.#options.oracles.checkSameSystem(node, source);
    node.server.copyFrom(source.server, by === 'rewind' ? clock.between(0, COPY_LACKS_MAX) : 0);
    node.isPartial = false;
    node.isRefused = false;
    // The copy is written down after it is complete; in between the process may end.
    const { life } = node;
    clock.after(clock.between(1, 20), () => {
      if (node.life !== life || !node.isUp) return;
      node.state = copied(node.state, record);
      // The runner starts a copy at once. Only after failures would `nextStep` decide otherwise.
      if (node.installation.starts.failures > 0) this.#finish(node, { do: 'start', as: learnerName(node.id) }, record);
    });
    node.busyUntil_ms = clock.now_ms + 25;
  }

  #demand(from: SimNode, of: number, epoch: number): void {
    const { clock, network, metadata, nodes, rules } = this.#options;
    const to = nodes[of - 1] as SimNode;
    // Not every voter has heard that the node is sick.
    const givesUp = from.support.givesUpWaiting(epoch, clock.now_ms, to.sickness === 'lossy' && from.id % 2 === 0);
    if (givesUp && !rules.has('waits-for-the-answer-to-a-demand')) from.endsSupportFor.add(of);
    clock.after(clock.between(1, 20), () => {
      if (!network.reaches(from, to)) return;
      if (to.server.is === 'primary' && to.server.primaryEpoch < epoch) this.stopServer(to);
      if (to.server.is === 'primary') return;
      clock.after(clock.between(1, 20), () => {
        if (network.reaches(from, to)) metadata.tell(from, { type: 'released', epoch, node: of });
      });
    });
  }
}
