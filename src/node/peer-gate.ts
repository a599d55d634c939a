/** Which peers a node talks to although they have shown neither a certificate nor the cluster's secret. */
import { networkInterfaces } from 'node:os';
import { accountOfPeer } from '../admin/socket-owner.ts';
import { isWithinMachine } from '../base/client-origin.ts';
import { plainAddress } from '../base/networks.ts';
import type { Posture } from '../cluster/access/posture.ts';
import type { PeerGate } from '../cluster/transport/proving-network.ts';
import { addressesOf } from './system/shared-lookup.ts';

const SHARE_SECRET = 'give all nodes the same FOLKMOOT_PEER_SECRET, or certificates';
const OTHER_ACCOUNT = `without the cluster's secret, a node on this machine has to run as root or under the same account: ${SHARE_SECRET}`;
const OTHER_MACHINE = `without the cluster's secret, only the machines of members and of --join are admitted: ${SHARE_SECRET}`;
const ENDED = 'the connection has ended';
const OR_OPEN = ', or start the nodes of a cluster without logins with --auth=off';

export interface PeerGateOptions {
  readonly posture: () => Posture;
  /** The node has `--auth=off`. */
  readonly servesEverybody: boolean;
  /** The node belongs to `folkmoot up` or `createCluster`, and so will a cluster that it forms. */
  readonly isLocal: boolean;
  /** The names and addresses of the members and of `--join`. */
  readonly memberHosts: () => readonly string[];
  readonly refused: (from: string, reason: string) => void;
}

/** What an unproven peer has to be. */
export function demandOn(
  posture: Posture,
  isOnThisMachine: boolean,
  { servesEverybody, isLocal }: Pick<PeerGateOptions, 'servesEverybody' | 'isLocal'>,
): 'nothing' | 'own account' | 'member address' {
  if (servesEverybody && posture !== 'closed') return 'nothing';
  if (!isOnThisMachine) return 'member address';
  if (posture === 'open' || posture === 'trial' || (posture === 'unformed' && isLocal)) return 'nothing';
  // Only Linux tells the owner of a socket. Elsewhere a cluster that needs none could not even start.
  return posture === 'closed' || process.platform === 'linux' ? 'own account' : 'nothing';
}

export function peerGate(options: PeerGateOptions): PeerGate {
  return (ends, side) => {
    const from = plainAddress(ends.remoteAddress);
    // A connection that was reset has no address.
    if (from === '') return Promise.resolve(ENDED);
    const refuse = (reason: string): string => {
      options.refused(from, reason);
      return reason;
    };
    const posture = options.posture();
    const demand = demandOn(posture, isWithinMachine(ends) || isOwnAddress(from), options);
    // This node dials only the addresses of members.
    if (demand === 'nothing' || (demand === 'member address' && side === 'dialled')) return undefined;
    if (demand === 'own account') {
      return accountOfPeer(ends).then((account) => {
        if (account === 'other') return refuse(OTHER_ACCOUNT);
        return account === 'own' ? null : ENDED;
      });
    }
    const reason = posture === 'closed' ? OTHER_MACHINE : OTHER_MACHINE + OR_OPEN;
    return isAmong(from, options.memberHosts()).then((isMember) => (isMember ? null : refuse(reason)));
  };
}

/** Any account can connect from one address of this machine to another, and so come from that of a member. */
function isOwnAddress(address: string): boolean {
  try {
    return Object.values(networkInterfaces()).some((all) => all?.some((each) => each.address === address));
  } catch {
    // A sandbox without netlink sockets forbids the question.
    return false;
  }
}

/** Resolves at the first match: the name of a member that is down can take seconds to fail. */
function isAmong(address: string, hosts: readonly string[]): Promise<boolean> {
  const { promise, resolve } = Promise.withResolvers<boolean>();
  const lookups = [...new Set(hosts)].map(async (host) => {
    if ((await addressesOf(host)).some((found) => found.address === address)) resolve(true);
  });
  void Promise.all(lookups).then(() => resolve(false));
  return promise;
}
