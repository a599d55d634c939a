/**
 * What a node asks before it changes a folder from below the version floor. Its start converts the folder for good, and its cluster then
 * rises to the floor whoever is dead (cluster/cluster-version.ts). Both would be wrong beside a member that still runs an older release,
 * or against a hold.
 */
import type { Clock } from '../base/clock.ts';
import { FolkmootError } from '../base/errors.ts';
import { formatAddress, type Network } from '../base/network.ts';
import { FIRST_VERSION, FLOOR_VERSION, NEWEST_VERSION, releaseOf } from '../cluster/cluster-version.ts';
import type { Identity } from '../cluster/membership/identity.ts';
import { type Answer, encodeHello, HandshakeReader, HelloKind, Verdict } from '../cluster/transport/handshake.ts';
import type { HostPort } from '../cluster/transport/peer-addresses.ts';

/** A member that is silent for longer counts as stopped. If it wakes up, the handshake refuses it. */
const ANSWER_TIMEOUT_MS = 3_000;

export interface OlderClusterCheck {
  readonly identity: Identity;
  /** `--hold-cluster-version`. */
  readonly heldVersion: number | undefined;
  /** `--join`, since the members may have moved. */
  readonly join: readonly HostPort[];
  readonly network: Pick<Network, 'connect'>;
  readonly clock: Clock;
}

/** Rejects with WRONG_VERSION. It changes nothing, on this node or on the others. */
export async function refuseOlderCluster(check: OlderClusterCheck): Promise<void> {
  const { identity, heldVersion = NEWEST_VERSION, join } = check;
  const { node, seeds, clusterVersion = FIRST_VERSION } = identity;
  if (node === 0 || clusterVersion >= FLOOR_VERSION) return;
  // A hold below the cluster's version is left over from an earlier upgrade.
  if (heldVersion >= clusterVersion && heldVersion < FLOOR_VERSION)
    throw refusal(
      clusterVersion,
      `--hold-cluster-version=${heldVersion} asks for a way back that this release does not have`,
    );
  const places = new Map([...seeds, ...join].map((place) => [formatAddress(place.host, place.port), place]));
  await Promise.all(
    places.entries().map(async ([name, place]) => {
      const answer = await greet(check, place);
      if (answer !== null && isOlderMember(answer))
        throw refusal(clusterVersion, `the member at ${name} runs Folkmoot ${releaseOf(answer.version)}`);
    }),
  );
}

/** A node that asks for the cluster's secret, or that is starting, does not say whose it is. At a member's address it counts as that member. */
function isOlderMember({ verdict, version }: Answer): boolean {
  return verdict !== Verdict.wrongCluster && version < NEWEST_VERSION;
}

/** A hello that is meant for no node. Every release refuses it, and names the newest version that both sides speak. */
function greet({ identity, network, clock }: OlderClusterCheck, { host, port }: HostPort): Promise<Answer | null> {
  const { promise, resolve } = Promise.withResolvers<Answer | null>();
  const connection = network.connect(host, port);
  const reader = HandshakeReader.forAnswer();
  const timer = clock.after(ANSWER_TIMEOUT_MS, () => resolve(null));
  const { clusterId, node: from, epoch } = identity;
  const versions = { versionMin: FIRST_VERSION, versionMax: NEWEST_VERSION };
  const hello = {
    ...versions,
    kind: HelloKind.member,
    clusterId,
    from,
    epoch,
    process: 0,
    to: 0,
    extra: Buffer.alloc(0),
  };
  connection.onConnect = () => connection.write(encodeHello(hello));
  connection.onData = (chunk) => {
    const state = reader.push(chunk);
    if (state !== 'partial') resolve(state === 'whole' ? reader.answer() : null);
  };
  connection.onClose = () => resolve(null);
  return promise.finally(() => {
    timer.cancel();
    connection.destroy();
  });
}

function refusal(clusterVersion: number, cause: string): FolkmootError {
  const [floor, own] = [releaseOf(FLOOR_VERSION), releaseOf(NEWEST_VERSION)];
  return new FolkmootError(
    'WRONG_VERSION',
    `this data folder has cluster version ${clusterVersion}, and ${cause}`,
    `Nothing was changed. Either finish the upgrade to ${floor} on all nodes first, or stop all nodes and start them with ${own}, without a hold below ${FLOOR_VERSION}.`,
  );
}
