/**
 * Makes sure that one cluster is formed, however many nodes are asked to: the founder needs the votes of a majority of
 * the `--join` list, and a node votes for one founder only. A vote is durable and has no timeout, since its founder may
 * have formed the cluster and be down. Only a founder that has given up returns it.
 *
 * Votes are asked for in the same order by all, so of several founders that reach the same nodes one wins.
 */
import type { Clock } from '../../base/clock.ts';
import { FolkmootError } from '../../base/errors.ts';
import type { HostPort } from '../transport/peer-addresses.ts';
import {
  type ClusterReply,
  type ClusterRequest,
  errorOf,
  errorReply,
  reply,
  type VoteRequest,
} from './cluster-messages.ts';
import type { IdentityKeeper } from './identity-keeper.ts';

/** Scripts run `init` as soon as they have started the nodes. */
const MAJORITY_TIMEOUT_MS = 5_000;
const RETRY_MS = 100;
const ATTEMPTS_PER_EPOCH = 2 ** 20;

export interface FormingVotesOptions {
  readonly clock: Clock;
  readonly identity: IdentityKeeper;
  readonly join: readonly HostPort[];
  readonly self: () => HostPort;
  readonly ask: (address: HostPort, request: ClusterRequest) => Promise<ClusterReply | null>;
}

export class FormingVotes {
  readonly #options: FormingVotesOptions;
  #attempts = 0;

  constructor(options: FormingVotesOptions) {
    this.#options = options;
  }

  /** Resolves when this node may form the cluster. Rejects with ALREADY_FORMED or UNAVAILABLE. */
  async win(): Promise<void> {
    const { clock, identity, join, self } = this.#options;
    const voters = [...new Map(join.map((voter) => [nameOf(voter), voter]))].sort(([a], [b]) => (a < b ? -1 : 1));
    if (voters.length === 0) return;
    this.#attempts += 1;
    const attempt = identity.current.epoch * ATTEMPTS_PER_EPOCH + this.#attempts;
    const request: VoteRequest = { type: 'vote', founder: nameOf(self()), attempt };
    const deadline_ms = clock.monotonic_ms() + MAJORITY_TIMEOUT_MS;
    const missing = new Map(voters);
    try {
      for (;;) {
        for (const [name, voter] of missing) {
          const answer = await this.#ask(voter, request);
          if (answer?.code === 'ALREADY_FORMED') throw errorOf(answer);
          if (answer?.error === '' && !answer.again) missing.delete(name);
        }
        if (missing.size * 2 < voters.length) return;
        if (clock.monotonic_ms() > deadline_ms) throw noMajority([...missing.keys()]);
        await new Promise<void>((resolve) => clock.after(RETRY_MS, resolve));
      }
    } catch (error) {
      // To all: a vote may have been given whose answer was lost.
      await Promise.all(voters.map(([, voter]) => this.#ask(voter, { ...request, type: 'returnVote' })));
      throw error;
    }
  }

  async answer({ type, founder, attempt }: VoteRequest): Promise<ClusterReply> {
    const { identity } = this.#options;
    const { clusterId, vote, epoch } = identity.current;
    // The port is open before the identity has been read.
    if (epoch === 0) return reply({ again: true });
    if (clusterId !== '') return errorReply(alreadyFormed(`a member named by --join belongs to cluster ${clusterId}`));
    if (vote !== undefined && vote.founder !== founder) return errorReply(votedFor(vote.founder));
    // Late, or the founder has an empty folder and counts anew: the vote stays its own, and is not returned.
    const isKept = vote !== undefined && vote.attempt > attempt;
    const asked = type === 'vote' ? { founder, attempt } : undefined;
    try {
      await identity.change({ vote: isKept ? vote : asked });
      return reply({});
    } catch (error) {
      return errorReply(error);
    }
  }

  #ask(voter: HostPort, request: VoteRequest): Promise<ClusterReply | null> {
    return nameOf(voter) === request.founder ? this.answer(request) : this.#options.ask(voter, request);
  }
}

export function alreadyFormed(text: string): FolkmootError {
  return new FolkmootError('ALREADY_FORMED', text, 'A cluster is formed once; this node joins it by itself.');
}

function votedFor(founder: string): FolkmootError {
  return new FolkmootError(
    'ALREADY_FORMED',
    `the node at ${founder} forms the cluster`,
    'This node joins it by itself. If it does not, start that node and run folkmoot init there again.',
  );
}

function noMajority(missing: readonly string[]): FolkmootError {
  return new FolkmootError(
    'UNAVAILABLE',
    `forming a cluster needs a majority of the nodes that --join names, and these do not agree or answer: ${missing.join(', ')}`,
    'Nothing was formed. Start them, then run folkmoot init again. If they belong to a cluster, this node joins it by itself.',
  );
}

function nameOf({ host, port }: HostPort): string {
  return `${host}:${port}`;
}
