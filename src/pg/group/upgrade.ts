/**
 * A major upgrade is an election. The primary hands over to nobody; whoever wins the next epoch has every acknowledged
 * transaction, and runs pg_upgrade as part of its promotion. Its epoch then shares no history with any other server, so
 * they all clone it, and the group opens when k of them have. Until then they keep their old data: if the upgrade fails
 * or its node dies, an ordinary election follows, and either version may win it. Both have everything.
 */
import type { NodeId } from '../../cluster/view.ts';
import type { GroupAnswer } from './group-calls.ts';
import type { GroupRecord } from './group-record.ts';

/** The rule for an operator's request; a text when it is refused. */
export function beginUpgrade(record: GroupRecord, epoch: number, version: number): GroupRecord | string {
  if (record.phase !== 'serving' || record.epoch !== epoch) return 'the group is changing; try again when it serves';
  return { ...record, phase: 'switching', target: 0, upgrade: { epoch: epoch + 1, version, problem: '' } };
}

/** The version that the promotion of this epoch upgrades to; 0 for none. There is one attempt for each request. */
export function upgradeDue({ upgrade, epoch }: GroupRecord): number {
  return upgrade?.epoch === epoch ? upgrade.version : 0;
}

/** What a new primary says of its data. Older software leaves out the last two. */
export interface PromotedData {
  readonly systemIdentifier: string;
  readonly version?: number;
  readonly upgradeProblem?: string;
}

/** The record with the data of a new primary. The chain is empty when no epoch before has had that data. */
export function withData(
  record: GroupRecord,
  { systemIdentifier, version, upgradeProblem }: PromotedData,
): GroupRecord {
  const { upgrade } = record;
  const known = version === undefined ? record : { ...record, version };
  if (upgrade === undefined && record.restore === undefined && record.lastBase === undefined)
    return { ...known, systemIdentifier };
  // Members know their group by the first identifier, so that one stays. An upgrade or a restore brings a new one.
  const isSame = systemIdentifier === (record.dataIdentifier ?? record.systemIdentifier);
  return {
    ...known,
    dataIdentifier: systemIdentifier,
    chain: isSame ? record.chain : [],
    ...(upgrade?.epoch === record.epoch ? { upgrade: { ...upgrade, problem: upgradeProblem ?? '' } } : {}),
  };
}

/** Why the cluster is not ready for an upgrade; '' when it is. Every node is asked: any may lead the metadata group. */
export async function upgradeObstacle(
  nodes: readonly { readonly id: NodeId; readonly name: string }[],
  ask: (node: NodeId) => Promise<GroupAnswer | null>,
): Promise<string> {
  const problems = await Promise.all(nodes.map(async ({ id, name }) => obstacleIn(name, await ask(id))));
  return problems.find((problem) => problem !== '') ?? '';
}

/** The same for one node, by its answer. */
export function obstacleIn(name: string, answer: GroupAnswer | null): string {
  if (answer === null) return `${name} does not answer`;
  return answer.yes === true ? '' : `${name}: ${answer.problem ?? 'its version of Folkmoot cannot upgrade'}`;
}
