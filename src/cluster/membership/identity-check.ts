/**
 * Asks the other members, as a guest, what they know of this node: whether another process is alive under its identity,
 * at which epoch it was last seen, and where their logs end (docs/internals/copies.md). Asked before the node enters, so that a
 * copy leaves no trace, and again when a peer refuses its epoch.
 */
import type { Clock } from '../../base/clock.ts';
import { FolkmootError } from '../../base/errors.ts';
import type { TabletHost } from '../../tablet/tablet-host.ts';
import type { Metadata } from '../metadata/metadata.ts';
import type { PeerCalls } from '../transport/calls.ts';
import type { HostPort } from '../transport/peer-addresses.ts';
import type { Transport } from '../transport/transport.ts';
import { type NodeId, Service } from '../view.ts';
import {
  type ClusterReply,
  type ClusterRequest,
  encode,
  errorOf,
  errorReply,
  type IdentifyRequest,
  type LogEnds,
  reply,
} from './cluster-messages.ts';
import type { Identity } from './identity.ts';
import type { LineageWatch } from './lineage-watch.ts';
import { oldMemberError } from './recovery/old-members.ts';

/** A member that takes so long is paused or unreachable, and is no witness. Its link checks identity and lineage later. */
const ANSWER_TIMEOUT_MS = 2_000;
/** The link to a machine without power stays open for longer than the asker waits. */
const HELLO_TIMEOUT_MS = 1_500;

export interface IdentityCheckOptions {
  readonly clock: Clock;
  readonly transport: Pick<Transport, 'link' | 'process' | 'identity'>;
  readonly calls: Pick<PeerCalls, 'call'>;
  readonly lineage: LineageWatch;
  readonly identity: () => Identity;
  readonly metadata: () => Metadata;
  readonly host: () => TabletHost | null;
  readonly ask: (address: HostPort, request: ClusterRequest) => Promise<ClusterReply | null>;
}

export interface Testimony {
  /** The highest at which another process was seen as this node; 0 when none is known. */
  readonly epoch: number;
  readonly logEnds: LogEnds;
}

export class IdentityCheck {
  readonly #options: IdentityCheckOptions;

  constructor(options: IdentityCheckOptions) {
    this.#options = options;
  }

  /** Rejects with FOLDER_COPIED or HISTORY_DIVERGED, or because the cluster was recovered without this folder. */
  async run(addresses: readonly HostPort[]): Promise<Testimony> {
    const { clock, transport, lineage, identity, ask } = this.#options;
    const { clusterId, node } = identity();
    const { epoch } = transport.identity ?? identity();
    const request: IdentifyRequest = { type: 'identify', clusterId, node, epoch, process: transport.process };
    const answers: ClusterReply[] = [];
    await new Promise<void>((resolve) => {
      const timer = clock.after(ANSWER_TIMEOUT_MS, resolve);
      const asked = addresses.map(async (address) => {
        const answer = await ask(address, request);
        if (answer?.clusterId === clusterId) answers.push(answer);
      });
      void Promise.all(asked).then(() => {
        timer.cancel();
        resolve();
      });
    });
    const refusal = answers.find(({ code }) => code !== '');
    if (refusal !== undefined) throw errorOf(refusal);
    if (answers.some(({ seen }) => seen?.isAlive)) throw copied(node);
    for (const { node: peer, seen } of answers) {
      if (seen?.lineage && lineage.judge(peer, seen.lineage) === 'diverged') throw diverged(`node ${peer}`);
    }
    // The rolled-back node itself may be down or slow.
    const reported = answers.flatMap(({ remembered = [] }) => remembered).find((each) => lineage.hasDiverged(each));
    if (reported !== undefined) throw diverged(`node ${reported.node}`);
    return {
      epoch: Math.max(0, ...answers.map(({ seen }) => seen?.epoch ?? 0)),
      logEnds: answers.flatMap(({ logEnds = [] }) => logEnds),
    };
  }

  async answer(request: IdentifyRequest): Promise<ClusterReply> {
    const { transport, lineage, identity, metadata, host } = this.#options;
    const { clusterId, node } = identity();
    const refusal = oldMemberError(request, identity(), metadata());
    if (refusal !== null) return { ...errorReply(refusal), clusterId: request.clusterId };
    if (request.clusterId !== clusterId || request.node === node) return reply({ clusterId, node });
    const isOther = (epoch: number, id: number): boolean =>
      epoch !== request.epoch || (id !== 0 && id !== request.process);
    const link = transport.link(request.node);
    const linked = link !== undefined && isOther(link.epoch, link.process) ? link.epoch : 0;
    const last = lineage.lastIncarnationOf(request.node);
    const remembered = last !== undefined && isOther(last.epoch, last.id) ? last.epoch : 0;
    const isAlive = linked > 0 && (await this.#answers(request.node));
    const logEnds = [...(host()?.all() ?? [])].map(({ id, raft }) => ({ tablet: id, ...raft.logEnd }));
    if (isAlive === null) return reply({ clusterId, node, logEnds });
    const seen = { epoch: Math.max(linked, remembered), isAlive, lineage: transport.identity && lineage.own };
    return reply({ clusterId, node, seen, remembered: lineage.remembered, logEnds });
  }

  /** A reply on the open link was made after the asking process began, so there are two. Null: silence, which proves nothing. */
  #answers(node: NodeId): Promise<boolean | null> {
    const { clock, calls } = this.#options;
    return new Promise((resolve) => {
      const timer = clock.after(HELLO_TIMEOUT_MS, () => resolve(null));
      calls.call(node, Service.cluster, encode({ type: 'hello' }), (bytes) => {
        timer.cancel();
        resolve(bytes !== null);
      });
    });
  }
}

function copied(node: NodeId): FolkmootError {
  return new FolkmootError(
    'FOLDER_COPIED',
    `node ${node} of this cluster is running elsewhere: this data folder is a copy of its folder`,
    'To make a separate cluster of copies, run "folkmoot clone" on each. To move the node, stop the running one first. To add a node, start with an empty folder.',
  );
}

/** `who` was rolled back. */
export function diverged(who: string): FolkmootError {
  return new FolkmootError(
    'HISTORY_DIVERGED',
    `${who} was put back to an older copy of its data while this node was down, and the cluster has gone on from there: writes that were acknowledged may exist only in this folder`,
    'Keep this folder; its data is unchanged. To go on without those writes, remove this node with "folkmoot remove" and start it with an empty folder.',
  );
}
