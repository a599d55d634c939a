/** Ways to break the code on purpose: each is a textual edit of the sources. sim/mutations.md says what catches each. */

import { BATCH_MUTATIONS } from './batch-mutations.ts';
import { DISK_MUTATIONS } from './disk-mutations.ts';
import type { Mutation } from './mutation.ts';
import { ORDER_MUTATIONS } from './order-mutations.ts';
import { PLACEMENT_MUTATIONS } from './placement-mutations.ts';
import { RECEIPT_MUTATIONS } from './receipt-mutations.ts';
import { RESHAPE_MUTATIONS } from './reshape-mutations.ts';
import { SEARCH_MUTATIONS } from './search-mutations.ts';
import { SLICE_MUTATIONS } from './slice-mutations.ts';
import { STANDBY_MUTATIONS } from './standby-mutations.ts';
import { STORE_MUTATIONS } from './store-mutations.ts';

const TURN = 'src/tablet/turn-driver.ts';
const RECOVERED = 'src/tablet/replicas/recovered-state.ts';
const SEAL = 'src/cluster/backup/seal.ts';
const TABLET = 'src/tablet/tablet.ts';
const PROPOSALS = 'src/tablet/proposals.ts';
const FOLLOWING = 'src/raft/following.ts';

const FENCES = 'src/cluster/catalog/tablet-fences.ts';

