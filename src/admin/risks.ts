/**
 * Which loss of one machine or one zone the cluster would not survive, and what would stop. A pure function of the voters that the
 * groups have now: a replica that is still being copied protects nothing. `status`, `doctor`, the console and dry runs all ask it.
 */

import { count } from '../base/count.ts';
import { listed } from '../base/listed.ts';
import { machineOf } from '../cluster/machines.ts';
import { bestSurvival, survivalOf } from '../cluster/placement/survival.ts';
import type { NodeId } from '../cluster/view.ts';
import { type ClusterStatus, type NodeStatus, postgresGroupsOf, type TabletStatus } from './cluster-status.ts';

export interface Quorum {
  readonly voters: readonly NodeId[];
  /** Those that have their data and work, if their node is alive. Default: all. */
  readonly sound?: readonly NodeId[];
}

export interface Layout {
  readonly nodes: readonly NodeStatus[];
  readonly tablets: readonly Quorum[];
  readonly metadata: Quorum;
  readonly postgres: readonly (Quorum & { readonly id: number; readonly primary: NodeId })[];
}

/** Part of the JSON of dry runs. */
export interface Outage {
  /** How many tablets would stop, and with them their Redis keys and CQL rows. */
  readonly tablets: number;
  readonly metadata: boolean;
  /** The groups of PostgreSQL servers that would stop. */
  readonly postgres: readonly number[];
}

export interface Risk extends Outage {
  readonly loss: 'node' | 'zone';
  /** Of the node or the zone. A machine with several processes is lost as a whole, and has the name of its first. */
  readonly name: string;
  /** For a zone: other places among the present nodes would let some of them survive it. */
  readonly isAvoidable: boolean;
}

export interface Forecast {
  /** What has no majority even without a further loss, and so is among no risks. */
  readonly stopped: Outage;
  readonly risks: readonly Risk[];
}

type Loss = Pick<Risk, 'loss' | 'name'>;

/** Of a PostgreSQL group, and of the metadata where only so it survives a zone. */
const VOTERS = 3;

export function layoutOf(status: ClusterStatus): Layout {
  const postgres = postgresGroupsOf(status).map(({ id, primary, servers, voters }) => ({
    id,
    primary,
    voters: voters ?? servers.filter(({ role, reader }) => role !== 'learner' && !reader).map(({ node }) => node),
    sound: servers.filter(({ role }) => role === 'primary' || role === 'standby').map(({ node }) => node),
  }));
  const metadata = { voters: status.metadata?.voters ?? [] };
  return { nodes: status.nodes, tablets: status.tablets.map(quorumOf), metadata, postgres };
}

/** The confirmed replicas. */
export function quorumOf({ replicas, rebuilding = [], leaving = [] }: TabletStatus): Required<Quorum> {
  const isWhole = (node: NodeId): boolean => !rebuilding.includes(node);
  const voters = [...replicas.filter(isWhole), ...leaving];
  return { voters, sound: voters.filter(isWhole) };
}

/** How many tablets have lost their majority already. */
export function stoppedTablets({ nodes, tablets }: Pick<ClusterStatus, 'nodes' | 'tablets'>): number {
  return tablets.map(quorumOf).filter(stopTest(nodes)).length;
}

/** A group that has no majority `now` cannot change its members, whichever are planned for it. */
export function forecastOf(now: Layout, planned: Layout): Forecast {
  const isStopped = stopTest(now.nodes);
  const both = [now, planned];
  const groups = both.flatMap(({ postgres }) => postgres.filter(isStopped).map(({ id }) => id));
  const stopped = {
    tablets: Math.max(...both.map(({ tablets }) => tablets.filter(isStopped).length)),
    metadata: both.some(({ metadata }) => isStopped(metadata)),
    postgres: [...new Set(groups)],
  };
  return { stopped, risks: risksOf(planned) };
}

/** Of a group whose voters are not known nothing is said. */
function stopTest(nodes: readonly NodeStatus[]): (quorum: Quorum) => boolean {
  const alive = new Set(nodes.filter((node) => node.alive).map(({ id }) => id));
  return ({ voters, sound = voters }) =>
    voters.length > 0 && 2 * voters.filter((id) => alive.has(id) && sound.includes(id)).length <= voters.length;
}

/**
 * Nodes first. A group that has stopped already is no risk. One that a single node can stop is named with its nodes alone, since
 * their zones follow. A cluster within one zone is not meant to survive that.
 */
