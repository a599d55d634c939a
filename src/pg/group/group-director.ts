import { spread } from '../../cluster/placement/spread.ts';
import { defaultsOf } from '../../postgres-rules/defaults.ts';
import type { GroupLink } from './group-link.ts';
import { FIRST_GROUP, type GroupRecord, VOTERS_MAX } from './group-record.ts';
import type { GroupRequest } from './group-rules.ts';
import { type Observations, Suspicion } from './members/suspicion.ts';

export interface DirectorOptions {
  readonly mayVote: () => boolean;
  /** See feed-rules.ts. */
  readonly followStandby: () => void;
  /** See membership-plan.ts. */
  readonly planMembers: (record: GroupRecord) => GroupRequest | null;
}

export class GroupDirector {
  readonly #link: GroupLink;
  readonly #options: DirectorOptions;
  readonly #suspicion = new Suspicion();
  readonly #observations: Observations = {
    isPresent: (node) => this.#link.isPresent(node),
    isSick: (node) => this.#link.cluster.health.sicknessOf(node) !== '',
    isHardToReach: (node) => this.#link.isHardToReach(node),
    report: (node) => this.#link.reportOf(node),
  };

  constructor(link: GroupLink, options: DirectorOptions) {
    this.#link = link;
    this.#options = options;
  }

  /** To be called often. */
  direct(record: GroupRecord | null): void {
    if (record === null) {
      if (this.#link.id === FIRST_GROUP) this.#form();
      return;
    }
    // A node that has just started has heard of nobody yet.
    if (!this.#options.mayVote()) return;
    this.#options.followStandby();
    const now_ms = this.#link.clock.monotonic_ms();
    // The lead of a group that is fed changes without an election (feed-rules.ts).
    const suspicion = record.feed === undefined ? this.#suspicion.look(now_ms, record, this.#observations) : null;
    const request = suspicion ?? this.#options.planMembers(record);
    if (request !== null) this.#link.tell(request);
  }

  #form(): void {
    const { cluster } = this.#link;
    if (!cluster.isComplete) return;
    const { nodes, formedVersion = 0 } = cluster.view();
    // No server of such a cluster has software that overlooks the mark.
    const settings = defaultsOf(formedVersion);
    const able = nodes.filter(({ ports, leaving }) => (ports.postgres ?? 0) !== 0 && !leaving);
    const voters = spread(able, VOTERS_MAX)
      .sort((a, b) => a.id - b.id)
      .map(({ id, name }) => ({ node: id, name }));
    if (voters.length > 0 && voters.every(({ node }) => this.#link.isAlive(node)))
      this.#link.tell({ type: 'form', voters, settings });
  }
}
