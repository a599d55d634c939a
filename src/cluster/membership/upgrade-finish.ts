/**
 * `folkmoot upgrade finish`: raises the cluster version past every hold, in three steps.
 *
 *  1. Every member answers now, as a node of this release. Otherwise nothing is changed.
 *  2. The metadata leader checks the same within the transaction that raises the version.
 *  3. Every member confirms that it has applied the version and stored it in `node.json`.
 *
 * A node that is rolled back before step 2 stops it. One that is rolled back later is refused by the others until it is
 * upgraded again, and is named as unconfirmed.
 */
import type { Clock } from '../../base/clock.ts';
import { FolkmootError } from '../../base/errors.ts';
import { listed } from '../../base/listed.ts';
import { count, flag } from '../../base/shape.ts';
import { NEWEST_VERSION, releaseOf } from '../cluster-version.ts';
import { delay, type MetadataGroup } from '../metadata/group.ts';
import type { NodeRecord } from '../metadata/metadata.ts';
import type { Procedure, Rpc } from '../transport/rpc.ts';
import type { NodeId } from '../view.ts';
import type { IdentityKeeper } from './identity-keeper.ts';
import { HELD_VERSION, type VersionWatch } from './version-watch.ts';

const ASK_TIMEOUT_MS = 2_000;
const RAISE_TIMEOUT_MS = 3_000;
const CONFIRM_TIMEOUT_MS = 4_000;
const RETRY_MS = 50;

/** Asks for the version that the caller speaks. Answers with the cluster version afterwards. */
const RAISE: Procedure<boolean, number> = {
  name: 'version.raise',
  argument: flag,
  result: count,
};
const CONFIRM: Procedure<number, boolean> = {
  name: 'version.confirm',
  argument: count,
  result: flag,
};

/** The JSON of `/api/upgrade/finish`. */
export interface FinishedUpgrade {
  readonly clusterVersion: number;
  /** False: the cluster had this version before. */
  readonly wasRaised: boolean;
  /** Names of the members that have not said that they use the version. */
  readonly unconfirmed: readonly string[];
}

export interface UpgradeFinishOptions {
  readonly clock: Clock;
  readonly rpc: Rpc;
  readonly metadata: MetadataGroup;
  readonly identity: IdentityKeeper;
  readonly version: VersionWatch;
  readonly metadataLeader: () => NodeId;
}

export class UpgradeFinish {
  readonly #options: UpgradeFinishOptions;

  constructor(options: UpgradeFinishOptions) {
    this.#options = options;
    const { rpc, version, identity } = options;
    rpc.serve(RAISE, (_, from) =>
      version.raisePastHolds(version.spokenBy(from)).then(
        () => version.current,
        () => null,
      ),
    );
    rpc.serve(CONFIRM, (wanted) => {
      if (version.current < wanted) return null;
      return identity.change({ clusterVersion: version.current }).then(
        () => true,
        () => null,
      );
    });
  }

  async run(): Promise<FinishedUpgrade> {
    const { metadata, version, rpc } = this.#options;
    if (metadata.state.cluster === null)
      throw new FolkmootError('NOT_FORMED', 'this node belongs to no formed cluster', 'Ask another node.');
    const wasRaised = version.current < NEWEST_VERSION;
    if (wasRaised) {
      await this.#refuseUnlessAllAnswer();
      await this.#raise();
    }
    const unconfirmed = await this.#silentMembers(({ id }) =>
      this.#untilAnswered(CONFIRM_TIMEOUT_MS, (left_ms) => rpc.call(id, CONFIRM, NEWEST_VERSION, left_ms)),
    );
    return { clusterVersion: NEWEST_VERSION, wasRaised, unconfirmed: unconfirmed.map(({ name }) => name) };
  }

  async #refuseUnlessAllAnswer(): Promise<void> {
    const { rpc, version } = this.#options;
    const silent = await this.#silentMembers(async ({ id }) =>
      version.spokenBy(id) < NEWEST_VERSION ? null : await rpc.call(id, HELD_VERSION, true, ASK_TIMEOUT_MS),
    );
    if (silent.length === 0) return;
    const causes = silent.map(({ id, name }) => {
      const spoken = version.spokenBy(id);
      const isOlder = spoken > 0 && spoken < NEWEST_VERSION;
      return isOlder ? `${name} runs Folkmoot ${releaseOf(spoken)}` : `${name} does not answer`;
    });
    throw notFinished(listed(causes));
  }

  async #raise(): Promise<void> {
    const { rpc, metadataLeader } = this.#options;
    const reached = await this.#untilAnswered(RAISE_TIMEOUT_MS, (left_ms) =>
      rpc.call(metadataLeader(), RAISE, true, left_ms),
    );
    if (reached === null) {
      throw new FolkmootError(
        'OUTCOME_UNKNOWN',
        'the metadata leader has not confirmed the new cluster version, which may still take effect',
        'Return no node to the old release. See "folkmoot doctor", and run "folkmoot upgrade finish" again.',
      );
    }
    if (reached >= NEWEST_VERSION) return;
    await this.#refuseUnlessAllAnswer();
    throw notFinished('the metadata leader is not connected to all nodes');
  }

  async #silentMembers(ask: (member: NodeRecord) => Promise<unknown>): Promise<NodeRecord[]> {
    const members = [...this.#options.metadata.state.nodes.values()];
    const answers = await Promise.all(members.map(ask));
    return members.filter((_, at) => answers[at] === null);
  }

  async #untilAnswered<T>(timeout_ms: number, ask: (left_ms: number) => Promise<T | null>): Promise<T | null> {
    const { clock } = this.#options;
    const deadline_ms = clock.monotonic_ms() + timeout_ms;
    for (let left_ms = timeout_ms; left_ms > 0; left_ms = deadline_ms - clock.monotonic_ms()) {
      const answer = await ask(left_ms);
      if (answer !== null) return answer;
      await delay(clock, RETRY_MS);
    }
    return null;
  }
}

function notFinished(cause: string): FolkmootError {
  const cure = `Run Folkmoot ${releaseOf(NEWEST_VERSION)} on every node, or remove those that are lost, and try again.`;
  return new FolkmootError('CONFLICT', `the upgrade cannot be finished: ${cause}`, `Nothing was changed. ${cure}`);
}
