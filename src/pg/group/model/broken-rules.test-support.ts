/** Rules that are broken on purpose, to see that the oracles notice. Without any, everything here is as it has to be. */
import { afterChange, currentStart, type GroupRecord, voterName } from '../group-record.ts';
import { changeGroup, type GroupRequest } from '../group-rules.ts';
import { seenOf } from '../members/membership-rules.ts';
import type { ModelClock } from './model-clock.test-support.ts';
import type { SimNetwork } from './sim-network.test-support.ts';
import type { SimNode } from './sim-node.test-support.ts';

export type Sabotage =
  | 'sends-readers-everything'
  | 'reads-a-fresh-copy'
  | 'sets-without-a-trial'
  | 'sets-without-a-primary'
  | 'resets-only-with-a-primary'
  | 'keeps-bad-settings'
  | 'ignores-the-control-file'
  | 'forgets-what-the-failed-start-had'
  | 'never-lowers'
  | 'lowers-again-and-again'
  | 'upgrades-without-asking'
  | 'upgrades-during-an-election'
  | 'upgrades-in-every-epoch'
  | 'keeps-the-history-of-old-data'
  | 'takes-the-new-identifier'
  | 'drops-old-data-before-the-clone'
  | 'changes-voters-at-once'
  | 'completes-without-the-barrier'
  | 'completes-under-the-old-rule'
  | 'keeps-the-lease-of-the-old-voters'
  | 'takes-late-changes'
  | 'leaves-as-a-voter'
  | 'removes-any-node'
  | 'trusts-a-stalled-server'
  | 'trusts-a-node-without-a-server'
  | 'trusts-a-lossy-node'
  | 'waits-for-the-answer-to-a-demand'
  | 'notes-only-the-first-generation'
  | 'has-no-deadlines'
  | 'too-few-pledges'
  | 'no-epoch-in-names'
  | 'no-wait-for-lease'
  | 'restart-in-place'
  | 'diverged-follows'
  | 'forgets-choices'
  | 'opens-alone'
  | 'connects-before-verified'
  | 'takes-over-without-the-last-record'
  | 'pledges-after-a-restart'
  | 'does-not-wait-for-witnesses'
  | 'ends-long-replays'
  | 'is-read-while-it-replays'
  | 'waits-for-a-process-that-stands-still'
  | 'waits-for-log-that-is-gone'
  | 'keeps-silent-without-the-rest-of-a-copy'
  | 'tells-before-it-has-replayed';

export class BrokenRules {
  readonly #broken: readonly Sabotage[];
  readonly #clock: ModelClock;
  readonly #network: SimNetwork;
  readonly #nodes: readonly SimNode[];

  constructor(broken: readonly Sabotage[], clock: ModelClock, network: SimNetwork, nodes: readonly SimNode[]) {
    this.#broken = broken;
    this.#clock = clock;
    this.#network = network;
    this.#nodes = nodes;
  }

  has(rule: Sabotage): boolean {
    return this.#broken.includes(rule);
  }

  changeGroup(before: GroupRecord, request: GroupRequest): GroupRecord | string {
    const { now_ms } = this.#clock;
    if (this.has('takes-over-without-the-last-record') && request.type === 'down' && request.lastRecord !== '') {
      return changeGroup(before, { ...request, lastRecord: '0' }, now_ms) as GroupRecord | string;
    }
    if (this.has('forgets-choices') && request.type === 'promoted') {
      return changeGroup({ ...before, choices: [] }, request, now_ms) as GroupRecord;
    }
    if (this.has('changes-voters-at-once') && request.type === 'begin-change') {
      return afterChange(changeGroup(before, request, now_ms) as GroupRecord);
    }
    if (this.has('takes-late-changes') && 'seen' in request) {
      return changeGroup(before, { ...request, seen: seenOf(before) }, now_ms) as GroupRecord;
    }
    if (this.has('upgrades-during-an-election') && request.type === 'upgrade' && before.phase === 'recruiting') {
      return changeGroup({ ...before, phase: 'serving' }, request, now_ms) as GroupRecord | string;
    }
    if (request.type === 'promoted' && request.epoch === before.upgrade?.epoch && before.phase === 'promoting') {
      const { systemIdentifier } = request;
      if (this.has('keeps-the-history-of-old-data')) {
        return changeGroup({ ...before, dataIdentifier: systemIdentifier }, request, now_ms) as GroupRecord;
      }
      if (this.has('takes-the-new-identifier')) {
        return { ...(changeGroup(before, request, now_ms) as GroupRecord), systemIdentifier };
      }
    }
    if (this.has('too-few-pledges') && before.voters.length - before.k > 1) {
      const after = changeGroup({ ...before, k: before.k + 1 }, request, now_ms) as GroupRecord | string;
      return typeof after === 'string' ? after : { ...after, k: before.k };
    }
    return changeGroup(before, request, now_ms) as GroupRecord | string;
  }

  /** What counts of the name of a standby. */
  named(name: string): string {
    return this.has('no-epoch-in-names') ? name.replace(/\..*/, '') : name;
  }

  /** Called when a member has written its state down. Takes its data for a beginning of the primary's, whatever it is. */
  remembered(node: SimNode, record: GroupRecord): void {
    const start = currentStart(record);
    if (!this.has('diverged-follows') || node.state.rebuild === null || start === null || node.server.is === 'absent')
      return;
    const { epoch, fork } = start;
    node.state = { ...node.state, rebuild: null, branch: { epoch, fork }, voted: epoch };
  }

  /** Called when a server has started that follows nobody. Is connected for a moment as what it was when it last counted. */
  startedAlone(node: SimNode, record: GroupRecord): void {
    const primary = this.#nodes[record.primary - 1];
    const { branch } = node.state;
    if (!this.has('connects-before-verified') || primary === undefined || primary === node || branch === null) return;
    const { server } = primary;
    // One that is verified for this epoch may count.
    if (!this.#network.reaches(node, primary) || server.is !== 'primary' || server.primaryEpoch === branch.epoch)
      return;
    // It may be far ahead on its own history, by a large transaction that never ended.
    const flushed = node.server.log.length + 1_000;
    const replica = { name: this.named(voterName(node.id, branch.epoch)), flushed };
    server.replicas.add(replica);
    server.acknowledge();
    this.#clock.after(2_000, () => server.replicas.delete(replica));
  }
}
