/**
 * Whether a node is worse placed to lead than one of its peers, as a pure function of what they report
 * (docs/internals/health.md). Sickness is relative: when all nodes are equally bad, moving leaders helps nobody. Links and witnesses are
 * counted by machines, so one with many processes weighs no more than another.
 */
import type { NodeId } from '../view.ts';
import { LOSS_REPORTED_MS } from './link-monitor.ts';

/** A disk is slow from here on, if a peer's is so many times faster. */
export const SLOW_SYNC_MS = 100;
const SLOW_SYNC_RATIO = 5;

/** By then a peer has also noticed a node that has died. */
const CONFIRM_AFTER_MS = 500;
/** One link says little about which end is to blame. Longer than a single run of loss, such as a peer's pause, stays reported. */
const CONFIRM_ONE_LOSSY_LINK_MS = LOSS_REPORTED_MS + 2_000;

export interface Vitals {
  /** Peers that this node does not reach in both directions. */
  readonly unreachable: readonly NodeId[];
  /** Peers on whose link heartbeats get lost. */
  readonly lossy: readonly NodeId[];
  /** The shortest of the last few syncs of the log; 0 when there were none lately. */
  readonly sync_ms: number;
}

interface OwnVitals extends Vitals {
  /** A missing link to one of these is counted like any other, but is no symptom. */
  readonly newcomers?: readonly NodeId[];
}

type MachineOf = (node: NodeId) => NodeId;

export interface Symptom {
  readonly kind: 'outage' | 'loss' | 'disk';
  readonly text: string;
  /** It has to last so long. */
  readonly confirmAfter_ms: number;
  /** Peers that are better off. */
  readonly witnesses: readonly NodeId[];
}

export function diagnose(
  self: NodeId,
  own: OwnVitals,
  peers: ReadonlyMap<NodeId, Vitals>,
  nameOf: (node: NodeId) => string,
  machineOf: MachineOf = (node) => node,
): Symptom | null {
  const all = new Map(peers).set(self, own);
  const names = (nodes: readonly NodeId[]): string => nodes.map(nameOf).join(', ');
  const ends = badLinks(all);
  const links = (node: NodeId): number => machinesOf(ends.get(node) ?? [], machineOf);
  const ownLinks = links(self);
  // A sibling has this node's disk and network, and could not take its tablets.
  const elsewhere = [...peers].filter(([peer]) => machineOf(peer) !== machineOf(self));
  // A link is blamed on the end that has more bad ones, such as a dead node, or on both.
  const isOwn = (peer: NodeId): boolean => links(peer) <= ownLinks;
  const betterLinked = elsewhere.map(([peer]) => peer).filter((peer) => links(peer) < ownLinks);
  if (betterLinked.length > 0) {
    const unreachable = own.unreachable.filter((peer) => isOwn(peer) && !own.newcomers?.includes(peer));
    const lossy = own.lossy.filter(isOwn);
    const witnesses = betterLinked;
    if (unreachable.length > 0) {
      return { kind: 'outage', text: `no link to ${names(unreachable)}`, witnesses, confirmAfter_ms: CONFIRM_AFTER_MS };
    }
    const isDead = (node: NodeId): boolean => [...all.values()].every((vitals) => vitals.unreachable.includes(node));
    const toLiving = [...(ends.get(self) ?? [])].filter((node) => !isDead(node));
    const confirmAfter_ms = machinesOf(toLiving, machineOf) > 1 ? 0 : CONFIRM_ONE_LOSSY_LINK_MS;
    if (lossy.length > 0) return { kind: 'loss', text: `packet loss to ${names(lossy)}`, witnesses, confirmAfter_ms };
  }
  const faster = elsewhere.filter(([, { sync_ms }]) => sync_ms > 0 && sync_ms * SLOW_SYNC_RATIO <= own.sync_ms);
  if (own.sync_ms < SLOW_SYNC_MS || faster.length === 0) return null;
  const witnesses = faster.map(([peer]) => peer);
  return { kind: 'disk', text: 'slow disk', witnesses, confirmAfter_ms: CONFIRM_AFTER_MS };
}

type Links = Pick<Vitals, 'unreachable' | 'lossy'>;

/**
 * The peers to which a majority of the `machines` lose packets, each with those nodes. The majority is this node and others to which
 * its link is good, so a node on a bad network blames nobody.
 */
export function findLossyPeers(
  self: NodeId,
  own: Links,
  peers: ReadonlyMap<NodeId, Links>,
  machines: number,
  machineOf: MachineOf = (node) => node,
): Map<NodeId, NodeId[]> {
  const isBad = ({ unreachable, lossy }: Links, node: NodeId): boolean =>
    unreachable.includes(node) || lossy.includes(node);
  const found = new Map<NodeId, NodeId[]>();
  for (const node of own.lossy) {
    const agreeing = [...peers].filter(
      ([peer, links]) => isBad(links, node) && !isBad(own, peer) && !isBad(links, self),
    );
    const witnesses = [self, ...agreeing.map(([peer]) => peer)].sort((a, b) => a - b);
    if (2 * machinesOf(witnesses, machineOf) > machines) found.set(node, witnesses);
  }
  return found;
}

export function machinesOf(nodes: Iterable<NodeId>, machineOf: MachineOf): number {
  return new Set([...nodes].map(machineOf)).size;
}

/** The other ends of each node's bad links, as either end reports them. */
function badLinks(all: ReadonlyMap<NodeId, Vitals>): Map<NodeId, Set<NodeId>> {
  const ends = new Map<NodeId, Set<NodeId>>();
  const add = (node: NodeId, end: NodeId): unknown => ends.set(node, (ends.get(node) ?? new Set<NodeId>()).add(end));
  for (const [reporter, { unreachable, lossy }] of all) {
    for (const peer of [...unreachable, ...lossy]) {
      add(reporter, peer);
      add(peer, reporter);
    }
  }
  return ends;
}