export const MUTATIONS: readonly Mutation[] = [
  ...ORDER_MUTATIONS,
  ...RECEIPT_MUTATIONS,
  ...DISK_MUTATIONS,
  ...RESHAPE_MUTATIONS,
  ...SEARCH_MUTATIONS,
  ...STORE_MUTATIONS,
  {
    name: 'cache-keeps-a-written-key',
    focus: 'disks',
    edits: [{ file: 'src/storage/overlay/flush-set.ts', find: 'if (!cache.isInUse) return;', replace: 'return;' }],
  },
  {
    name: 'frozen-generation-is-not-read',
    focus: 'disks',
    edits: [
      {
        file: 'src/storage/overlay/overlay.ts',
        find: 'if (seen === undefined) seen = this.#frozen?.get(key);',
        replace: '',
      },
    ],
  },
  {
    name: 'commit-ends-later-writes',
    focus: 'disks',
    edits: [
      { file: 'src/storage/overlay/pending-cells.ts', find: 'if (cell.sequence !== sequence) continue;', replace: '' },
    ],
  },
  {
    name: 'sleepers-miss-a-change-of-support',
    focus: 'leaders',
    edits: [
      { file: 'src/tablet/ticker.ts', find: 'for (const tablet of tablets.values()) this.stir(tablet);', replace: '' },
    ],
  },
  {
    name: 'backlog-wrong-previous-term',
    testFile: 'src/tablet/log/backlog.test.ts',
    edits: [
      { file: 'src/tablet/log/backlog.ts', find: 'entries[start - 1]?.term ?? previousTerm', replace: 'previousTerm' },
    ],
  },
  {
    name: 'backlog-outlives-snapshot',
    focus: 'snapshots',
    edits: [{ file: 'src/tablet/snapshots/traffic.ts', find: 'flusher.replacing(tablet);', replace: '' }],
  },
  {
    name: 'commands-retry-by-themselves',
    focus: 'redis',
    edits: [
      {
        file: 'src/doors/redis/connection/dispatcher.ts',
        find: 'if (effect === Effect.tablet) connection.order.submit(operation);',
        replace: 'if (effect === Effect.none) connection.order.submit(operation);',
      },
    ],
  },
  {
    name: 'change-skips-silent-nodes',
    focus: 'links',
    edits: [{ file: 'src/cluster/catalog/catalog.ts', find: 'options?.isFenced !== false', replace: 'false' }],
  },
  {
    name: 'change-does-not-wait-for-leases',
    focus: 'links',
    edits: [
      { file: 'src/cluster/catalog/change-fencing.ts', find: 'silent.size > 0 && clock', replace: 'false && clock' },
    ],
  },
  {
    name: 'fence-is-not-written',
    focus: 'links',
    edits: [{ file: FENCES, find: 'transaction.put(key, bytes);', replace: '' }],
  },
  {
    name: 'copy-enters-beside-its-original',
    focus: 'copies',
    edits: [{ file: 'src/cluster/membership/identity-check.ts', find: 'seen?.isAlive))', replace: 'false))' }],
  },
  {
    name: 'peers-do-not-compare-lineage',
    focus: 'copies',
    edits: [{ file: 'src/cluster/membership/lineage.ts', find: '!hasForgotten(remembered, told)', replace: 'true' }],
  },
  {
    name: 'replication-factor-of-the-first-day',
    focus: 'growth',
    edits: [
      {
        file: 'src/cluster/membership/first-records.ts',
        find: '          replicationFactor,',
        replace: 'replicationFactor: Math.min(replicationFactor, initialNodes),',
      },
    ],
  },
  {
    name: 'unconfirmed-clock-is-believed',
    focus: 'machines',
    edits: [
      { file: 'src/cluster/cluster-clock.ts', find: 'else this.#doubt(range);', replace: 'else this.#confirm(range);' },
    ],
  },
  {
    name: 'leader-does-not-hold-for-a-seal',
    edits: [
      { file: TABLET, find: ' || this.backup.isHeld', replace: '' },
      { file: SEAL, find: 'tablet.raft.lastIndex !== index', replace: 'false' },
    ],
  },
  {
    name: 'seal-trusts-a-hold-that-ran-out',
    testFile: 'src/cluster/backup/seal.test.ts',
    edits: [{ file: SEAL, find: 'tablet.raft.lastIndex !== index', replace: 'false' }],
  },
  {
    name: 'backup-skips-log-between-slices',
    testFile: 'src/backup/capture.test.ts',
    edits: [{ file: 'src/backup/capture.ts', find: 'position?.log ?? result.start', replace: 'result.start' }],
  },
  {
    name: 'acknowledge-before-fsync',
    focus: 'disks',
    edits: [{ file: TURN, find: 'if (waiting.walBatch > durable) break;', replace: 'void durable;' }],
  },
  {
    name: 'learners-count-for-commits',
    focus: 'members',
    edits: [
      {
        file: 'src/raft/tracker.ts',
        find: 'return majorityIndex(half.map(({ match }) => match));',
        replace:
          'const scratch = this.#all.map(({ match }) => match);\n    scratch.sort((a, b) => b - a);\n    return half.length === 0 ? majorityIndex([]) : (scratch[half.length >>> 1] as number);',
      },
    ],
  },
  {
    name: 'vote-sent-before-sync',
    focus: 'leaders',
    edits: [
      {
        file: 'src/raft/election.ts',
        find: '    core.voteFor(message.from);\n  }\n  core.sendAfterAppend(response);',
        replace: '    core.voteFor(message.from);\n  }\n  core.send(response);',
      },
    ],
  },
  {
    name: 'reads-before-first-commit-of-term',
    focus: 'leaders',
    edits: [
      { file: 'src/tablet/leadership.ts', find: ' || this.#raft.appliedIndex < this.#termStartIndex', replace: '' },
      { file: 'src/raft/support.ts', find: 'if (log.applied < core.termStartIndex) return false;', replace: '' },
      {
        file: 'src/raft/reads.ts',
        find: 'if (log.committed < core.termStartIndex) {',
        replace: 'if (log.committed < 0) {',
      },
    ],
  },
  {
    name: 'reads-without-lease',
    focus: 'leaders',
    edits: [{ file: TABLET, find: '} else if (this.#ranUnderLease()) {', replace: '} else if (this.serving) {' }],
  },
  {
    name: 'serving-before-replay',
    focus: 'disks',
    edits: [{ file: RECOVERED, find: 'entries, applied: index,', replace: 'entries, applied: hardState.commit,' }],
  },
  {
    name: 'applied-index-not-with-the-data',
    focus: 'disks',
    edits: [
      {
        file: 'src/tablet/flush/store-flusher.ts',
        find: 'await store.write(ranges, FlushSet.entriesOf(sets), trailer,',
        replace: 'await store.write([], [], trailer);\n    await store.write(ranges, FlushSet.entriesOf(sets), [],',
      },
    ],
  },
  {
    name: 'refused-although-proposed',
    focus: 'leaders',
    edits: [
      {
        file: PROPOSALS,
        find: 'this.#orphans.set(proposal.index, proposal);',
        replace: 'this.#finish(proposal, Outcome.notLeader);',
      },
    ],
  },
  {
    name: 'entries-applied-twice',
    focus: 'disks',
    edits: [
      {
        file: RECOVERED,
        find: '  let index = meta.appliedIndex;',
        replace:
          '  let index = Math.max(meta.appliedIndex - 3, (group?.entries[0]?.index ?? meta.appliedIndex + 1) - 1);',
      },
    ],
  },
  {
    name: 'torn-batch-accepted',
    focus: 'disks',
    edits: [
      {
        file: 'src/storage/wal/format.ts',
        find: '  if (crc32(from.subarray(at + 8, at + BATCH_HEADER_BYTES + payloadLength), salt) !== crc) return null;\n',
        replace: '',
      },
    ],
  },
  {
    name: 'unknown-told-as-refused',
    focus: 'snapshots',
    edits: [
      {
        file: PROPOSALS,
        find: '      if (proposal.proposedAt_ms > oldest_ms) break;\n      this.#finish(proposal, Outcome.unknown);',
        replace:
          '      if (proposal.proposedAt_ms > oldest_ms) break;\n      this.#finish(proposal, Outcome.notLeader);',
      },
    ],
  },
  {
    name: 'votes-in-spite-of-promises',
    focus: 'leaders',
    edits: [
      {
        file: 'src/raft/election.ts',
        find: 'return core.isLeader ? quorumSupports(core) : standsByLeader(core);',
        replace: 'return core.isLeader ? quorumSupports(core) : false;',
      },
    ],
  },
  {
    name: 'votes-too-early-after-a-restart',
    focus: 'leaders',
    edits: [
      {
        file: 'src/tablet/tablet-host.ts',
        find: 'tablet.withholdVotes(silentUntil_ms, this.clock.monotonic_ms());',
        replace: 'void silentUntil_ms;',
      },
    ],
  },
  {
    name: 'snapshot-drops-the-log',
    focus: 'snapshots',
    edits: [
      {
        file: FOLLOWING,
        find: 'log.termAt(snapshot.index) !== snapshot.term && isMember(core, snapshot)',
        replace: 'isMember(core, snapshot)',
      },
      {
        file: FOLLOWING,
        find: 'const agrees = log.termAt(snapshot.index) === snapshot.term;',
        replace: 'const agrees = false;',
      },
    ],
  },
  {
    name: 'promise-forgotten-by-a-snapshot',
    testFile: 'src/tablet/snapshots/faults.test.ts',
    lasting: 'stands by its leader',
    edits: [
      {
        file: FOLLOWING,
        find: '  core.confChangesInApply.length = 0;',
        replace: '  core.confChangesInApply.length = 0;\n  core.promiseLeader = 0;\n  core.promiseGeneration = 0;',
      },
    ],
  },
  {
    name: 'snapshot-outlives-its-sender',
    testFile: 'src/tablet/snapshots/faults.test.ts',
    lasting: 'whose sender is removed',
    edits: [{ file: 'src/tablet/tablet-host.ts', find: '    this.#senders.abort(tablet);\n', replace: '' }],
  },
  {
    name: 'no-new-term-after-a-transfer',
    focus: 'leaders',
    edits: [{ file: 'src/raft/raft.ts', find: '    renewLeadership(core);', replace: '    void renewLeadership;' }],
  },
  {
    name: 'node-goes-while-it-votes',
    focus: 'members',
    edits: [
      {
        file: 'src/cluster/placement/voters.ts',
        find: 'node.leaving === true || ',
        replace: '',
      },
      {
        file: 'src/cluster/placement/controller.ts',
        find: 'votesIn(group, node) || ',
        replace: '',
      },
    ],
  },
  {
    name: 'orphan-outlives-a-later-term',
    testFile: 'src/tablet/lost-leadership.test.ts',
    edits: [{ file: PROPOSALS, find: ' && orphan.term >= entry.term) return;', replace: ') return;' }],
  },
  {
    name: 'votes-for-a-shorter-log',
    testFile: 'src/raft/paper.test.ts',
    edits: [
      {
        file: 'src/raft/election.ts',
        find: 'free && core.log.isUpToDate(message.index, message.logTerm)',
        replace: 'free',
      },
    ],
  },
  {
    name: 'votes-twice-in-a-term',
    focus: 'leaders',
    edits: [
      { file: 'src/raft/election.ts', find: '(core.vote === 0 && core.leader === 0)', replace: 'core.leader === 0' },
    ],
  },
  {
    name: 'leader-counts-its-unsynced-log',
    focus: 'disks',
    edits: [
      {
        file: 'src/raft/replication.ts',
        find: 'self.maybeUpdate(core.log.stable)',
        replace: 'self.maybeUpdate(core.log.lastIndex)',
      },
    ],
  },
  {
    name: 'appends-without-a-match',
    testFile: 'src/raft/paper.test.ts',
    edits: [
      {
        file: FOLLOWING,
        find: 'log.termAt(message.index) !== message.logTerm',
        replace: 'message.index > log.lastIndex',
      },
    ],
  },
  {
    name: 'joint-commit-by-one-half',
    focus: 'members',
    edits: [
      {
        file: 'src/raft/tracker.ts',
        find: 'Math.min(this.#majorityMatch(this.#incoming), this.#majorityMatch(this.#outgoing))',
        replace: 'this.#majorityMatch(this.#outgoing.length > 0 ? this.#outgoing : this.#incoming)',
      },
    ],
  },
  {
    name: 'lease-after-timeout-now',
    focus: 'leaders',
    edits: [{ file: 'src/raft/support.ts', find: 'if (core.timeoutNowSent) return false;', replace: '' }],
  },
  {
    name: 'lease-outlives-support',
    focus: 'leaders',
    edits: [
      { file: 'src/raft/support.ts', find: ' && progress.fortified === support.supportFrom(progress.id)', replace: '' },
    ],
  },
  {
    name: 'reads-what-is-not-committed',
    focus: 'leaders',
    edits: [{ file: TABLET, find: 'if (dependsOn !== 0) {', replace: 'if (dependsOn < 0) {' }],
  },
  {
    name: 'overwritten-told-as-done',
    focus: 'leaders',
    edits: [
      {
        file: PROPOSALS,
        find: 'orphan.term === entry.term ? Outcome.done : Outcome.notLeader',
        replace: 'Outcome.done',
      },
    ],
  },
  {
    name: 'entry-longer-than-a-frame',
    focus: 'disks',
    edits: [{ file: 'src/tablet/tablet-transaction.ts', find: 'batch.bytes > ENTRY_BYTES_MAX', replace: 'false' }],
  },
  {
    name: 'mixture-is-read',
    focus: 'snapshots',
    edits: [
      {
        file: TABLET,
        find: 'if (!this.isWhole || ',
        replace: 'if (this.installing || ',
      },
    ],
  },
  {
    name: 'flush-not-marked-as-mixture',
    testFile: 'src/tablet/snapshots/faults.test.ts',
    lasting: 'a mixture stays known',
    edits: [
      {
        file: 'src/tablet/flush/store-flusher.ts',
        find: 'if (inSteps) await store.write([], [], before);',
        replace: '',
      },
    ],
  },
  {
    name: 'store-ahead-of-the-log',
    focus: 'disks',
    edits: [{ file: 'src/tablet/flush/store-flusher.ts', find: 'await whenDurable(wal.flush());', replace: '' }],
  },
  {
    name: 'flushes-after-a-failed-flush',
    focus: 'disks',
    edits: [
      {
        file: 'src/tablet/flush/store-flusher.ts',
        find: 'if (set !== null) tablet.overlay.abortFlush(set);',
        replace: ';',
      },
    ],
  },
  {
    name: 'snapshot-keeps-old-keys',
    focus: 'snapshots',
    edits: [
      { file: 'src/tablet/replicas/replica-sweeper.ts', find: 'return tablet.ranges(store);', replace: 'return [];' },
    ],
  },
  {
    name: 'install-forgotten-at-a-restart',
    focus: 'snapshots',
    edits: [{ file: 'src/tablet/replica-state.ts', find: 'this.#installing = meta.installing;', replace: '' }],
  },
  {
    name: 'no-votes-while-installing',
    focus: 'snapshots',
    edits: [
      {
        file: 'src/tablet/tablet-host.ts',
        find: 'tablet.installing && !isAboutElections(message)',
        replace: 'tablet.installing',
      },
    ],
  },
  {
    name: 'snapshot-only-from-a-serving-leader',
    focus: 'snapshots',
    edits: [
      {
        file: 'src/tablet/snapshots/traffic.ts',
        find: 'if (!raft.isLeader || tablet.damaged',
        replace: 'if (!tablet.serving || tablet.damaged',
      },
    ],
  },
  {
    name: 'damaged-leader-stays-for-its-handover',
    testFile: 'sim/damaged-leader.test.ts',
    edits: [
      { file: 'src/tablet/turn-driver.ts', find: 'if (isSilenced(tablet, message)) return;', replace: '' },
      {
        file: 'src/tablet/replicas/lost-replicas.ts',
        find: 'raft.abdicate();',
        replace: 'return markDirty(tablet);',
      },
    ],
  },
  {
    name: 'waits-for-a-silent-sender',
    focus: 'snapshots',
    edits: [{ file: 'src/tablet/snapshots/traffic.ts', find: '      installer.abort();', replace: '      return;' }],
  },
  {
    name: 'durable-blocks-written-again',
    focus: 'disks',
    edits: [{ file: 'src/storage/wal/wal.ts', find: 'options.blockBytes ?? BLOCK_BYTES', replace: '512' }],
  },
  {
    name: 'failed-write-stays-in-the-cache',
    focus: 'disks',
    edits: [{ file: 'src/storage/wal/wal.ts', find: 'this.#eraseAndFail(file, new', replace: 'this.#fail(new' }],
  },
  {
    name: 'full-disk-ends-the-node',
    focus: 'disks',
    edits: [{ file: 'src/storage/wal/wal.ts', find: 'if (isDiskFull(error)) {', replace: 'if (false) {' }],
  },
  {
    name: 'aborted-flush-forgotten',
    focus: 'disks',
    edits: [{ file: 'src/storage/overlay/overlay.ts', find: 'this.#young = frozen;', replace: '' }],
  },
  {
    name: 'needed-segment-recycled',
    focus: 'disks',
    edits: [{ file: 'src/storage/wal/wal.ts', find: 'if (this.#groups.isNeeded(oldest)) return;', replace: '' }],
  },
  {
    name: 'damage-taken-for-a-torn-tail',
    focus: 'disks',
    edits: [{ file: 'src/storage/wal/recovery.ts', find: 'if (later === null) break;', replace: 'break;' }],
  },
  {
    name: 'range-delete-forgotten-in-a-flush',
    focus: 'disks',
    edits: [
      {
        file: 'src/tablet/flush/store-flusher.ts',
        find: 'for (const range of set.ranges) ranges.push(range);',
        replace: '',
      },
    ],
  },
  {
    name: 'member-goes-before-the-others-know',
    focus: 'members',
    edits: [
      {
        file: 'src/cluster/replicas/tablet-members.ts',
        find: 'isConfirmed(record) || this.#isKnown(tablet)',
        replace: 'true',
      },
    ],
  },
  {
    name: 'replica-deleted-while-it-votes',
    focus: 'members',
    edits: [
      {
        file: 'src/cluster/replicas/local-replicas.ts',
        find: 'record.replicas.includes(replica) || record.confirmed.includes(replica)',
        replace: 'record.replicas.includes(replica)',
      },
    ],
  },
  {
    name: 'scan-follows-the-leaders',
    focus: 'redis',
    edits: [
      {
        file: 'src/doors/redis/execution/scan-shares.ts',
        find: 'isHeld(tablet) || tablet.replicas[0] === self || this.#topology.visitorOf(tablet) === self',
        replace: 'tablet.leader === self',
      },
    ],
  },
  {
    name: 'scan-share-not-held',
    focus: 'redis',
    edits: [{ file: 'src/doors/redis/execution/scan-shares.ts', find: 'isHeld(tablet) || ', replace: '' }],
  },
  {
    name: 'slot-map-with-holes',
    focus: 'redis',
    edits: [
      {
        file: 'src/doors/redis/execution/topology.ts',
        find: '    const leader = ownerOf(tablet);',
        replace: '    const { leader } = tablet;\n    if (leader === 0) continue;',
      },
    ],
  },
  {
    name: 'unknown-write-repeated',
    focus: 'cql',
    edits: [
      {
        file: 'src/doors/common/leader-operation.ts',
        find: 'if (operation.isRepeatable) tryAgain',
        replace: 'if (true) tryAgain',
      },
    ],
  },
  {
    name: 'lost-reply-told-as-refused',
    focus: 'redis',
    edits: [
      {
        file: 'src/doors/redis/forwarding/forward.ts',
        find: 'if (numbered === undefined) this.#end(step, Ending.unknown);\n    else this.#lost.add(step, numbered, index);',
        replace: 'this.#end(step, Ending.unavailable);',
      },
    ],
  },
  {
    name: 'silent-peer-is-waited-for',
    focus: 'leaders',
    edits: [
      {
        file: 'src/cluster/cluster.ts',
        find: 'if (!change.supported) this.#peers.calls.peerSilent(node);',
        replace: '',
      },
    ],
  },
  {
    name: 'expiry-by-the-own-clock',
    focus: 'machines',
    edits: [
      {
        file: 'src/cluster/cluster-clock.ts',
        find: 'return this.#steady_ms() + this.#correction_ms;',
        replace: 'return this.#machine.wall_ms();',
      },
    ],
  },
  {
    name: 'wrong-time-is-kept',
    focus: 'machines',
    edits: [
      {
        file: 'src/cluster/cluster-clock.ts',
        find: 'Math.min(Math.max(before_ms, least_ms), most_ms)',
        replace: 'Math.max(before_ms, least_ms)',
      },
    ],
  },
  {
    name: 'moved-nodes-are-not-searched',
    focus: 'machines',
    edits: [{ file: 'src/cluster/membership/member-search.ts', find: 'if (this.#asking) return;', replace: 'return;' }],
  },
  {
    name: 'new-address-not-recorded',
    focus: 'machines',
    edits: [
      {
        file: 'src/cluster/membership/administration.ts',
        find: '{ ...record, name, host, zone,',
        replace: '{ ...record, name, zone,',
      },
    ],
  },
  {
    name: 'full-disk-is-full-for-ever',
    lasting: 'full disk has room again',
    edits: [{ file: 'src/tablet/room/disk-room.ts', find: 'wal.tryAgain();', replace: 'void 0;' }],
  },
  {
    name: 'broken-link-is-not-seen',
    lasting: 'no link to.*leaders leave',
    edits: [
      { file: 'src/cluster/health/diagnosis.ts', find: 'if (unreachable.length > 0) {', replace: 'if (false) {' },
    ],
  },
  {
    name: 'packet-loss-is-not-seen',
    lasting: 'packet loss.*leaders leave',
    edits: [
      { file: 'src/cluster/health/diagnosis.ts', find: 'if (lossy.length > 0) return', replace: 'if (false) return' },
    ],
  },
  {
    name: 'slow-disk-is-not-seen',
    lasting: 'slow disk.*leaders leave',
    edits: [{ file: 'src/cluster/health/diagnosis.ts', find: 'own.sync_ms < SLOW_SYNC_MS ||', replace: 'true ||' }],
  },
  {
    name: 'well-without-a-large-packet',
    lasting: 'large packets.*leaders leave',
    edits: [{ file: 'src/cluster/health/node-health.ts', find: 'answers.every(Boolean)', replace: 'true' }],
  },
  {
    name: 'probation-does-not-grow',
    lasting: 'each relapse',
    edits: [
      { file: 'src/cluster/health/node-health.ts', find: '2 * this.#probation_ms', replace: 'this.#probation_ms' },
    ],
  },
  {
    name: 'witnesses-are-not-heard',
    lasting: 'put back by one write',
    edits: [{ file: 'src/raft/raft.ts', find: 'noteWitness(this.#core, end);', replace: 'void end;' }],
  },
  {
    name: 'busy-loop-is-a-slow-disk',
    lasting: 'a busy node',
    edits: [{ file: 'src/cluster/health/disk-monitor.ts', find: 'TURNS_PER_SYNC = 3', replace: 'TURNS_PER_SYNC = 0' }],
  },
  {
    name: 'one-hiccup-is-a-sickness',
    lasting: 'makes no node sick',
    edits: [{ file: 'src/cluster/health/diagnosis.ts', find: '? 0 : CONFIRM_ONE_LOSSY_LINK_MS', replace: '? 0 : 0' }],
  },
  {
    name: 'resignation-waits-in-a-stream',
    lasting: 'cannot say that it has stepped down',
    edits: [{ file: 'src/cluster/leadership/tablet-leaders.ts', find: 'streams.mute();', replace: '' }],
  },
  {
    name: 'followers-stand-by-a-lossy-leader',
    lasting: 'does not know that it is sick',
    edits: [
      { file: 'src/cluster/leadership/tablet-leaders.ts', find: 'streams.withholdSupport(step.node);', replace: '' },
    ],
  },
  {
    name: 'one-outage-is-packet-loss',
    lasting: 'all its links makes no node sick',
    edits: [{ file: 'src/cluster/health/link-monitor.ts', find: 'const GAPS_MIN = 3', replace: 'const GAPS_MIN = 2' }],
  },
  {
    name: 'a-needed-node-loses-its-support',
    lasting: 'no majority without it',
    edits: [
      {
        file: 'src/cluster/leadership/tablet-leaders.ts',
        find: 'nodes.length) return true;',
        replace: 'nodes.length) return false;',
      },
    ],
  },
  {
    name: 'handover-over-a-lossy-link',
    lasting: 'cannot do without a lossy node',
    edits: [{ file: 'src/cluster/leadership/tablet-rule.ts', find: 'othersCanElect ? well', replace: 'true ? well' }],
  },
  {
    name: 'election-timeout-is-fixed',
    lasting: 'syncs of 400 ms',
    edits: [
      {
        file: 'src/raft/election.ts',
        find: '(core.electionTimeout << doublings) + syncs',
        replace: 'core.electionTimeout',
      },
    ],
  },
  ...BATCH_MUTATIONS,
  ...PLACEMENT_MUTATIONS,
  ...STANDBY_MUTATIONS,
  ...SLICE_MUTATIONS,
];