export function risksOf({ nodes, tablets, metadata, postgres }: Layout): Risk[] {
  const names = new Map(nodes.map(({ id, name }) => [id, name]));
  const placed = new Map(
    nodes.map((node) => {
      const { id, name, host, zone = '', alive } = node;
      return [id, { name: names.get(machineOf(node)) ?? name, host, zone, isAlive: alive }];
    }),
  );
  const hasZones = new Set(nodes.map(({ zone }) => zone)).size > 1;
  const risks = new Map<string, Risk>();
  const note = (loss: Loss, canSpread: boolean, change: (risk: Risk) => Partial<Risk>): void => {
    const key = `${loss.loss} ${loss.name}`;
    const risk = risks.get(key) ?? { ...loss, tablets: 0, metadata: false, postgres: [], isAvoidable: false };
    risks.set(key, { ...risk, ...change(risk), isAvoidable: risk.isAvoidable || (canSpread && loss.loss === 'zone') });
  };
  const fatalTo = ({ voters, sound = voters }: Quorum): Loss[] => {
    const members = voters.map((id) => {
      const node = placed.get(id) ?? { name: '', host: '', zone: '', isAlive: false };
      return { ...node, isAlive: node.isAlive && sound.includes(id) };
    });
    const living = members.filter(({ isAlive }) => isAlive);
    const spare = survivalOf(members).nodes;
    if (spare === 0) return [...new Set(living.map(({ name }) => name))].map((name) => ({ loss: 'node', name }));
    const zones = spare > 0 && hasZones ? [...new Set(living.map(({ zone }) => zone))] : [];
    const isFatal = (name: string): boolean => living.filter(({ zone }) => zone === name).length > spare;
    return zones.filter(isFatal).map((name) => ({ loss: 'zone', name }));
  };
  const staying = nodes.filter(({ leaving }) => leaving !== true);
  const canSpread = spreadTest(staying);
  for (const tablet of tablets) {
    for (const loss of fatalTo(tablet))
      note(loss, canSpread(tablet.voters.length), (risk) => ({ tablets: risk.tablets + 1 }));
  }
  const fatalToMetadata = fatalTo(metadata);
  for (const loss of fatalToMetadata) note(loss, canSpread(VOTERS), () => ({ metadata: true }));
  const canSpreadServers = spreadTest(staying.filter(({ ports }) => ports.postgres !== 0));
  for (const group of postgres) {
    const withGroup = (risk: Risk): Partial<Risk> => ({ postgres: [...new Set([...risk.postgres, group.id])] });
    for (const loss of fatalTo(group)) note(loss, canSpreadServers(VOTERS), withGroup);
    // The next primary is elected in the metadata.
    const primary = placed.get(group.primary);
    const takesPrimary = ({ loss, name }: Loss): boolean => name === (loss === 'node' ? primary?.name : primary?.zone);
    for (const loss of fatalToMetadata.filter(takesPrimary)) note(loss, false, withGroup);
  }
  return [...risks.values()].sort((a, b) => a.loss.localeCompare(b.loss) || a.name.localeCompare(b.name));
}

/** Whether so many voters could survive a zone on these nodes. */
function spreadTest(nodes: readonly NodeStatus[]): (voters: number) => boolean {
  const locations = nodes.map(({ id, sibling, zone = '', host }) => ({ id, sibling, zone, host }));
  const known: boolean[] = [];
  return (voters) => {
    known[voters] ??= bestSurvival(locations, voters).zones > 0;
    return known[voters];
  };
}

/** What a text needs to know of the whole cluster. */
export interface Totals {
  readonly tablets: number;
  readonly groups: number;
}

export function totalsOf(status: ClusterStatus): Totals {
  return { tablets: status.tablets.length, groups: postgresGroupsOf(status).length };
}

/** One for all nodes that stop the same doors, and one for each zone. */
export function riskSentences(risks: readonly Risk[], totals: Totals): string[] {
  const alike = new Map<string, Risk[]>();
  for (const risk of risks) {
    const key = risk.loss === 'zone' ? `zone ${risk.name}` : String([risk.tablets > 0, risk.metadata, risk.postgres]);
    alike.set(key, [...(alike.get(key) ?? []), risk]);
  }
  return [...alike.values()].map((some) => `the loss of ${lossOf(some)} would stop ${doorsOf(some, totals)}`);
}

function lossOf(risks: readonly Risk[]): string {
  const names = listed(risks.map(({ name }) => name));
  if (risks[0]?.loss === 'zone') return `the zone "${names}"`;
  return risks.length === 1 ? names : `any one of ${names}`;
}

/** Empty when nothing stops. */
export function doorsOf(risks: readonly Outage[], totals: Totals): string {
  const [{ metadata = false, postgres = [] } = {}] = risks;
  const most = Math.max(...risks.map(({ tablets }) => tablets));
  const share = `${risks.some(({ tablets }) => tablets < most) ? 'up to ' : ''}${count(most)} of ${count(totals.tablets)}`;
  const groups = totals.groups === 1 ? '' : ` (${postgres.length === 1 ? 'group' : 'groups'} ${postgres.join(', ')})`;
  const doors = [
    ...(most > 0 ? [`Redis and CQL (${share} tablets)`] : []),
    ...(postgres.length > 0 ? [`SQL${groups}`] : []),
    ...(metadata ? ['the metadata (changes of users and schemas, SQL failovers, healing)'] : []),
  ];
  return doors.length > 1 ? `${doors.slice(0, -1).join(', ')} and ${doors.at(-1)}` : doors.join('');
}
